package kv

import (
	"context"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// PlanInsert puts entries, with one request for each row.
func (Engine) PlanInsert(n *physical.Insert, shape *physical.Shape, rows int) physical.Node {
	if rows != 1 {
		shape.Writes = physical.Many
	}
	return &insert{n}
}

type insert struct{ *physical.Insert }

func (n *insert) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, n.Input, func(ctx context.Context, in exec.Operator, out *[]*value.Batch) error {
		var rows value.Batch
		return exec.Drain(ctx, in, func(b *value.Batch) error {
			if err := n.Maker.Fill(x, b, &rows); err != nil {
				return err
			}
			return n.writeRows(ctx, x, &rows, out)
		})
	})
}

// writeRows writes complete rows, and appends them to out if the statement has RETURNING.
func (n *insert) writeRows(ctx context.Context, x *physical.Execution, rows *value.Batch, out *[]*value.Batch) error {
	m := n.Maker
	encoded, err := m.Encode(x, rows, nil, nil)
	if err != nil {
		return err
	}
	for i, row := range encoded {
		vals := rows.Row(nil, i)
		op := &plan.KVPut{
			Table: physical.TableOf(m.Coll), Key: plan.Key{VShard: row.VShard, Key: row.Key},
			Value: encodeValue(m.Coll, m.IDs, vals), NX: !n.Overwrite, TTL: m.Coll.TTL * 1000,
		}
		if err := n.checkReplacement(ctx, x, op.Key, rows, i); err != nil {
			return err
		}
		written, err := x.Remote.Write(ctx, &physical.Request{Op: op}, nil)
		if err != nil {
			return err
		}
		if written == 0 && n.Conflict == nil {
			return x.AtInputRow(i, m.DuplicateError(x, vals))
		}
		x.AddAffected(written)
		if written > 0 && n.Returning {
			one := new(value.Batch)
			one.Reset(m.Types)
			one.AppendRow(vals)
			*out = append(*out, one)
		}
	}
	return nil
}

// checkReplacement fails if row policies forbid replacing the entry at key with row i.
func (n *insert) checkReplacement(ctx context.Context, x *physical.Execution, key plan.Key, rows *value.Batch, i int) error {
	if n.Replaced == nil {
		return nil
	}
	exists, err := lockAndTest(ctx, x, n.Maker, key, n.Replaced)
	if exists && err == nil {
		_, err = n.Replacing.Eval(x.C, rows, i)
	}
	return err
}

// PlanDelete deletes entries by key. Under a row policy it first locks and reads each entry.
func (Engine) PlanDelete(d *engine.Delete) (physical.Node, physical.Shape, error) {
	if !d.Simple {
		return nil, physical.Shape{}, engine.Unsupported("this form of DELETE is not supported on key-value collections")
	}
	if d.Access.Kind != physical.ByKey || !d.Exact {
		return nil, physical.Shape{}, engine.Unsupported("rows of key-value collection \"%s\" can be deleted by key only", d.Coll.Name)
	}
	shape := physical.Shape{Writes: physical.Many}
	switch parts := d.Access.Parts; {
	case d.Policy != nil:
		shape.Reads, shape.Locks = physical.Many, true
	case len(parts) == 1 && len(parts[0].Vals) == 1 && parts[0].Array == nil:
		shape.Writes = physical.One
	}
	return &remove{BulkDelete: physical.BulkDelete{Coll: d.Coll, Access: d.Access}, policy: d.Policy, rows: d.Rows}, shape, nil
}

// remove deletes the entries that Access names. See engine.Delete for policy and rows.
type remove struct {
	physical.BulkDelete
	policy *exec.Compiled
	rows   *physical.RowMaker
}

func (n *remove) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, nil, func(ctx context.Context, _ exec.Operator, _ *[]*value.Batch) error {
		keys, err := n.Access.Keys(x, n.Coll)
		for i := 0; err == nil && i < len(keys); i++ {
			err = n.removeEntry(ctx, x, keys[i])
		}
		return err
	})
}

func (n *remove) removeEntry(ctx context.Context, x *physical.Execution, key plan.Key) error {
	if n.policy != nil {
		if allowed, err := lockAndTest(ctx, x, n.rows, key, n.policy); err != nil || !allowed {
			return err
		}
	}
	deleted, err := x.Remote.Write(ctx, &physical.Request{Op: &plan.KVDelete{Table: physical.TableOf(n.Coll), Key: key}}, nil)
	x.AddAffected(deleted)
	return err
}

// lockAndTest locks a key, and reports whether it has an entry for which cond is true. cond is evaluated
// over the columns of m.
func lockAndTest(ctx context.Context, x *physical.Execution, m *physical.RowMaker, key plan.Key, cond *exec.Compiled) (bool, error) {
	if err := lockEntry(ctx, x, m.Coll, key); err != nil {
		return false, err
	}
	entry := value.NewBatch(m.Types, 1)
	if err := readEntry(ctx, x, m.Coll, key, m.IDs, entry); err != nil || entry.N == 0 {
		return false, err
	}
	v, err := cond.Eval(x.C, entry, 0)
	return v.IsTrue(), err
}

// lockEntry locks a key with a put whose conditions can never both hold.
func lockEntry(ctx context.Context, x *physical.Execution, c *catalog.Collection, key plan.Key) error {
	_, err := x.Remote.Write(ctx, &physical.Request{Op: &plan.KVPut{Table: physical.TableOf(c), Key: key, NX: true, XX: true}}, nil)
	return err
}

func (Engine) LockKey(c *catalog.Collection, n physical.Node) physical.Node { return &locked{n, c} }

// locked locks a key before it runs a node that reads the entry and then writes it.
type locked struct {
	physical.Node
	coll *catalog.Collection
}

func (n *locked) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	if err := lockEntry(ctx, x, n.coll, physical.KeyOf(n.coll, x.C.Params[:len(n.coll.PrimaryKey)])); err != nil {
		return nil, err
	}
	return x.Open(ctx, n.Node)
}
