package txn

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// link is a foreign key together with its child and parent tables. Its keys are encoded with the
// types of the parent's columns.
type link struct {
	catalog.Reference
	parent *catalog.Collection
}

// parentColumns returns the IDs of the referenced columns of the parent.
func (l link) parentColumns() []uint32 { return l.Key.ParentColumns(l.parent) }

func (l link) decodeKey(key []byte) ([]value.Value, error) {
	return l.parent.DecodeKey(l.parentColumns(), key)
}

// checkParents locks the parent rows that the written rows refer to, so that they remain until the
// transaction ends. It fails if a parent is missing. If the statement goes on, a missing parent in
// the same table may still be inserted, so those references are returned in left.
func (s *constraintWork) checkParents(ctx context.Context, wanted claims, goesOn bool) (left plan.OwnedKeys, err error) {
	x := s.x
	c := x.s.Snapshot.Collection(wanted.table.ID)
	for i := range c.ForeignKeys {
		k := &c.ForeignKeys[i]
		l := link{catalog.Reference{Child: c, Key: k}, x.s.Snapshot.Collection(k.Parent)}
		if l.parent == nil {
			continue // The parent is being dropped together with its foreign keys.
		}
		keys, by, err := l.referencedKeys(wanted.keys)
		if err != nil {
			return nil, err
		}
		if x.t.isDeferred(k.ID, k.Deferrable, k.Deferred) {
			if err := x.t.deferKeys(k.ID, keys, false); err != nil {
				return nil, err
			}
			continue
		}
		missing, err := x.lockParents(ctx, l, keys)
		switch {
		case err != nil || len(missing) == 0:
		case goesOn && l.parent == c:
			for _, key := range missing {
				left = append(left, by[string(key)])
			}
		case s.acted:
			err = s.requireNoChildren(ctx, l, missing, l.NoParent)
		default:
			var vals []value.Value
			if vals, err = l.decodeKey(missing[0]); err == nil {
				err = l.NoParent(l.parent, vals)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return left, nil
}

// referencedKeys returns the distinct parent keys that rows refer to through this foreign key, and one
// reference for each key.
func (l link) referencedKeys(all plan.OwnedKeys) (keys [][]byte, by map[string]plan.OwnedKey, err error) {
	by = map[string]plan.OwnedKey{}
	for _, o := range all {
		if o.Index != l.Key.ID {
			continue
		}
		own, err := l.Child.DecodeKey(l.Key.Columns, o.Key)
		if err != nil {
			return nil, nil, err
		}
		vals, ok := l.Key.ParentKey(l.parent, own)
		if !ok {
			return nil, nil, l.NoParent(l.parent, own)
		}
		key := l.parent.AppendKey(nil, vals)
		if _, ok := by[string(key)]; !ok {
			by[string(key)], keys = o, append(keys, key)
		}
	}
	return keys, by, nil
}

// lockParents locks the parent rows that have the given keys, and returns the keys that no row has.
func (x *Stmt) lockParents(ctx context.Context, l link, keys [][]byte) (missing [][]byte, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	if l.parent.Life == catalog.Rewriting { // A row that is locked in the old table may be missing from its replacement.
		return nil, catalog.ErrRewriting
	}
	if err := x.lockRelatedTable(ctx, l.parent.ID, lock.RowShare); err != nil {
		return nil, err
	}
	if err := x.s.Snapshot.Held(l.parent.ID, false); err != nil {
		return nil, err
	}
	wanted := make(plan.Keys, len(keys))
	for i, key := range keys {
		vals, err := l.decodeKey(key)
		if err != nil {
			return nil, err
		}
		wanted[i] = plan.Key{VShard: l.Key.ParentVShard(l.parent, vals), Key: key}
	}
	if l.Key.Index == 0 {
		wanted, err = x.lockRows(ctx, l, slices.Clone(wanted), wanted)
	} else {
		wanted, err = x.lockOwners(ctx, l, wanted)
	}
	if err != nil {
		return nil, err
	}
	if at := x.t.Snapshot(); at != 0 && len(wanted) > 0 && (l.parent.Since > at || l.Key.Index != 0 && !l.parent.Index(l.Key.Index).Readable(at)) {
		known := x.t.c.catalog.Current().Committed().Collection(l.parent.ID)
		if x.t.Drafted() && (known == nil || l.Key.Index != 0 && known.Index(l.Key.Index) == nil) { // A retry would not help.
			return nil, dberr.New(dberr.FeatureNotSupported, "table \"%s\" cannot be referenced: the transaction created its keys after taking its snapshot", l.parent.Name).
				WithHint("Use READ COMMITTED, or alter the table before the first query.")
		}
		return nil, dberr.New(dberr.SerializationFailure, "could not serialize access: the keys of table \"%s\" are newer than the transaction's snapshot", l.parent.Name)
	}
	for _, k := range wanted {
		missing = append(missing, k.Key)
	}
	return missing, nil
}

// lockRows locks the given parent rows, and returns the wanted keys that none of them has.
func (x *Stmt) lockRows(ctx context.Context, l link, rows, wanted plan.Keys) (plan.Keys, error) {
	slices.SortFunc(rows, func(a, b plan.Key) int { // All statements lock in this order, to avoid deadlocks.
		return cmp.Or(cmp.Compare(a.VShard, b.VShard), bytes.Compare(a.Key, b.Key))
	})
	src := plan.SourceOf(l.parent, l.parentColumns())
	src.Lock = plan.ForKeyShare
	found := make(map[string]bool, len(rows))
	var row []value.Value
	err := x.writeSequentially(ctx, &plan.PointGet{Source: src, Keys: rows}, func(b *value.Batch) error {
		for i := range b.N {
			row = b.Row(row[:0], i)
			found[string(l.parent.AppendKey(nil, row))] = true
		}
		return nil
	})
	return slices.DeleteFunc(wanted, func(k plan.Key) bool { return found[string(k.Key)] }), err
}

// lockOwners is like lockRows, for the keys of a unique index. A row may have lost its key by the
// time it is locked. The key may then belong to another row, or to the same row under a new primary
// key, so the lookup is repeated.
func (x *Stmt) lockOwners(ctx context.Context, l link, wanted plan.Keys) (plan.Keys, error) {
	asked := map[string]string{} // each key's owner at the previous lookup
	for len(wanted) > 0 {
		op := &plan.Owners{Table: tableOf(l.parent), Index: l.Key.Index, Keys: slices.Clone(wanted)}
		parts, err := router.Split(x.s.Snapshot, op, nil)
		if err != nil {
			return nil, err
		}
		var rows plan.Keys
		now := x.withOwnWrites()
		for i := range parts {
			err := now.readPart(ctx, &parts[i], 0, nil, false, func(b *value.Batch) error {
				for r := range b.N {
					key, owner := strings.Clone(b.Cols[0].At(r).Str()), strings.Clone(b.Cols[1].At(r).Str())
					if asked[key] != owner {
						asked[key], rows = owner, append(rows, plan.Owner(owner).Row())
					}
				}
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
		if len(rows) == 0 {
			break
		}
		if wanted, err = x.lockRows(ctx, l, rows, wanted); err != nil {
			return nil, err
		}
	}
	return wanted, nil
}

func tableOf(c *catalog.Collection) plan.Table { return plan.Table{ID: c.ID, Version: c.Version} }

// withOwnWrites returns a Stmt for foreign key lookups, which sees everything that x has written so far.
func (x *Stmt) withOwnWrites() *Stmt {
	now := &Stmt{t: x.t, s: x.s, before: x.t.statementCounts()}
	now.settling.Store(true)
	return now
}

// writeSequentially executes an operation that writes or locks, on one shard at a time.
func (x *Stmt) writeSequentially(ctx context.Context, op plan.Op, sink func(*value.Batch) error) error {
	parts, err := router.Split(x.s.Snapshot, op, nil)
	if err != nil {
		return err
	}
	for i := range parts {
		if _, err := x.writePart(ctx, &parts[i], 0, nil, x.collectKeys(sink)); err != nil {
			return err
		}
	}
	return nil
}
