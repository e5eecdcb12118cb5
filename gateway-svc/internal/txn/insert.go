package txn

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// This file implements the fast path for an autocommit INSERT. The unique keys and foreign key
// parents can be computed from the new rows, so each shard gets all its work in one plan.Bundle. If
// anything is unusual, has to wait or fails, the attempt leaves nothing behind. The same rows then
// take the general path, which writes the rows, writes the unique-key entries and locks the parents
// in separate steps. Constraint errors are therefore worded only on the general path.

// errNoFastPath means that the fast path did nothing, and that the insert must take the general path.
var errNoFastPath = dberr.New(dberr.Spreads, "the insert cannot use the fast path")

// bundleBytes limits the combined size of rows and keys, so that no shard needs two requests.
const bundleBytes = 256 << 10

// insertAndCommit executes and commits an insert that is the only statement of its transaction.
func (x *Stmt) insertAndCommit(ctx context.Context, op plan.Op) (int64, error) {
	parts, ok := x.buildBundles(ctx, op)
	if !ok {
		return 0, errNoFastPath
	}
	for _, p := range parts {
		for _, op := range p.Op.(*plan.Bundle).Ops {
			if parents, ok := op.(*plan.PointGet); ok {
				if err := x.lockRelatedTable(ctx, parents.Source.Table.ID, lock.RowShare); err != nil {
					return 0, err
				}
			}
		}
	}
	if len(parts) == 1 {
		return x.writeSingleShard(ctx, &parts[0], nil, nil)
	}
	rows := int64(len(op.About().Write.Rows))
	return rows, x.commitBundles(ctx, parts, rows)
}

// commitBundles commits bundles on several shards in two round trips. In the first, all shards evaluate
// their bundles, and all except the first row's shard prepare. In the second, that shard commits as
// the primary. The attempt uses its own transaction ID, so that a delayed request cannot interfere
// with a retry on the general path.
func (x *Stmt) commitBundles(ctx context.Context, parts []router.Part, rows int64) error {
	t := x.t.c.Auto()
	defer t.close()
	t.enlistParticipant(&parts[0])
	errs := runConcurrently(len(parts), func(i int) error {
		p := &parts[i]
		req := withOp(x.newRequest(nil), p.Op)
		if req.Txn = t.enlistParticipant(p); i > 0 {
			req.Prepare = &plan.Prepare{Txn: t.id, Primary: req.Txn.Primary, Statements: 1}
		}
		reply, err := t.c.router.Try(ctx, &p.Shard, req, nil) // Do not retry, because other shards are prepared and waiting.
		if err == nil {
			t.mu.Lock()
			defer t.mu.Unlock()
			*t.shards[p.Shard.ID] = participant{shard: p.Shard, statements: 1, vshards: reply.VShards, prepareRecords: reply.PreparedVShards}
		}
		return err
	})
	if cmp.Or(errs...) == nil {
		t.SetIdempotencyKey(x.s.Key, rows)
		err := t.Commit(ctx)
		x.stands = err == nil
		return err
	}
	done, failed := t.takeParticipants()
	if slices.Contains(errs[1:], nil) || slices.ContainsFunc(errs, mayHaveExecuted) || ctx.Err() != nil {
		t.abort(append(done, failed...), false)
	} else {
		t.releaseParticipants(append(done, failed...))
	}
	return cmp.Or(ctx.Err(), error(errNoFastPath))
}

// buildBundles returns each shard's work for an insert, starting with the shard of the first row.
func (x *Stmt) buildBundles(ctx context.Context, insert plan.Op) (parts []router.Part, ok bool) {
	w := insert.About().Write
	k, ok := newRowKeys(x.s.Snapshot, w)
	if !ok {
		return nil, false
	}
	c := &expr.Ctx{Context: ctx}
	keys := map[uint16]uint32{} // number of keys, by the vshard of their rows
	for i := range w.Rows {
		n, ok := k.add(c, &w.Rows[i])
		if !ok || k.bytes > bundleBytes {
			return nil, false
		}
		keys[w.Rows[i].VShard] += n
	}
	for _, op := range k.operations(insert) {
		some, err := router.Split(x.s.Snapshot, op, nil)
		if err != nil {
			return nil, false
		}
		for _, p := range some {
			i := slices.IndexFunc(parts, func(q router.Part) bool { return q.Shard.ID == p.Shard.ID })
			if i < 0 {
				i, parts = len(parts), append(parts, router.Part{Shard: p.Shard, VShard: p.VShard, Op: &plan.Bundle{}})
			}
			b := parts[i].Op.(*plan.Bundle)
			b.Ops = append(b.Ops, p.Op)
		}
	}
	for _, p := range parts {
		for v, n := range keys {
			if p.Shard.First <= v && v <= p.Shard.Last {
				p.Op.(*plan.Bundle).Keys += n
			}
		}
	}
	return parts, true
}

// rowKeys computes the unique keys and parent keys of new rows, in the same way as their shards do.
type rowKeys struct {
	table   *catalog.Collection
	ids     []uint32 // column IDs
	types   []value.Type
	unique  []*index.Index
	parents []*catalog.Collection // by foreign key

	claims plan.OwnedKeys
	wanted []plan.Keys // parent keys, by foreign key
	bytes  int         // total size of rows and keys
}

// newRowKeys returns false unless the insert is a plain one and all its constraints are simple and
// fully built.
func newRowKeys(snap *catalog.Snapshot, w *plan.Write) (*rowKeys, bool) {
	c := snap.Collection(w.Table.ID)
	if w.Conflict != nil || w.Overwrite || w.Returning != nil ||
		c == nil || c.Version != w.Table.Version || c.Life != catalog.InUse || 2+len(c.ForeignKeys) > plan.MaxBundle {
		return nil, false
	}
	k := &rowKeys{table: c, wanted: make([]plan.Keys, len(c.ForeignKeys))}
	for i := range c.Columns {
		if c.Columns[i].State != catalog.Public {
			return nil, false
		}
		k.ids, k.types = append(k.ids, c.Columns[i].ID), append(k.types, c.Columns[i].Type)
	}
	for i := range c.Indexes {
		if d := &c.Indexes[i]; d.Unique {
			x, err := index.New(c, d)
			if err != nil || d.State != catalog.Public || d.Deferrable {
				return nil, false
			}
			k.unique = append(k.unique, x)
		}
	}
	for i := range c.ForeignKeys {
		p := snap.Collection(c.ForeignKeys[i].Parent)
		if p == nil || p.Life != catalog.InUse || c.ForeignKeys[i].Index != 0 {
			return nil, false
		}
		k.parents = append(k.parents, p)
	}
	return k, true
}

// add records the keys of a row and returns their number. It returns false if a key cannot be
// computed.
func (k *rowKeys) add(c *expr.Ctx, r *plan.Row) (n uint32, ok bool) {
	k.bytes += len(r.Key) + len(r.Tuple)
	vals := make([]value.Value, len(k.ids))
	if value.DecodeTuple(r.Tuple, k.ids, k.types, vals) != nil {
		return 0, false
	}
	var row index.Row
	row.Set(vals, r.VShard, r.Key)
	for _, x := range k.unique {
		vshard, key, has, err := x.UniqueKey(c, &row)
		if err != nil {
			return 0, false
		}
		if has {
			k.claims = append(k.claims, plan.OwnedKey{Index: x.Desc.ID, VShard: vshard, Key: key, To: plan.OwnerOf(r.VShard, r.Key)})
			n, k.bytes = n+1, k.bytes+len(key)+len(r.Key)
		}
	}
	for i, p := range k.parents {
		fk := &k.table.ForeignKeys[i]
		own := make([]value.Value, len(fk.Columns))
		for j, id := range fk.Columns {
			own[j] = vals[slices.Index(k.ids, id)]
		}
		if slices.ContainsFunc(own, value.Value.IsNull) {
			continue // The row's shard checks MATCH FULL.
		}
		theirs, ok := fk.ParentKey(p, own)
		if !ok {
			return 0, false
		}
		key := p.AppendKey(nil, theirs)
		k.wanted[i] = append(k.wanted[i], plan.Key{VShard: p.VShardOf(theirs), Key: key})
		n, k.bytes = n+1, k.bytes+len(key)
	}
	return n, true
}

// operations returns the insert followed by the operations that write its unique-key entries and lock
// its parents. A bundle for a single shard may wait for locks, so the keys are sorted in the order
// that all statements use.
func (k *rowKeys) operations(insert plan.Op) []plan.Op {
	slices.SortStableFunc(k.claims, func(a, b plan.OwnedKey) int {
		return cmp.Or(cmp.Compare(a.VShard, b.VShard), cmp.Compare(a.Index, b.Index), bytes.Compare(a.Key, b.Key))
	})
	ops := []plan.Op{insert, &plan.Claim{Table: insert.About().Table, Keys: k.claims}}
	for i, p := range k.parents {
		slices.SortFunc(k.wanted[i], func(a, b plan.Key) int {
			return cmp.Or(cmp.Compare(a.VShard, b.VShard), bytes.Compare(a.Key, b.Key))
		})
		ops = append(ops, &plan.PointGet{
			Source: plan.Source{Table: plan.Table{ID: p.ID, Version: p.Version}, Lock: plan.ForKeyShare},
			Keys:   slices.CompactFunc(k.wanted[i], func(a, b plan.Key) bool { return bytes.Equal(a.Key, b.Key) }),
		})
	}
	return ops
}
