package stats

import (
	"cmp"
	"slices"
)

// sketchSize is the number of hashes in a sketch. Smaller counts are exact, and larger ones have an
// error of about 6%.
const sketchSize = 256

// sketch estimates the number of distinct values from their smallest hashes, which it keeps in
// ascending order (Bar-Yossef and others 2002, "Counting distinct elements in a data stream").
type sketch []mark

type mark struct {
	hash      uint32
	stretches uint32 // number of stretches that contained the value
	last      uint32 // the last such stretch, used during collection
}

// at returns the sketch's entry for a hash, or nil if the hash is not among the smallest.
func (s *sketch) at(hash uint32) *mark {
	if len(*s) == sketchSize && hash > (*s)[sketchSize-1].hash {
		return nil
	}
	i, found := slices.BinarySearchFunc(*s, hash, func(m mark, h uint32) int { return cmp.Compare(m.hash, h) })
	if !found {
		*s = slices.Insert((*s)[:min(len(*s), sketchSize-1)], i, mark{hash: hash})
	}
	return &(*s)[i]
}

func (s *sketch) add(hash uint64, stretch uint32) {
	if m := s.at(uint32(hash >> 32)); m != nil && m.last != stretch {
		m.stretches++
		m.last = stretch
	}
}

func (s *sketch) mergeSketch(other sketch) {
	for _, o := range other {
		if m := s.at(o.hash); m != nil {
			m.stretches += o.stretches
		}
	}
}

// estimateDistinct estimates the number of distinct values in rows rows, of which the fraction seen was
// sampled. Values that were seen only once indicate how many were missed (Haas and Stokes 1998, the
// first-order jackknife). "Once" means in one stretch, because adjacent rows are correlated
// (Chaudhuri, Das and Srivastava 2004).
func (s sketch) estimateDistinct(rows, seen float64) float64 {
	if len(s) == 0 {
		return 0
	}
	n := float64(len(s))
	if len(s) == sketchSize {
		n = (sketchSize - 1) * (1 << 32) / (float64(s[sketchSize-1].hash) + 1)
	}
	var once, all float64
	for _, m := range s {
		if all += float64(m.stretches); m.stretches == 1 {
			once++
		}
	}
	n /= 1 - (1-seen)*once/max(all, 1)
	if len(s) == sketchSize && once == all && n > 0.8*rows {
		n = rows // the values appear to be unique
	}
	return max(min(n, rows), 1)
}
