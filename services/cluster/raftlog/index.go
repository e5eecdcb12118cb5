package raftlog

import (
	"sort"

	"github.com/hashicorp/raft"
)

// ref is the location of an entry. A ref without a segment is a placeholder created during replay:
// the oldest checkpoint lists the entry as live, so a later copy must supply it or a later delete
// must remove it.
type ref struct {
	seq  uint64 // sequence of the original record
	term uint64
	seg  *segment
	pos  uint32
	size uint32
	log  *raft.Log // cached, or nil
}

// run is a range of consecutive indexes.
type run struct {
	first uint64
	refs  []ref
}

func (r *run) last() uint64 { return r.first + uint64(len(r.refs)) - 1 }

// index locates a group's entries. It usually has one run. Installing a snapshot leaves a gap,
// which starts a second run.
type index struct {
	runs  []run
	bytes int64
	count int
}

func (x *index) first() uint64 {
	if len(x.runs) == 0 {
		return 0
	}
	return x.runs[0].first
}

func (x *index) last() uint64 {
	if len(x.runs) == 0 {
		return 0
	}
	return x.runs[len(x.runs)-1].last()
}

// overlaps reports whether the index may contain an entry in [first, last].
func (x *index) overlaps(first, last uint64) bool {
	return len(x.runs) > 0 && first <= x.last() && last >= x.first()
}

// find returns the position of the first run that ends at or after i.
func (x *index) find(i uint64) int {
	if n := len(x.runs); n > 0 && x.runs[n-1].first <= i && x.runs[n-1].last() >= i {
		return n - 1
	}
	return sort.Search(len(x.runs), func(k int) bool { return x.runs[k].last() >= i })
}

// get returns the ref of entry i, or nil if there is none. The pointer is valid until the index
// next changes.
func (x *index) get(i uint64) *ref {
	k := x.find(i)
	if k == len(x.runs) || x.runs[k].first > i {
		return nil
	}
	return &x.runs[k].refs[i-x.runs[k].first]
}

// put adds or replaces entry i.
func (x *index) put(i uint64, r ref) {
	r.account(+1)
	x.bytes += int64(r.size)
	if old := x.get(i); old != nil {
		old.account(-1)
		x.bytes -= int64(old.size)
		*old = r
		return
	}
	x.count++
	k := x.find(i)
	if k > 0 && x.runs[k-1].last()+1 == i {
		p := &x.runs[k-1]
		p.refs = append(p.refs, r)
		if k < len(x.runs) && x.runs[k].first == i+1 {
			p.refs = append(p.refs, x.runs[k].refs...)
			x.runs = append(x.runs[:k], x.runs[k+1:]...)
		}
		return
	}
	if k < len(x.runs) && x.runs[k].first == i+1 {
		n := &x.runs[k]
		n.first, n.refs = i, append([]ref{r}, n.refs...)
		return
	}
	x.runs = append(x.runs, run{})
	copy(x.runs[k+1:], x.runs[k:])
	x.runs[k] = run{first: i, refs: []ref{r}}
}

// remove removes all entries in [first, last].
func (x *index) remove(first, last uint64) {
	var kept []run
	for _, r := range x.runs {
		if last < r.first || first > r.last() {
			kept = append(kept, r)
			continue
		}
		from, to := max(first, r.first)-r.first, min(last, r.last())-r.first+1
		for i := from; i < to; i++ {
			r.refs[i].account(-1)
			x.bytes -= int64(r.refs[i].size)
			r.refs[i] = ref{} // let the cached entry be garbage collected
		}
		x.count -= int(to - from)
		if from > 0 {
			kept = append(kept, run{r.first, r.refs[:from:from]})
		}
		if to < uint64(len(r.refs)) {
			rest := r.refs[to:]
			if cap(rest) > 4*len(rest) || to > uint64(len(rest)) {
				rest = append(make([]ref, 0, len(rest)+len(rest)/4), rest...)
			}
			kept = append(kept, run{r.first + to, rest})
		}
	}
	x.runs = kept
}

// spans returns the ranges of live entries.
func (x *index) spans() []span {
	s := make([]span, len(x.runs))
	for i := range x.runs {
		s[i] = span{x.runs[i].first, x.runs[i].last()}
	}
	return s
}

// account adds the entry's size to the live bytes of its segment, or subtracts it if sign is
// negative.
func (r *ref) account(sign int64) {
	if r.seg != nil {
		r.seg.live.Add(sign * int64(r.size))
	}
}
