package raftlog

import (
	"sort"

	"github.com/hashicorp/raft"
)

// ref says where an entry lies. A ref without a segment is a promise of a
// checkpoint: the entry was live then, and must turn up as a copy.
type ref struct {
	seq  uint64 // of the original record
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

// index finds a group's entries. There is mostly one run; a snapshot that was
// installed leaves a gap, and with it a second one.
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

// overlaps reports whether an entry of [first, last] may be there.
func (x *index) overlaps(first, last uint64) bool {
	return len(x.runs) > 0 && first <= x.last() && last >= x.first()
}

// find returns the position of the first run that ends at or behind i.
func (x *index) find(i uint64) int {
	if n := len(x.runs); n > 0 && x.runs[n-1].first <= i && x.runs[n-1].last() >= i {
		return n - 1
	}
	return sort.Search(len(x.runs), func(k int) bool { return x.runs[k].last() >= i })
}

// get returns the ref of entry i, or nil. It is valid until the next change.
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

// remove removes the entries of [first, last] that there are.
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
			r.refs[i] = ref{} // so that the cached entry can go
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

// account adds the entry to the live bytes of its segment, or takes it away.
func (r *ref) account(sign int64) {
	if r.seg != nil {
		r.seg.live.Add(sign * int64(r.size))
	}
}
