package physical

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/value"
)

// What a key-value collection keeps for a key: the bytes of its only other
// column, if there is one and it is text or bytes; else the tuple of all columns
// that are not part of the key.

func plainKV(c *catalog.Collection) *catalog.Column {
	var only *catalog.Column
	for i := range c.Columns {
		col := &c.Columns[i]
		if c.IsKey(col.ID) || col.State != catalog.Public {
			continue
		}
		if only != nil {
			return nil
		}
		only = col
	}
	if only == nil || only.Type.Kind != value.Text && only.Type.Kind != value.Bytea {
		return nil
	}
	return only
}

func encodeKV(c *catalog.Collection, ids []uint32, vals []value.Value) []byte {
	if only := plainKV(c); only != nil {
		for i, id := range ids {
			if id == only.ID {
				return []byte(vals[i].Str())
			}
		}
		return nil
	}
	var rids []uint32
	var rvals []value.Value
	for i, id := range ids {
		if !c.IsKey(id) {
			rids, rvals = append(rids, id), append(rvals, vals[i])
		}
	}
	return value.AppendTuple(nil, rids, rvals)
}

// decodeKV returns the columns ids, ascending, of a row.
func decodeKV(c *catalog.Collection, ids []uint32, key []byte, val string) ([]value.Value, error) {
	row := make([]value.Value, len(ids))
	keyVals := map[uint32]value.Value{}
	for _, id := range c.PrimaryKey {
		v, rest, err := value.DecodeKey(c.KeyType(id), key, false, false)
		if err != nil {
			return nil, err
		}
		keyVals[id], key = v, rest
	}
	only := plainKV(c)
	var rids []uint32
	var rtypes []value.Type
	var at []int
	for i, id := range ids {
		if v, ok := keyVals[id]; ok {
			row[i] = v
			continue
		}
		if only != nil {
			row[i] = value.NewString(only.Type.Kind, val)
			continue
		}
		rids, rtypes, at = append(rids, id), append(rtypes, c.Column(id).Type), append(at, i)
	}
	if only == nil && len(rids) > 0 {
		vals := make([]value.Value, len(rids))
		if err := value.DecodeTuple([]byte(val), rids, rtypes, vals); err != nil {
			return nil, err
		}
		for i, v := range vals {
			row[at[i]] = v
		}
	}
	return row, nil
}

// KVRead reads one row of a key-value collection.
type KVRead struct {
	Coll   *catalog.Collection
	Access Access
	// Columns are the columns returned, by ID.
	Columns []uint32
	Out     []value.Type
}

var _ Node = (*KVRead)(nil)

// Types are the columns returned.
func (r *KVRead) Types() []value.Type { return r.Out }

// Explain describes the node.
func (r *KVRead) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "key-value get"}).Add("on", r.Coll.Name).Add("key", r.Access.text())
}

// Open reads the keys one after the other.
func (r *KVRead) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	keys, err := r.Access.keys(x, r.Coll)
	if err != nil {
		return nil, err
	}
	b := new(value.Batch)
	b.Reset(r.Out)
	for _, k := range keys {
		if err := x.readEntry(ctx, r.Coll, k, r.Columns, b); err != nil {
			return nil, err
		}
	}
	return (&exec.Batches{List: []*value.Batch{b}}), nil
}

// readEntry adds some columns of a key's entry to b, if there is one.
func (x *Execution) readEntry(ctx context.Context, c *catalog.Collection, k plan.Key, columns []uint32, b *value.Batch) error {
	op, err := x.Remote.Read(ctx, &Request{Op: &plan.KVGet{Table: tableOf(c), Key: k}})
	if err != nil {
		return err
	}
	return exec.Drain(ctx, op, func(in *value.Batch) error {
		for i := range in.N {
			row, err := decodeKV(c, columns, k.Key, in.Cols[0].At(i).Str())
			if err != nil {
				return err
			}
			b.AppendRow(row)
		}
		return nil
	})
}

// kv puts rows into a key-value collection.
func (w *inserter) kv(ctx context.Context, in exec.Operator) error {
	m := w.n.Maker
	var rows value.Batch
	return exec.Drain(ctx, in, func(b *value.Batch) error {
		if err := m.values(w.x, b, &rows); err != nil {
			return err
		}
		keys, err := m.encode(w.x, &rows, nil, nil)
		if err != nil {
			return err
		}
		for i := range keys {
			vals := rows.Row(nil, i)
			op := &plan.KVPut{Table: tableOf(m.Coll), Key: plan.Key{VShard: keys[i].VShard, Key: keys[i].Key},
				Value: encodeKV(m.Coll, m.IDs, vals), NX: !w.n.Overwrite, TTL: m.Coll.TTL * 1000}
			if err := w.n.mayReplace(ctx, w.x, op.Key, &rows, i); err != nil {
				return err
			}
			n, err := w.x.Remote.Write(ctx, &Request{Op: op}, nil)
			if err != nil {
				return err
			}
			if n == 0 && w.conflict == nil {
				return w.x.place(i, m.duplicate(w.x, vals))
			}
			w.x.affected += n
			if n > 0 && w.n.Returning {
				one := new(value.Batch)
				one.Reset(m.Types)
				one.AppendRow(vals)
				*w.out = append(*w.out, one)
			}
		}
		return nil
	})
}

// entries removes those of a key-value collection.
func (n *BulkDelete) entries(ctx context.Context, x *Execution, keys []plan.Key) (err error) {
	for _, k := range keys {
		shown := true
		if n.Shown != nil {
			shown, err = x.judgeEntry(ctx, n.Entries, k, n.Shown)
		}
		if shown && err == nil {
			err = x.write(ctx, &Request{Op: &plan.KVDelete{Table: tableOf(n.Coll), Key: k}}, false, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// judgeEntry locks the key of a key-value collection, and tells whether it has an entry for which
// cond, over the columns of m, is true.
func (x *Execution) judgeEntry(ctx context.Context, m *RowMaker, key plan.Key, cond *exec.Compiled) (bool, error) {
	if err := x.lockEntry(ctx, m.Coll, key); err != nil {
		return false, err
	}
	entry := value.NewBatch(m.Types, 1)
	if err := x.readEntry(ctx, m.Coll, key, m.IDs, entry); err != nil || entry.N == 0 {
		return false, err
	}
	v, err := cond.Eval(x.C, entry, 0)
	return v.IsTrue(), err
}

// mayReplace fails if row i of rows would replace an entry against the policies.
func (n *Insert) mayReplace(ctx context.Context, x *Execution, key plan.Key, rows *value.Batch, i int) error {
	if n.Replaced == nil {
		return nil
	}
	there, err := x.judgeEntry(ctx, n.Maker, key, n.Replaced)
	if there && err == nil {
		_, err = n.Replacing.Eval(x.C, rows, i)
	}
	return err
}

// KVLocked runs a node that reads an entry of a key-value collection and then writes it, so
// that nobody comes in between. The first parameters are the key.
type KVLocked struct {
	Node
	Coll *catalog.Collection
}

// Open locks the key.
func (n *KVLocked) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if err := x.lockEntry(ctx, n.Coll, keyOf(n.Coll, x.C.Params[:len(n.Coll.PrimaryKey)])); err != nil {
		return nil, err
	}
	return x.Open(ctx, n.Node)
}

// lockEntry locks a key, by a put whose conditions never hold.
func (x *Execution) lockEntry(ctx context.Context, c *catalog.Collection, key plan.Key) error {
	_, err := x.Remote.Write(ctx, &Request{Op: &plan.KVPut{Table: tableOf(c), Key: key, NX: true, XX: true}}, nil)
	return err
}

// KVList reads a key-value collection in the order of its keys: Columns, and their ETag if
// Out has room for it. If there are parameters, they are the key behind which it begins.
type KVList struct {
	Coll    *catalog.Collection
	Columns []uint32
	Out     []value.Type
}

// Types are the columns returned.
func (n *KVList) Types() []value.Type { return n.Out }

// Explain describes the node.
func (n *KVList) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "key-value list"}).Add("on", n.Coll.Name)
}

// Open merges what the shards have.
func (n *KVList) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	op := &plan.KVScan{Table: tableOf(n.Coll)}
	if len(x.C.Params) > 0 {
		op.After = keyOf(n.Coll, x.C.Params).Key
	}
	order, err := exec.CompileKeys([]expr.SortKey{{X: &expr.Column{Typ: value.Of(value.Bytea)}}})
	if err != nil {
		return nil, err
	}
	streams, err := x.Remote.ReadEach(ctx, &Request{Op: op})
	return &kvEntries{n: n, input: &exec.Merge{Inputs: streams, Keys: order, C: x.C}}, err
}

type kvEntries struct {
	n     *KVList
	input exec.Operator
	in    value.Batch
}

// Next decodes the next entries.
func (e *kvEntries) Next(ctx context.Context, b *value.Batch) error {
	if err := e.input.Next(ctx, &e.in); err != nil {
		return err
	}
	b.Reset(e.n.Out)
	for i := range e.in.N {
		row, err := decodeKV(e.n.Coll, e.n.Columns, []byte(e.in.Cols[0].At(i).Str()), e.in.Cols[1].At(i).Str())
		if err != nil {
			return err
		}
		if len(e.n.Out) > len(row) {
			row = append(row, json.ETag(row))
		}
		b.AppendRow(row)
	}
	return nil
}

// NotListed refuses to list a key-value collection for who is bound by its policies.
func NotListed(c *catalog.Collection) error {
	return dberr.New(dberr.FeatureNotSupported, "key-value collection \"%s\" cannot be listed under row-level security", c.Name).
		WithHint("Read its entries by their keys.")
}
