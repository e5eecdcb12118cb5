package series

import (
	"errors"
	"math"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/scan"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// registration is the result of looking up the series of a batch.
type registration struct {
	// ids has the ID for each series of the batch. It is 0 for a series that was refused or has no rows.
	ids []store.SeriesID
	// refused lists the positions of the series that exceed max_series, and reason is their error.
	refused []int
	reason  *dberr.Error
	// wrote reports that records were proposed.
	wrote bool
}

// extent is the first and the last minute of the rows of a series in a batch.
type extent struct{ first, last int32 }

func extentsOf(rows *series.Batch) []extent {
	extents := make([]extent, len(rows.Series))
	for i := range extents {
		extents[i] = extent{math.MaxInt32, math.MinInt32}
	}
	for row, at := range rows.SeriesOf {
		e, minute := &extents[at], minuteOf(rows.Times[row])
		e.first, e.last = min(e.first, minute), max(e.last, minute)
	}
	return extents
}

// registerSeries returns the IDs of the series of a batch. It proposes records for new series, and for
// those whose range does not cover their rows. Rows that are proposed later follow these records
// in the log. Unless partial is set, a refused series fails the call and nothing is written.
func (c *collection) registerSeries(desc *catalog.Collection, rows *series.Batch, partial bool) (reg registration, err error) {
	extents := extentsOf(rows)
	reg.ids = make([]store.SeriesID, len(rows.Series))
	c.mu.Lock()
	defer c.mu.Unlock()
	x, err := c.loadIndex()
	if err != nil {
		return reg, err
	}
	l := c.leader
	x.active.advance(l.currentMinute())
	edit := recordEdit{collection: c, index: x, desc: desc, lastNumber: x.lastNumber, view: mvcc.NewView(l.Store, mvcc.Newest)}
	edit.capacity = shardLimit(desc.Series.MaxSeries, int(l.LastVShard-l.FirstVShard)+1) - x.active.total
	defer func() { err = errors.Join(err, edit.view.Close()) }()
	for i, tags := range rows.Series {
		if extents[i].first > extents[i].last {
			continue
		}
		if reg.ids[i], err = edit.lookUp(tags, extents[i]); err != nil {
			return reg, err
		}
		if reg.ids[i] == 0 {
			reg.refused = append(reg.refused, i)
		}
	}
	if len(reg.refused) > 0 {
		l.refused.Add(float64(len(reg.refused)))
		if reg.reason = x.errTooManySeries(desc, rows.Series); !partial {
			return reg, errors.Join(reg.reason, c.shrinkIndex())
		}
	}
	reg.wrote = len(edit.changes) > 0
	if err := edit.propose(); err != nil {
		return reg, err
	}
	return reg, c.shrinkIndex()
}

// recordEdit collects the changes that one batch makes to series records. They reach the
// index only once they are proposed.
type recordEdit struct {
	collection *collection
	index      *index
	desc       *catalog.Collection
	view       *mvcc.View // for records that are not in memory

	capacity   int64 // how many more active series the shard accepts
	lastNumber uint32
	changes    []recordChange
	byTags     map[series.Tags]int // positions in changes, because a batch may list a series twice
}

type recordChange struct {
	record
	oldEnd int32 // math.MinInt32 for a new series
}

// lookUp returns the ID of a series that has rows in an extent, or 0 if the series is refused.
func (e *recordEdit) lookUp(tags series.Tags, rows extent) (store.SeriesID, error) {
	if at, ok := e.byTags[tags]; ok {
		e.changes[at].widenRange(rows.first, rows.last)
		return e.changes[at].ID, nil
	}
	r, found, err := e.find(tags)
	if err != nil {
		return 0, err
	}
	if !found {
		if r, err = e.newRecord(tags, rows.first); err != nil {
			return 0, err
		}
	}
	oldEnd := r.to
	if !r.widenRange(rows.first, rows.last) {
		return r.ID, nil
	}
	if !found {
		if r.to > e.index.active.now {
			if e.capacity <= 0 {
				return 0, nil
			}
			e.capacity--
		}
		e.lastNumber++
		r.Tags = series.Tags(strings.Clone(string(tags))) // The tags of a batch share one allocation.
	}
	if e.byTags == nil {
		e.byTags = map[series.Tags]int{}
	}
	e.byTags[r.Tags] = len(e.changes)
	e.changes = append(e.changes, recordChange{r, oldEnd})
	return r.ID, nil
}

// find returns the record of a series from memory, or else from the store.
func (e *recordEdit) find(tags series.Tags) (record, bool, error) {
	x := e.index
	if at, ok := x.byTags[tags]; ok {
		return x.records[at], true, nil
	}
	if x.floor == allInMemory {
		return record{}, false, nil
	}
	r, found, err := readRecord(e.collection.layout, e.view, tags)
	if found {
		x.put(r)
	}
	return r, found, err
}

// newRecord checks the tags of a new series, and returns a record with the next number and an empty range.
func (e *recordEdit) newRecord(tags series.Tags, first int32) (record, error) {
	l := e.collection.leader
	vshard := catalog.SeriesVShard(e.desc.ID, tags)
	if !tags.Valid() || vshard < l.FirstVShard || vshard > l.LastVShard {
		return record{}, dberr.New(dberr.ProtocolViolation, "a series is malformed or does not belong to shard %d", l.Shard)
	}
	for id := range tags.All() {
		if column := e.desc.Column(id); column == nil || column.SeriesRole != catalog.TagRole {
			return record{}, dberr.New(dberr.ProtocolViolation, "column %d of %q is not a tag", id, e.desc.Name)
		}
	}
	if e.lastNumber == math.MaxUint32 {
		return record{}, dberr.New(dberr.ProgramLimitExceeded, "time-series collection %q has used all series numbers of shard %d", e.desc.Name, l.Shard).
			WithHint("Copy the rows to a new collection.")
	}
	return record{Series: scan.Series{ID: store.NewSeriesID(vshard, e.lastNumber+1), Tags: tags}, from: first, to: math.MinInt32}, nil
}

// propose appends the changed records to the log, and then applies them to the index.
func (e *recordEdit) propose() error {
	if len(e.changes) == 0 {
		return nil
	}
	c, x := e.collection, e.index
	writes := make([]engine.Write, 0, len(e.changes)+1)
	for i := range e.changes {
		writes = append(writes, e.changes[i].toWrite(c.layout))
	}
	if e.lastNumber != x.lastNumber {
		writes = append(writes, writeLastNumber(c.layout, e.lastNumber))
	}
	if err := c.leader.Host.Propose(c.newProposal(writes)); err != nil {
		return err
	}
	c.leader.created.Add(float64(e.lastNumber - x.lastNumber))
	x.lastNumber = e.lastNumber
	for _, change := range e.changes {
		x.active.add(change.oldEnd, -1)
		x.updateTotals(change.record)
		x.put(change.record)
	}
	return nil
}
