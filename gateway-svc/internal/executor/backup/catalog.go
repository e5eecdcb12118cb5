package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// backupCatalog returns the catalog and a timestamp at which it was current. Every backup and every
// restore begins with this statement.
func (x *statement) backupCatalog(ctx context.Context) error {
	format, _ := strconv.Atoi(x.session.Setting(backup.FormatSetting)) // 0 if the client did not set it
	if err := backup.SameFormat(format, catalog.Format); err != nil {
		return err
	}
	var ts uint64
	var standing map[catalog.ID]sequence.State
	err := x.session.RetryWhileLocked(ctx, func() error {
		for attempt := 1; ; attempt++ {
			for _, c := range x.session.Snapshot().AllCollections() {
				if c.Life == catalog.Rewriting {
					return catalog.ErrRewriting
				}
			}
			for _, c := range x.session.Snapshot().Collections() {
				if err := x.session.Snapshot().Held(c.ID, true); err != nil && !catalog.IsTemp(c.Schema) {
					return err
				}
			}
			before, err := x.sequenceStates(ctx)
			if err != nil {
				return err
			}
			if ts, err = x.Coordinator.Timestamp(ctx); err != nil {
				return err
			}
			// Sequence values that are read after the timestamp cover all values in the rows, unless a
			// sequence was set back in between.
			if standing, err = x.sequenceStates(ctx); err != nil {
				return err
			}
			now := x.Catalog.Current()
			still := maps.EqualFunc(before, standing, sameEpoch) || attempt >= maxSequenceAttempts
			if still && !slices.ContainsFunc(catalog.Changes(x.session.Snapshot(), now.SeenBy(x.session.DraftID())), x.affectsBackup) {
				x.session.UseSnapshot(now) // DDL may have begun and committed in the meantime.
				return x.session.CheckCommittedDDL(ctx)
			}
			x.session.UseSnapshot(now)
		}
	})
	if err != nil {
		return err
	}
	records, err := x.session.Records(ctx)
	if err != nil {
		return err
	}
	objects := []backup.Object{{Time: ts, Format: catalog.Format}}
	var groups []*catalog.Group
	for _, r := range records {
		switch v := r.Value.(type) {
		case *catalog.Collection:
			if r.Kind == catalog.Collections.Name() && v.Life == catalog.InUse && isBackedUp(v.Schema) {
				o := backup.Object{Collection: withoutPendingChanges(v)}
				if err := x.recordFrozenBuckets(ctx, o.Collection); err != nil {
					return err
				}
				if at := standing[v.ID]; at.Stamp != 0 {
					o.Position = &backup.SequencePosition{Last: at.Last, Called: at.Called}
				}
				objects = append(objects, o)
			}
		case *catalog.Schema:
			if isBackedUp(v.Name) {
				objects = append(objects, backup.Object{Record: &r})
			}
		case *catalog.Type:
			t := *v
			t.Version = 0 // Version 0 makes the restore create the type instead of altering it.
			objects = append(objects, backup.Object{Record: new(catalog.Types.Put(&t))})
		case *catalog.Routine:
			if !catalog.IsTemp(v.Schema) {
				routine := *v
				routine.Version = 0 // as for a type
				objects = append(objects, backup.Object{Record: new(catalog.Routines.Put(&routine))})
			}
		case *catalog.ChangeLog: // A backup has no logs. The restored records that need one start a new one.
		case *catalog.Stream: // See streamObjects.
		case *catalog.Group:
			groups = append(groups, v)
		case *catalog.User:
			objects = append(objects, backup.Object{User: v})
		case *catalog.Setting:
			objects = append(objects, backup.Object{Setting: (*catalog.PutSetting)(v)})
		default:
			if !r.Places() {
				objects = append(objects, backup.Object{Record: &r})
			}
		}
	}
	consumers, err := x.groupObjects(ctx, groups, ts)
	if err != nil {
		return err
	}
	objects = withNames(x.session.Snapshot(), slices.Concat(objects, streamObjects(x.session.Snapshot()), consumers))
	rows := value.NewBatch([]value.Type{value.Of(value.Text)}, len(objects))
	for i := range objects {
		b, err := json.Marshal(&objects[i])
		if err != nil {
			return err
		}
		rows.AppendRow([]value.Value{value.NewText(string(b))})
	}
	if err := x.session.Describe(catalogColumns); err != nil {
		return err
	}
	if err := x.session.Send(rows); !errors.Is(err, rpcclient.ErrEnough) {
		return err
	}
	return nil
}

// isBackedUp reports whether backups contain a schema and its collections.
func isBackedUp(schema string) bool { return !catalog.IsTemp(schema) && schema != catalog.EventSchema }

// affectsBackup reports whether a catalog change affects a backup. Changes to temporary tables do not.
// Neither do changes to a collection whose rows are not read at the timestamp, which may gain
// columns at any time.
func (x *statement) affectsBackup(r catalog.Record) bool {
	switch r.Kind {
	case catalog.Schemas.Name():
		return isBackedUp(r.Key)
	case catalog.Previous.Name():
		return false
	case catalog.Collections.Name():
		c, _ := r.Value.(*catalog.Collection)
		c = cmp.Or(c, catalog.Collections.Get(x.session.Snapshot(), r.Key))
		return isBackedUp(c.Schema) && !backup.GrowsDuringBackup(c)
	}
	return !r.Places()
}

// maxSequenceAttempts limits the attempts to find a moment in which no sequence is being set, because
// some clients call setval() constantly.
const maxSequenceAttempts = 20

func sameEpoch(a, b sequence.State) bool { return a.Epoch == b.Epoch }

// sequenceStates returns the state of all sequences, except those that were dropped in the meantime.
func (x *statement) sequenceStates(ctx context.Context) (map[catalog.ID]sequence.State, error) {
	all := map[catalog.ID]sequence.State{}
	var mu sync.Mutex // guards the variable all
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(sequencesAtOnce)
	for _, c := range x.session.Snapshot().Collections() {
		if !c.IsSequence() || catalog.IsTemp(c.Schema) {
			continue
		}
		g.Go(func() (err error) {
			defer panics.Recover(&err)
			var at sequence.State
			err = x.Sequences.ReturnUnused(ctx, c.ID) // This reduces the gap in values after a restore.
			if err == nil {
				at, err = x.Sequences.State(ctx, c.ID)
			}
			if dberr.CodeOf(err) == dberr.UndefinedTable {
				return nil
			} else if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			all[c.ID] = at
			return nil
		})
	}
	return all, g.Wait()
}

// sequencesAtOnce is the number of sequences that are read concurrently.
const sequencesAtOnce = 16

// withoutPendingChanges returns a collection without the columns, indexes and checks that a schema change is still
// adding or removing.
func withoutPendingChanges(c *catalog.Collection) *catalog.Collection {
	n := *c
	n.Columns = slices.DeleteFunc(slices.Clone(c.Columns), func(c catalog.Column) bool { return c.State != catalog.Public })
	n.Indexes = slices.DeleteFunc(slices.Clone(c.Indexes), func(i catalog.Index) bool { return i.State != catalog.Public })
	n.Checks = slices.DeleteFunc(slices.Clone(c.Checks), func(k catalog.Check) bool { return k.State != "" && k.State != catalog.Public })
	return &n
}
