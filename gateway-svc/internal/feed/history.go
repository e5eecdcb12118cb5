package feed

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/exec"
)

// scan yields changes in the order of their positions. Their images are not decoded yet.
type scan interface {
	// next returns some more changes, possibly none.
	next(ctx context.Context) ([]Change, error)
	// position returns the position up to which next has returned all changes.
	position() change.Position
	done() bool
}

// logIndex finds the catalog records of logs by log ID.
type logIndex struct {
	snap *catalog.Snapshot
	byID map[catalog.ID]*catalog.ChangeLog
}

// currentLogs returns the logs of the committed catalog.
func (f *Feed) currentLogs() *logIndex {
	snap := f.deps.Catalog.Current().Committed()
	if index := f.logs.Load(); index != nil && index.snap == snap {
		return index
	}
	index := &logIndex{snap: snap, byID: map[catalog.ID]*catalog.ChangeLog{}}
	for _, l := range catalog.ChangeLogs.All(snap) {
		index.byID[l.ID] = l
	}
	f.logs.Store(index)
	return index
}

// logScan is the scan of some logs. It adds the markers and the layouts, which the catalog has, to the
// records from the shards.
type logScan struct {
	*merger
	logs    *logIndex
	markers []Change // not returned yet, in order
	layouts map[*catalog.Collection]*Layout
}

// newLogScan returns the scan of logs after a position, which is not change.Beginning. The catalog must be
// complete up to upTo. limit is the number of changes that the caller probably wants.
func (f *Feed) newLogScan(logs []catalog.ID, after change.Position, upTo uint64, limit int, budget *exec.Budget) (*logScan, error) {
	logs = slices.Compact(slices.Sorted(slices.Values(logs)))
	s := &logScan{logs: f.currentLogs(), layouts: map[*catalog.Collection]*Layout{}}
	shards := s.logs.snap.Shards()
	s.merger = f.newMerger(shards, after, upTo, &logPages{f, logs, upTo}, firstPageBytes(limit, len(shards)), budget)
	if len(logs) == 0 {
		s.through = max(after, s.end)
	}
	for _, id := range logs {
		if l := s.logs.byID[id]; l != nil {
			if err := s.addMarkers(l); err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(s.markers, compareChanges)
	return s, nil
}

func compareChanges(a, b Change) int { return cmp.Compare(a.Position, b.Position) }

var markerOps = map[catalog.MarkerKind]Op{
	catalog.TruncateMarker: Truncate, catalog.RewriteMarker: Rewrite, catalog.SchemaMarker: Schema, catalog.DropMarker: Drop,
}

// addMarkers adds the markers of a log that lie in the range of the scan.
func (s *logScan) addMarkers(l *catalog.ChangeLog) error {
	if s.through.Timestamp() < l.Forgotten {
		return errLost(trimmedDetail)
	}
	for _, m := range l.Markers {
		op, isEvent := markerOps[m.Kind]
		if !isEvent || m.At == 0 {
			continue
		}
		under := m.Collection
		if op == Drop {
			under = change.LastCollection
		}
		position := change.NewPosition(m.At, under, change.Mark, binary.BigEndian.AppendUint32([]byte{byte(op)}, uint32(l.ID)))
		if position <= s.through || position > s.end {
			continue
		}
		layout, err := s.layoutOf(l.Layouts[m.Layout])
		if err != nil {
			return err
		}
		s.markers = append(s.markers, Change{Record: &change.Record{Log: l.ID, Position: position, Body: change.Body{Class: change.Mark}}, Op: op, Layout: layout})
	}
	return nil
}

func (s *logScan) layoutOf(table *catalog.Collection) (_ *Layout, err error) {
	if s.layouts[table] == nil {
		s.layouts[table], err = newLayout(table)
	}
	return s.layouts[table], err
}

func (s *logScan) position() change.Position { return s.through }

func (s *logScan) next(ctx context.Context) ([]Change, error) {
	records, err := s.merger.next(ctx)
	if err != nil {
		return nil, err
	}
	changes := make([]Change, 0, len(records))
	addMarkersUpTo := func(p change.Position) {
		for len(s.markers) > 0 && s.markers[0].Position <= p {
			changes, s.markers = append(changes, s.markers[0]), s.markers[1:]
		}
	}
	for _, r := range records {
		addMarkersUpTo(r.Position)
		c := Change{Record: r, Op: opOf(r.Class)}
		if c.Op != Raw {
			if c.Layout, err = s.layoutOfRecord(r); err != nil {
				return nil, err
			}
		}
		changes = append(changes, c)
	}
	addMarkersUpTo(s.through)
	return changes, nil
}

func (s *logScan) layoutOfRecord(r *change.Record) (*Layout, error) {
	if l := s.logs.byID[r.Log]; l != nil {
		if table := l.LayoutAt(r.Position.Collection(), r.Position.Timestamp()); table != nil {
			return s.layoutOf(table)
		}
	}
	return nil, errLost("The definition of the table at that time has been discarded.")
}

// logsByStart groups the logs of a source by the first timestamp at which it needs their changes.
type logsByStart map[uint64][]catalog.ID

// earliestOfSource returns the first position, but not before floor, after which all events of a source exist.
// What a log has lost before its table joined a stream does not count, because it would hide the older events
// of the other tables.
func (f *Feed) earliestOfSource(ctx context.Context, all logsByStart, floor, upTo uint64) (change.Position, error) {
	for start, logs := range all {
		p, err := f.earliest(ctx, logs, upTo)
		if err != nil {
			return "", err
		}
		if p.Timestamp() >= start {
			floor = max(floor, p.Timestamp())
		}
	}
	return change.End(min(floor, upTo)), nil
}

// earliest returns the first position after which all changes of some logs exist.
func (f *Feed) earliest(ctx context.Context, logs []catalog.ID, upTo uint64) (change.Position, error) {
	index, floor := f.currentLogs(), uint64(0)
	for _, id := range logs {
		if l := index.byID[id]; l != nil {
			floor = max(floor, l.Forgotten)
		}
	}
	if len(logs) == 0 {
		return change.End(floor), nil
	}
	// A read up to timestamp 1 returns no records, but reports what has been trimmed.
	m := f.newMerger(index.snap.Shards(), change.Beginning, 1, &logPages{f, logs, 1}, minPageBytes, nil)
	for !m.done() {
		if _, err := m.next(ctx); err != nil {
			return "", err
		}
	}
	return change.End(min(max(floor, m.trimmed), upTo)), nil
}

// retryFromEarliest runs a read that starts after a position. A read from the beginning needs no
// particular changes, so it is repeated if a trim overtakes it.
func retryFromEarliest[T any](after change.Position, read func() (T, error)) (T, error) {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		result, err := read()
		if err == nil || after != change.Beginning || attempt == attempts || dberr.CodeOf(err) != dberr.SnapshotTooOld {
			return result, err
		}
	}
}
