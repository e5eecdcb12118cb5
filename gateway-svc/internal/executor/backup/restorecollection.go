package backup

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
)

// restoreCollection creates a collection from a backup, or completes it. Anything that already
// exists is left unchanged, so both steps can be repeated.
func (x *statement) restoreCollection(ctx context.Context, o *backup.Object, roles restoredRoles) error {
	c, err := backup.Relocate(o.Collection, func(id catalog.ID) (catalog.ID, error) { return x.restoredID(ctx, o, id) })
	if err != nil {
		return err
	}
	if o.Secure {
		if err := x.restorePolicies(ctx, c, roles); err != nil {
			return err
		}
		return x.restoreTriggers(ctx, c)
	}
	if o.Complete {
		return x.completeCollection(ctx, c)
	}
	c.KeepPlacement()
	c.ForeignKeys, c.Policies, c.Triggers, c.Referenced, c.Closed = nil, nil, nil, false, false
	if c.IsSequence() { // Its table is restored later, whereas the alert that owns a topic already exists.
		c.OwnedBy = nil
	}
	apply := x.session.Apply
	if c.Retention != nil { // An active policy would delete the restored rows of an old backup.
		paused := *c.Retention
		paused.Paused, c.Retention = true, &paused
	}
	if c.IsAlert() { // It would evaluate a partly restored table.
		c.View, apply = c.View.WithAlert(func(a *catalog.Alert) { a.Paused = true }), x.session.DefineTask
	}
	if c.IsStreamingView() { // See resumeStreaming.
		c.View = withStreaming(c.View, nil)
	}
	c.Indexes = slices.DeleteFunc(c.Indexes, isBuiltLast)
	err = apply(ctx, &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: *c, IfNotExists: true}})
	if err != nil || o.Position == nil {
		return err
	}
	return x.advanceSequence(ctx, c, *o.Position)
}

// isBuiltLast reports whether an index is created only after the rows are restored. An index with a
// shadow is, because otherwise a lack of index memory would stop the restore.
func isBuiltLast(x catalog.Index) bool { return x.Unique || index.Shadowed(&x) != nil }

// restoredID returns the ID that a collection to which o refers has in this cluster.
func (x *statement) restoredID(ctx context.Context, o *backup.Object, id catalog.ID) (catalog.ID, error) {
	name, ok := o.Names[id]
	if !ok {
		return id, nil // It is built in, or it gets its name when the collection is completed.
	}
	c, err := x.restoredCollection(ctx, name)
	if err != nil {
		return 0, err
	}
	return c.ID, nil
}

// advanceSequence sets a sequence to its value in the backup, unless it has advanced further since it was
// restored.
func (x *statement) advanceSequence(ctx context.Context, c *catalog.Collection, to backup.SequencePosition) error {
	c, err := x.restoredCollection(ctx, backup.NameOf(c))
	if err != nil {
		return err
	}
	if c.Sequence == nil {
		return dberr.New(dberr.WrongObjectType, "\"%s\" is not a sequence", c.Name)
	}
	now, err := x.Sequences.State(ctx, c.ID)
	if err != nil || now.Stamp != 0 && !(backup.SequencePosition{Last: now.Last, Called: now.Called}).Before(c.Sequence, to) {
		return err
	}
	return x.Sequences.Set(ctx, wire.Principal{User: x.session.User()}, c.ID, to.Last, to.Called)
}

// completeCollection adds the parts of c that the restored collection still lacks: its owning
// column, defaults that refer to objects created after it, the indexes that are built last, and foreign
// keys. It skips an index for which there is not enough memory, with a warning.
func (x *statement) completeCollection(ctx context.Context, c *catalog.Collection) error {
	now, err := x.restoredCollection(ctx, backup.NameOf(c))
	if err != nil {
		return err
	}
	var actions []catalog.Action
	if c.OwnedBy != nil && now.OwnedBy == nil {
		actions = append(actions, catalog.Action{SetOwnedBy: c.OwnedBy})
	}
	for i := range c.Columns {
		want, have := &c.Columns[i], now.Column(c.Columns[i].ID)
		if want.Default != nil && have != nil && have.Default != nil && !bytes.Equal(want.Default.Bound, have.Default.Bound) {
			actions = append(actions, catalog.Action{SetDefault: &catalog.SetDefault{Column: want.ID, Default: want.Default}})
		}
	}
	if len(actions) > 0 {
		alter := &catalog.AlterCollection{ID: now.ID, Version: now.Version, Actions: actions}
		if err := x.session.Apply(ctx, &catalog.Change{AlterCollection: alter}); err != nil {
			return err
		}
	}
	for _, i := range c.Indexes {
		if !isBuiltLast(i) || now.IndexNamed(i.Name) != nil && now.IndexNamed(i.Name).State == catalog.Public {
			continue
		}
		err := x.session.Apply(ctx, &catalog.Change{CreateIndex: &catalog.CreateIndex{Collection: now.ID, Index: i}})
		if dberr.CodeOf(err) == dberr.DuplicateTable { // An earlier attempt may still be building the index.
			there, failed := x.awaitCatalog(ctx, func() bool {
				c := x.session.Snapshot().Collection(now.ID)
				return c != nil && c.IndexNamed(i.Name) != nil && c.IndexNamed(i.Name).State == catalog.Public
			})
			if there || failed != nil {
				err = failed
			}
		}
		if dberr.CodeOf(err) == dberr.OutOfMemory && !i.Unique {
			x.session.Warn(fmt.Sprintf("index \"%s\" was not restored because it does not fit into --index-memory. Raise that limit, and run: %s;",
				i.Name, x.session.IndexStatement(now, &i)))
			continue
		}
		if err != nil {
			return err
		}
	}
	if err := x.resumeStreaming(ctx, c, now); err != nil {
		return err
	}
	return x.completeForeignKeys(ctx, c)
}

// completeForeignKeys adds the foreign keys that are missing or differ in validity. The latter are
// still being validated, and the change is refused until the validation has ended.
func (x *statement) completeForeignKeys(ctx context.Context, c *catalog.Collection) error {
	for i := range c.ForeignKeys {
		k := &c.ForeignKeys[i]
		now, err := x.restoredCollection(ctx, backup.NameOf(c))
		if err != nil {
			return err
		}
		if slices.ContainsFunc(now.ForeignKeys, func(o catalog.ForeignKey) bool { return o.Name == k.Name && o.NotValid == k.NotValid }) {
			continue
		}
		add := &catalog.AlterCollection{ID: now.ID, Version: now.Version, Actions: []catalog.Action{{AddForeignKey: k}}}
		if err := x.session.Apply(ctx, &catalog.Change{AlterCollection: add}); err != nil {
			return err
		}
	}
	return nil
}

// restorePolicies adds the policies of c that do not exist yet.
func (x *statement) restorePolicies(ctx context.Context, c *catalog.Collection, roles restoredRoles) error {
	for _, p := range c.Policies {
		now, err := x.restoredCollection(ctx, backup.NameOf(c))
		for i := 0; err == nil && i < len(p.Roles); i++ {
			p.Roles[i], err = roles.localID(p.Roles[i])
		}
		if p.ID = 0; err == nil && now.PolicyNamed(p.Name) == nil {
			err = x.session.Apply(ctx, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: now.ID, Actions: []catalog.Action{{PutPolicy: &p}}}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreTriggers adds the triggers of c that do not exist yet.
func (x *statement) restoreTriggers(ctx context.Context, c *catalog.Collection) error {
	if len(c.Triggers) == 0 {
		return nil
	}
	now, err := x.restoredCollection(ctx, backup.NameOf(c))
	if err != nil {
		return err
	}
	var actions []catalog.Action
	apply := x.session.Apply
	for _, t := range c.Triggers {
		if t.Async != nil { // Like all background work, it waits until an operator has checked the restore.
			t.Mode, apply = catalog.FiresNever, x.session.DefineTask
		}
		if t.ID = 0; now.TriggerNamed(t.Name) == nil {
			actions = append(actions, catalog.Action{PutTrigger: &t})
		}
	}
	if actions == nil {
		return nil
	}
	return apply(ctx, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: now.ID, Actions: actions}})
}
