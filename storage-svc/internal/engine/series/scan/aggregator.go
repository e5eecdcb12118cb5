package scan

import (
	"context"
	"io"
	"slices"
	"sync"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// aggregator computes partial aggregates from whole segments, without building rows. When its
// groups take too much memory, it returns them and starts again with none.
type aggregator struct {
	layout *layout
	input  *segments
	ctx    *expr.Ctx
	types  []value.Type // of the result

	// GROUP BY lists the expressions of tags, with a time bucket inserted at bucketAt unless that is -1.
	tags     *seriesExprs
	bucketAt int
	buckets  buckets
	calls    []call
	needs    []needs // by field

	// A tag set is one combination of values of the expressions of tags.
	tagSets   map[string]int32
	tagValues []value.Value // len(tags.funcs) for each tag set
	tagBytes  int
	series    int // the position of the series that tagSet belongs to, or -1
	tagSet    int32
	key       []byte

	// While the keys of the groups arrive in ascending order, a key can only belong to the last group.
	// The first key that is out of order fills positions and sets indexed.
	indexed   bool
	positions map[groupKey]int32
	*groupMemory

	// The rows of segment before row have been added.
	segment *store.Segment
	row     int
	ended   bool
	sent    int // groups
	out     []value.Value
}

// groupMemory holds the groups of an aggregator. Scans reuse it, because growing it again would take a
// tenth of the time of a query that is answered from block headers.
type groupMemory struct {
	groups []group
	states []fieldState // len(needs) for each group
}

var groupMemories = sync.Pool{New: func() any { return new(groupMemory) }}

// release returns the groups' memory for reuse. The aggregator must not be used afterwards.
func (a *aggregator) release() {
	if a.groupMemory != nil {
		a.groups, a.states = a.groups[:0], a.states[:0]
		groupMemories.Put(a.groupMemory)
		a.groupMemory = nil
	}
}

// needs says what the calls read of one field.
type needs struct{ summary, first, last bool }

// groupKey has no padding, so a map hashes and compares it as one piece of memory.
type groupKey struct{ tagSet, bucket int64 }

func (k groupKey) precedes(other groupKey) bool {
	return k.tagSet < other.tagSet || k.tagSet == other.tagSet && k.bucket < other.bucket
}

type group struct {
	groupKey
	rows        int64
	first, last int64 // times
}

type fieldState struct {
	codec.Summary
	first, last optional
}

// maxGroupBytes is the memory at which the aggregator returns its groups early.
var maxGroupBytes = 8 << 20

// newAggregator returns nil if the Source needs the general operators.
func newAggregator(l *layout, src *plan.Source, input *segments, c *expr.Ctx) *aggregator {
	if src.Aggregate == nil || src.Filter != nil {
		return nil
	}
	a := &aggregator{
		layout: l, input: input, ctx: c, bucketAt: -1, series: -1, needs: make([]needs, len(l.fields)),
		tagSets: make(map[string]int32), positions: make(map[groupKey]int32),
	}
	var ofTags []expr.Expr
	for i, e := range src.Aggregate.GroupBy {
		a.types = append(a.types, e.Type())
		if l.readsOnlySeries(e) && !expr.IsVolatile(e) {
			ofTags = append(ofTags, e)
		} else if b, ok := l.recognizeBuckets(e, c); ok && a.bucketAt < 0 {
			a.bucketAt, a.buckets = i, b
		} else {
			return nil
		}
	}
	for i := range src.Aggregate.Calls {
		call, ok := l.recognizeCall(&src.Aggregate.Calls[i])
		if !ok {
			return nil
		}
		a.calls, a.types = append(a.calls, call), append(a.types, expr.PartialTypes(&src.Aggregate.Calls[i])...)
		switch {
		case call.function == firstValue:
			a.needs[call.field].first = true
		case call.function == lastValue:
			a.needs[call.field].last = true
		case call.function >= countValues:
			a.needs[call.field].summary = true
		}
	}
	var err error
	if a.tags, err = l.compileForSeries(ofTags); err != nil {
		return nil // The general operators report the same error.
	}
	a.groupMemory = groupMemories.Get().(*groupMemory)
	if len(src.Aggregate.GroupBy) == 0 {
		a.findGroup(groupKey{}) // This group exists even without rows.
	}
	return a
}

// Next fills b with the next groups.
func (a *aggregator) Next(ctx context.Context, b *value.Batch) error {
	b.Reset(a.types)
	if a.sent == 0 || a.sent == len(a.groups) {
		if err := a.collectGroups(ctx); err != nil {
			return err
		}
	}
	if len(a.groups) == 0 {
		return io.EOF
	}
	for i := range b.Cols {
		b.Cols[i].Grow(min(len(a.groups)-a.sent, exec.BatchRows, exec.BatchBytes/8/len(b.Cols)))
	}
	for ; a.sent < len(a.groups) && b.N < exec.BatchRows && (b.N%32 != 0 || b.Bytes() < exec.BatchBytes); a.sent++ {
		if err := a.appendGroup(b, a.sent); err != nil {
			return err
		}
	}
	return nil
}

// collectGroups drops the groups that were sent, and adds segments until memory is full or the input ends.
func (a *aggregator) collectGroups(ctx context.Context) (err error) {
	if a.sent > 0 {
		clear(a.tagSets)
		clear(a.positions)
		a.tagValues, a.groups, a.states = a.tagValues[:0], a.groups[:0], a.states[:0]
		a.tagBytes, a.series, a.sent, a.indexed = 0, -1, 0, false
	}
	for !a.ended && (len(a.groups) < 2 || a.tagBytes+len(a.groups)*(64+80*len(a.needs)) < maxGroupBytes) {
		if a.segment == nil || a.row == a.segment.Rows {
			if a.segment, err = a.input.next(ctx); a.segment == nil {
				a.ended = true
				return err
			}
			a.row = 0
		}
		if err := a.addBucket(); err != nil {
			return err
		}
	}
	return nil
}

// addBucket adds the next rows of the current segment that belong to one group.
func (a *aggregator) addBucket() error {
	s := a.segment
	if s.Series != a.series {
		if err := a.findTagSet(s.Series); err != nil {
			return err
		}
	}
	key, from, to, first, last := groupKey{tagSet: int64(a.tagSet)}, a.row, s.Rows, s.First, s.Last
	if a.bucketAt >= 0 {
		var end int64
		if key.bucket, end = a.buckets.bucketBounds(first); end <= last {
			times, err := s.Times()
			if err != nil {
				return err
			}
			key.bucket, end = a.buckets.bucketBounds(times[from])
			for to = from + 1; to < len(times) && times[to] < end; {
				to++
			}
			first, last = times[from], times[to-1]
		}
	}
	a.row = to

	at := a.findGroup(key)
	g := &a.groups[at]
	isFirst, isLast := g.rows == 0 || first < g.first, g.rows == 0 || last > g.last
	if g.rows += int64(to - from); isFirst {
		g.first = first
	}
	if isLast {
		g.last = last
	}
	for field, n := range a.needs {
		if n.first, n.last = n.first && isFirst, n.last && isLast; n != (needs{}) {
			if err := a.addField(&a.states[at*len(a.needs)+field], field, n, from, to); err != nil {
				return err
			}
		}
	}
	return nil
}

// addField adds the rows [from, to) of one field of the current segment.
func (a *aggregator) addField(state *fieldState, field int, n needs, from, to int) error {
	var first, last optional
	var header codec.Header
	var stored bool
	var err error
	if to-from == a.segment.Rows {
		if header, stored, err = a.segment.Header(field); err != nil {
			return err
		}
	}
	if stored {
		if n.summary {
			state.Merge(header.Summary, a.layout.fields[field].Class)
		}
		first, last = optional{header.First, true}, optional{header.Last, true}
	} else {
		c, err := a.segment.Column(field)
		if err != nil {
			return err
		}
		if n.summary {
			state.Add(&c, from, to)
		}
		if n.first || n.last {
			first, last = optional{c.Values[from], !c.IsNull(from)}, optional{c.Values[to-1], !c.IsNull(to - 1)}
		}
	}
	if n.first {
		state.first = first
	}
	if n.last {
		state.last = last
	}
	return nil
}

// findTagSet evaluates the expressions of tags for a series.
func (a *aggregator) findTagSet(position int) error {
	a.tags.load(a.input.selected[position])
	start := len(a.tagValues)
	a.key = a.key[:0]
	for i := range a.tags.funcs {
		v, err := a.tags.eval(a.ctx, i)
		if err != nil {
			return err
		}
		a.tagValues, a.key = append(a.tagValues, v), value.AppendValue(a.key, v)
	}
	var known bool
	if a.tagSet, known = a.tagSets[string(a.key)]; known {
		a.tagValues = a.tagValues[:start]
	} else {
		a.tagSet = int32(len(a.tagSets))
		a.tagSets[string(a.key)] = a.tagSet
		for i := start; i < len(a.tagValues); i++ {
			a.tagValues[i] = a.tagValues[i].Clone()
		}
		a.tagBytes += 2*len(a.key) + 32*(1+len(a.tags.funcs))
	}
	a.series = position
	return nil
}

// findGroup returns the position of a group, which it creates if necessary.
func (a *aggregator) findGroup(key groupKey) int {
	if !a.indexed {
		last := len(a.groups) - 1
		if last < 0 || a.groups[last].precedes(key) {
			return a.addGroup(key)
		}
		if a.groups[last].groupKey == key {
			return last
		}
		a.indexed = true
		for at := range a.groups {
			a.positions[a.groups[at].groupKey] = int32(at)
		}
	}
	at, known := a.positions[key]
	if !known {
		at = int32(a.addGroup(key))
		a.positions[key] = at
	}
	return int(at)
}

// addGroup appends an empty group and returns its position.
func (a *aggregator) addGroup(key groupKey) int {
	if len(a.groups) == cap(a.groups) {
		more := max(len(a.groups), 16)
		a.groups, a.states = slices.Grow(a.groups, more), slices.Grow(a.states, more*len(a.needs))
	}
	a.groups = append(a.groups, group{groupKey: key})
	a.states = append(a.states, make([]fieldState, len(a.needs))...)
	return len(a.groups) - 1
}

func (a *aggregator) appendGroup(b *value.Batch, at int) (err error) {
	g, tags := &a.groups[at], len(a.tags.funcs)
	a.out = append(a.out[:0], a.tagValues[int(g.tagSet)*tags:][:tags]...)
	if a.bucketAt >= 0 {
		a.out = slices.Insert(a.out, a.bucketAt, value.NewInt(value.Timestamptz, g.bucket))
	}
	for _, call := range a.calls {
		if a.out, err = call.appendPartial(a.out, g, a.states[at*len(a.needs):], a.types[len(a.out):]); err != nil {
			return err
		}
	}
	b.AppendRow(a.out)
	return nil
}
