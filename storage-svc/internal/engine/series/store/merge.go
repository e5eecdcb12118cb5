package store

import (
	"context"
	"slices"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

const (
	minMergedRuns = 8
	maxMergedRuns = 16
)

// storedRun lists the blocks that a run has in one vshard, in the order of their points.
type storedRun []*blockHeader

// Merge merges one portion of a slice's runs. It returns nil when nothing is left to merge.
//
// With all, it works toward one run in each vshard. Otherwise it merges a run with its successors
// only if they are at least seven and together at least as large. So a vshard has at most
// 7 + log2(rows) runs, and the size of a run doubles whenever it is rewritten.
func (s Source) Merge(ctx context.Context, slice uint32, all bool) (*Change, error) {
	st, err := s.newStep()
	for vshard := s.First; err == nil && vshard <= s.Last && st.loaded < s.memoryLimit()/2; {
		var runs []storedRun
		if runs, err = s.listRuns(ctx, slice, vshard); err != nil || len(runs) == 0 {
			break
		}
		vshard = runs[0][0].last.series.VShard() + 1
		if runs = chooseRuns(runs, all); len(runs) > 1 {
			err = st.merge(runs[:min(len(runs), maxMergedRuns)])
		}
	}
	return st.finish(err)
}

// listRuns returns the runs, oldest first, of the first vshard from the given one that has blocks.
func (s Source) listRuns(ctx context.Context, slice uint32, vshard uint16) (runs []storedRun, err error) {
	var d codec.Decoder
	var previous *blockHeader
	err = s.walk(s.directorySpan(slice, vshard), func(prefix, payload []byte) (bool, error) {
		h := new(blockHeader)
		if err := h.read(&d, prefix, payload); err != nil {
			return false, err
		}
		switch {
		case previous != nil && h.last.series.VShard() != previous.last.series.VShard():
			return false, nil
		case previous == nil || h.run != previous.run:
			runs = append(runs, nil)
		}
		if previous != nil && slices.Equal(h.fields, previous.fields) {
			h.fields = previous.fields
		}
		runs[len(runs)-1], previous = append(runs[len(runs)-1], h), h
		return true, ctx.Err()
	})
	return runs, err
}

// chooseRuns returns the newest runs that are due for a merge.
func chooseRuns(runs []storedRun, all bool) (chosen []storedRun) {
	if all {
		return runs
	}
	newer := 0
	for i, run := range slices.Backward(runs) {
		rows := 0
		for _, h := range run {
			rows += h.rows
		}
		if len(runs)-i >= minMergedRuns && rows <= newer {
			chosen = runs[i:]
		}
		newer += rows
	}
	return chosen
}

// merge moves the first rows of the newer runs into the oldest run, which is called the target.
//
// It chooses a point at which the portion ends, and decodes the blocks of the newer runs that
// start before it. Of the target it decodes only the blocks that receive one of these rows, so a
// few late rows do not rewrite a whole slice. The rows before the end go to the target. The decoded
// rows after the end return to their own runs, so the order of writes is kept for every point.
func (st *step) merge(runs []storedRun) error {
	var merged table
	for _, run := range runs {
		for _, h := range run {
			merged.addFields(h.fields)
		}
	}
	size := func(h *blockHeader) int { return h.rows*rowBytes(len(merged.fields)) + h.cellBytes }
	target, newer := runs[0], runs[1:]
	end := portionEnd(slices.Concat(newer...), size, st.source.memoryLimit()/4)
	tables := make([]table, len(newer))
	for i, run := range newer {
		for _, h := range run {
			if !h.first.less(end) {
				break
			}
			if err := st.consumeBlock(&tables[i], h); err != nil {
				return err
			}
		}
		tables[i].normalize()
	}

	var cuts []point // the starts of the target's remaining blocks, which no new block may span
	loaded := 0
	for i, h := range target {
		if !st.receivesRows(target, i, tables, end) {
			cuts = append(cuts, h.first)
			continue
		}
		if loaded >= st.source.memoryLimit()/4 {
			end = h.first
			break
		}
		if err := st.consumeBlock(&merged, h); err != nil {
			return err
		}
		loaded += size(h)
	}

	slice := target[0].slice
	for i := range tables {
		t := &tables[i]
		moved := t.search(end)
		if err := merged.appendTable(t, 0, moved); err != nil {
			return err
		}
		st.writeRows(slice, newer[i][0].run, t, moved, t.len())
	}
	merged.normalize()
	from := 0
	for _, cut := range append(cuts, afterAllPoints) {
		to := merged.search(cut)
		st.writeRows(slice, target[0].run, &merged, from, to)
		from = to
	}
	return nil
}

// portionEnd returns a point such that the blocks that start before it take about limit bytes.
// At least one block starts before it.
func portionEnd(blocks []*blockHeader, size func(*blockHeader) int, limit int) point {
	slices.SortFunc(blocks, func(a, b *blockHeader) int {
		switch {
		case a.last == b.last:
			return 0
		case a.last.less(b.last):
			return -1
		}
		return 1
	})
	for _, h := range blocks[:len(blocks)-1] {
		if limit -= size(h); limit <= 0 {
			return point{h.last.series, h.last.time + 1}
		}
	}
	return afterAllPoints
}

// receivesRows reports whether a block of the target must be rewritten, because a table has a
// row within it and before end. A block that is less than half full also takes the rows that follow it.
func (st *step) receivesRows(target storedRun, i int, tables []table, end point) bool {
	h := target[i]
	limit := point{h.last.series, h.last.time + 1}
	if 2*h.rows < st.source.rowLimit(len(h.fields)) && 2*h.cellBytes < st.source.cellLimit() {
		if limit = afterAllPoints; i+1 < len(target) {
			limit = target[i+1].first
		}
	}
	for j := range tables {
		t := &tables[j]
		if row := t.search(h.first); row < t.len() && t.point(row).less(limit) && t.point(row).less(end) {
			return true
		}
	}
	return false
}
