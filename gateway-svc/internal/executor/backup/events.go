package backup

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// This file backs up and restores change streams and consumer groups.

// streamObjects returns the objects for the change streams, without their dropped tables.
func streamObjects(snap *catalog.Snapshot) (all []backup.Object) {
	for _, s := range catalog.Streams.All(snap) {
		o := &backup.Stream{Definition: *s}
		o.Definition.Tables = slices.DeleteFunc(slices.Clone(s.Tables), func(t catalog.StreamTable) bool { return snap.TableByObject(t.Table) == nil })
		for _, t := range o.Definition.Tables {
			o.Tables = append(o.Tables, backup.NameOf(snap.TableByObject(t.Table)))
		}
		all = append(all, backup.Object{Stream: o})
	}
	return all
}

// groupObjects returns the objects for consumer groups. A group of a topic starts at the offsets that it had at
// the timestamp ts, so they agree with the rows that its consumers wrote. A group of a change stream is lost,
// because a backup does not contain the logs of tables.
func (x *statement) groupObjects(ctx context.Context, groups []*catalog.Group, ts uint64) (all []backup.Object, err error) {
	if len(groups) == 0 {
		return nil, nil
	}
	snap := x.session.Snapshot()
	remote, err := x.Coordinator.Auto().Statement(ctx, txn.Statement{
		By: x.session.Principal(), Snapshot: snap, Shape: physical.Shape{Reads: physical.Many}, Now: nowMicros(), AsOf: ts,
	})
	if err != nil {
		return nil, err
	}
	offsets, err := group.ReadAllOffsets(ctx, remote, snap)
	if err = remote.Finish(ctx, 0, err); err != nil {
		return nil, err
	}
	for _, g := range groups {
		source := group.SourceOf(snap, g.Source)
		if source == nil {
			continue
		}
		o := &backup.Group{Definition: *g, Source: backup.Name{Schema: source.Schema, Name: source.Name}, OfStream: source.Stream != nil}
		if group.StartAt(&o.Definition, catalog.StartLost); !o.OfStream && len(offsets[g.ID]) >= g.Partitions {
			group.StartAt(&o.Definition, catalog.StartAtPositions, offsets[g.ID][:g.Partitions]...)
		}
		all = append(all, backup.Object{Group: o})
	}
	return all, nil
}

// restoreStream creates a change stream unless an interrupted restore already has.
func (x *statement) restoreStream(ctx context.Context, o *backup.Stream) error {
	s := o.Definition
	if len(o.Tables) != len(s.Tables) {
		return dberr.New(dberr.DataCorrupted, "the tables of change stream \"%s\" in the backup are malformed", s.Name)
	} else if x.session.Snapshot().StreamNamed(s.Schema, s.Name) != nil {
		return nil
	}
	for i, name := range o.Tables {
		c, err := x.restoredCollection(ctx, name)
		if err != nil {
			return err
		}
		s.Tables[i].Table = c.Object().ID
	}
	s.Version = 0
	return x.session.Apply(ctx, &catalog.Change{Record: new(catalog.Streams.Put(&s))})
}

// restoredStream returns the ID of a change stream that an earlier step of the restore has created.
func (x *statement) restoredStream(n backup.Name) (catalog.ID, error) {
	if s := x.session.Snapshot().StreamNamed(n.Schema, n.Name); s != nil {
		return s.ID, nil
	}
	return 0, dberr.New(dberr.UndefinedObject, "change stream \"%s.%s\" does not exist", n.Schema, n.Name)
}

// restoreGroup creates a consumer group with its offsets, unless an interrupted restore already has.
func (x *statement) restoreGroup(ctx context.Context, o *backup.Group) (err error) {
	g := o.Definition
	if o.OfStream {
		g.Source, err = x.restoredStream(o.Source)
	} else {
		g.Source, _, err = x.restoredAs(ctx, o.Source)
	}
	if err != nil || x.session.Snapshot().GroupNamed(g.Source, g.Name) != nil {
		return err
	}
	if g.ID, g.Resets = 0, 0; g.Webhook != nil { // A copy of a database must not call the original's receivers.
		g.Webhook.Paused = true
	}
	return x.session.PutGroup(ctx, &g)
}
