package schema

import (
	"maps"
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
)

// This file keeps change logs in step with every other catalog change. It compares the catalog before a
// change with the catalog after its last step, so that no kind of DDL needs code of its own.
//
// All of this happens in a transaction. Its lock on a table's catalog.ChangeLog serializes everything that
// starts or stops needing the log. Its commit gives the new markers their timestamp, and its gateway
// writes a record to the schema log, which makes readers wait until they have those markers.

// trackChangeLogs adds the records and jobs with which the change logs follow the builder's change.
func (b *changeBuilder) trackChangeLogs() error {
	before, after := b.s.Catalog, b.finalCatalog()
	usersChanged := map[catalog.ID]bool{} // has an entry for each table whose log may be affected
	for _, r := range catalog.Changes(before, after) {
		old := before.Now(&r)
		was, now := before.CapturedTables(old), after.CapturedTables(r)
		for _, table := range slices.Concat(was, now) {
			usersChanged[table] = usersChanged[table] || !slices.Contains(was, table) || !slices.Contains(now, table)
		}
		if c, ok := old.Value.(*catalog.Collection); ok && r.Kind == catalog.Collections.Name() && c.Log != 0 && !usersChanged[c.Object().ID] {
			usersChanged[c.Object().ID] = false
		}
		b.needsTransaction = b.needsTransaction || r.AwaitsStart()
	}
	if len(usersChanged) == 0 {
		return nil
	}
	captured := after.AllCapturedTables()
	for _, table := range slices.Sorted(maps.Keys(usersChanged)) {
		t := capturedTable{
			log: before.ChangeLogOf(table), was: before.TableByObject(table), now: after.TableByObject(table),
			needed: captured[table], usersChanged: usersChanged[table],
		}
		if err := checkStreamFilters(after, t.was, t.now); err != nil {
			return err
		}
		if err := b.trackChangeLog(&t); err != nil {
			return err
		}
	}
	return nil
}

// finalCatalog returns the catalog as it will be when the builder's change is complete.
func (b *changeBuilder) finalCatalog() *catalog.Snapshot {
	s := b.s.After(b.Records)
	for _, id := range b.Jobs {
		j := s.Jobs[id]
		steps, _ := Steps(j) // startJob has checked them.
		steps = untilComplete(steps)
		for i := j.Step; i < len(steps); i++ {
			s = s.After(steps[i].Records(s, 0))
		}
	}
	return s.Catalog
}

// capturedTable describes what a change does to a table that is or will be captured.
type capturedTable struct {
	log      *catalog.ChangeLog  // nil if the table has none yet
	was, now *catalog.Collection // nil if the table does not exist before or after the change
	// needed is true if a record needs the table's changes afterwards. usersChanged is true if the change
	// adds or removes such a record.
	needed, usersChanged bool
}

func (b *changeBuilder) trackChangeLog(t *capturedTable) error {
	open := t.log != nil && !t.log.Closed()
	if !open && (t.now == nil || !t.needed) {
		return nil
	}
	var log catalog.ChangeLog
	if t.log == nil {
		log = catalog.ChangeLog{ID: b.allocateID(), Table: t.now.Object().ID}
	} else {
		log = *t.log
	}
	var err error
	switch kind := b.markerKind(t); {
	case !open:
		if t.now.Series == nil { // A time series logs only time ranges, which continuous aggregates read.
			if err := t.now.CheckCapture(); err != nil {
				return err
			}
		}
		addMarker(&log, catalog.StartMarker, t.now)
		err = b.setLog(t, log.ID)
	case t.now == nil && t.was != nil:
		addMarker(&log, catalog.DropMarker, t.was)
		log.LastOwner = b.s.Catalog.OwnerID(t.was.Owner)
	case kind != "":
		addMarker(&log, kind, t.now)
	case !t.usersChanged:
		return nil
	}
	if open && t.now != nil && !t.needed {
		addMarker(&log, catalog.StopMarker, t.now)
		err = b.setLog(t, 0)
	}
	b.putChangeLog(&log, excessMarkers(&log))
	b.needsTransaction = true
	return err
}

// markerKind returns the marker for a change of a table that exists before and after it, or "" if readers
// of its log are not affected.
func (b *changeBuilder) markerKind(t *capturedTable) catalog.MarkerKind {
	switch {
	case t.was == nil || t.now == nil:
		return ""
	case t.was.ID != t.now.ID:
		if j := b.newJobOf(t.was.ID); j != nil && j.Change.EmptyCollections != nil {
			return catalog.TruncateMarker
		}
		return catalog.RewriteMarker
	case t.now.Series != nil: // Its records have no columns, and ingestion adds columns at any time.
		return ""
	case !sameLayout(layoutOf(t.was), layoutOf(t.now)):
		return catalog.SchemaMarker
	}
	return ""
}

// newJobOf returns the job that the builder's change starts for a collection, or nil if it starts none.
func (b *changeBuilder) newJobOf(id catalog.ID) *metagroup.Job {
	for _, r := range b.Records {
		if j, ok := r.Value.(*metagroup.Job); ok && j.Collection == id {
			return j
		}
	}
	return nil
}

// setLog turns the capture of a table on, or off if log is 0, in every descriptor that the change publishes.
//
// When capture is turned on, the new version must become the minimum schema version. That waits for or aborts the
// transactions that have written without logging, so that they commit before the start timestamp or never.
// When it is turned off, older writers only add records that nobody reads.
func (b *changeBuilder) setLog(t *capturedTable, log catalog.ID) error {
	withLog := func(c *catalog.Collection) *catalog.Collection {
		n := *c
		n.Log = log
		return &n
	}
	published := false
	for i, r := range b.Records {
		if c, ok := r.Value.(*catalog.Collection); ok && c.Object() == t.now.Object() {
			b.Records[i].Value, published = withLog(c), true
		}
	}
	if j := b.newJobOf(t.now.ID); j != nil { // Its steps derive from Before, and raise the minimum version.
		j.Before = withLog(j.Before)
		return nil
	}
	if t.was == nil || t.was.ID != t.now.ID { // No writer knows the collection yet.
		return nil
	}
	if !published {
		c, err := b.idleCollection(t.was.ID)
		if err != nil {
			return err
		}
		b.putRecord(catalog.Collections.Put(nextVersion(c, func(n *catalog.Collection) { n.Log = log })))
	}
	if log != 0 { // A cleanup job with nothing to remove only raises the minimum version.
		b.Jobs = append(b.Jobs, b.counters.NextJob)
		b.startSweep(&catalog.Collection{ID: t.was.ID})
	}
	return nil
}

// trimChangeLog discards the history of a log that only trimmed changes needed, and the whole record
// once nothing is left to read.
func (b *changeBuilder) trimChangeLog(x *catalog.TrimChangeLog) {
	switch l := b.s.Catalog.ChangeLogOf(x.Table); {
	case l == nil:
	case b.s.Catalog.Exhausted(l, x.UpTo):
		b.putRecord(catalog.ChangeLogs.Drop(x.Table.Key()))
	case l.ObsoleteMarkers(x.UpTo) > 0:
		b.putChangeLog(new(*l), l.ObsoleteMarkers(x.UpTo))
	}
}
