package trigram

import (
	"slices"

	"nodedb.internal/services/sql/fulltext"
)

// WordSimilarity returns the highest similarity between pattern and a part of text. If wholeWords is
// set, that part starts and ends at word boundaries.
//
// Like pg_trgm, it does not try every part. It extends the part by one trigram at a time, and moves
// its start forward whenever that improves the similarity.
func WordSimilarity(pattern, text string, wholeWords bool, interrupt fulltext.Interrupt) (float32, error) {
	var trigrams [512]Trigram
	wanted := Append(trigrams[:0], pattern)
	sequence := appendInOrder(wanted[len(wanted):], text)
	distinct := sortDistinct(append(sequence[len(sequence):], sequence...), 0)

	var slots [256]slot
	part := extent{sequence: sequence, wanted: len(wanted), slots: slices.Grow(slots[:0], len(distinct)), start: -1}
	for _, t := range distinct {
		_, found := slices.BinarySearch(wanted, t)
		part.slots = append(part.slots, slot{wanted: found, last: -1})
	}
	var flags [256]bool
	var endsWord []bool
	if wholeWords {
		endsWord = appendWordEnds(flags[:0], text)
	}
	for i, t := range sequence {
		index, _ := slices.BinarySearch(distinct, t)
		sequence[i] = Trigram(index)
	}

	best, work := float32(0), 0
	for end := range sequence {
		isWanted := part.extend(end, wholeWords)
		if wholeWords && !endsWord[end] || !wholeWords && !isWanted {
			continue
		}
		if work += end - part.start; work > 1<<18 && interrupt != nil {
			if err := interrupt.Check(24 * len(sequence)); err != nil {
				return 0, err
			}
			work = 0
		}
		best = max(best, part.trim(end, endsWord))
	}
	return best, nil
}

// appendWordEnds appends, for each trigram of text in order, whether it is the last one of its word.
func appendWordEnds(dst []bool, text string) []bool {
	w := beforeWord
	var one [1]Trigram
	for _, r := range text {
		if len(w.add(one[:0], r)) > 0 {
			dst = append(dst, w == beforeWord)
		}
	}
	if w != beforeWord {
		dst = append(dst, true)
	}
	return dst
}

// slot describes one distinct trigram of the text.
type slot struct {
	wanted bool
	last   int32 // where it last occurs in the extent, or -1
}

// extent is the part of a text that is being compared with the pattern.
type extent struct {
	sequence []Trigram // the text, as indexes into slots
	slots    []slot
	wanted   int // distinct trigrams of the pattern
	start    int // -1 until the extent has begun
	size     int // distinct trigrams of the extent
	shared   int // those of them that the pattern has
}

// extend adds the trigram at end, and reports whether the pattern has it.
func (e *extent) extend(end int, wholeWords bool) bool {
	s := &e.slots[e.sequence[end]]
	if e.start < 0 && (s.wanted || wholeWords) {
		e.start = end
	}
	if e.start >= 0 {
		if s.last < 0 {
			if e.size++; s.wanted {
				e.shared++
			}
		}
		s.last = int32(end)
	}
	return s.wanted
}

// trim moves the start to where the extent is most similar, and returns that similarity. If endsWord
// is not nil, the extent can start only at a word.
func (e *extent) trim(end int, endsWord []bool) float32 {
	best, from := ratio(e.shared, e.wanted, e.size), e.start
	size, shared := e.size, e.shared
	for start := from; start <= end; start++ {
		if endsWord == nil || start == 0 || endsWord[start-1] {
			if similarity := ratio(shared, e.wanted, size); similarity > best {
				best, e.start, e.size, e.shared = similarity, start, size, shared
			}
		}
		if s := e.slots[e.sequence[start]]; int(s.last) == start {
			if size--; s.wanted {
				shared--
			}
		}
	}
	for dropped := from; dropped < e.start; dropped++ {
		if s := &e.slots[e.sequence[dropped]]; int(s.last) == dropped {
			s.last = -1
		}
	}
	return best
}
