package physical

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// KeyReader reads primary keys from the leading columns of input rows, and skips duplicates.
type KeyReader struct {
	coll   *catalog.Collection
	encode KeyEncoder
	vals   []value.Value // one element for each column of the key
	seen   map[string]bool
	// once is set if a duplicate key is an error. err is set when one is found.
	once bool
	err  error
}

// KeyEncoder encodes the primary key of a row of c. It does not retain vals.
type KeyEncoder func(c *catalog.Collection, vals []value.Value) plan.Key

// NewKeyReader returns a reader of keys with n columns. It also skips the keys that earlier parts
// of the statement have written.
func (x *Execution) NewKeyReader(c *catalog.Collection, n int, encode KeyEncoder) *KeyReader {
	k := &KeyReader{coll: c, encode: encode, vals: make([]value.Value, n), seen: map[string]bool{}}
	if all := x.changed; all != nil {
		if all.keys[c.ID] == nil {
			all.keys[c.ID] = k.seen
		}
		k.seen, k.once = all.keys[c.ID], all.merge
	}
	return k
}

var errMergedTwice = dberr.New(dberr.CardinalityViolation, "MERGE command cannot affect row a second time").
	WithHint("Ensure that not more than one source row matches any one target row.")

// Take returns the key of row i. It returns false if the key was already seen, or if it is NULL
// because an outer join found no row.
func (k *KeyReader) Take(b *value.Batch, i int) (plan.Key, bool) {
	vals := k.vals
	for c := range vals {
		if vals[c] = b.Cols[c].At(i); vals[c].IsNull() {
			return plan.Key{}, false
		}
	}
	key := k.encode(k.coll, vals)
	if k.seen[string(key.Key)] {
		if k.once {
			k.err = errMergedTwice
		}
		return key, false
	}
	k.seen[string(key.Key)] = true
	return key, true
}

// Open creates the operator.
func (n *Rewrite) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if n.RowByRow {
		return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error { return n.runRowByRow(ctx, x, out) }}, nil
	}
	in, err := x.openWriteInput(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error { return n.run(ctx, x, in, out) }}, nil
}

// rewrittenRows holds the rows that a Rewrite will write.
type rewrittenRows struct {
	sameKey []plan.Row // rows whose key is unchanged
	newKey  []plan.Row // rows whose key has changed
	oldKeys []plan.Key // the old keys of the rows whose key has changed
}

// add records the new version of the row that has the key old, and returns the memory that it needs.
func (w *rewrittenRows) add(old plan.Key, r plan.Row) int {
	if string(r.Key) == string(old.Key) {
		w.sameKey = append(w.sameKey, r)
	} else {
		w.newKey, w.oldKeys = append(w.newKey, r), append(w.oldKeys, old)
	}
	return len(r.Key) + len(r.Tuple) + 64
}

// run reads the whole input before it writes, so that it does not see its own writes.
func (n *Rewrite) run(ctx context.Context, x *Execution, in exec.Operator, out *[]*value.Batch) error {
	kr := x.NewKeyReader(n.Maker.Coll, len(n.KeyTypes), KeyOf)
	var w rewrittenRows
	err := exec.Drain(ctx, in, func(b *value.Batch) error { return n.collectRows(x, kr, b, &w, out) })
	if err != nil {
		return err
	}
	return w.write(ctx, x, n.Maker.Coll)
}

func (n *Rewrite) collectRows(x *Execution, kr *KeyReader, b *value.Batch, w *rewrittenRows, out *[]*value.Batch) error {
	m := n.Maker
	var sel []int32
	var old []plan.Key
	var hidden []int64
	for i := range b.N {
		if k, ok := kr.Take(b, i); ok {
			sel, old = append(sel, int32(i)), append(old, k)
			if m.Coll.HiddenKey {
				hidden = append(hidden, b.Cols[0].At(i).Int())
			}
		}
	}
	if len(sel) == 0 || kr.err != nil {
		return kr.err
	}
	picked := value.NewBatch(b.Types(), len(sel))
	picked.Gather(b, sel)
	tail := &value.Batch{Cols: picked.Cols[len(n.KeyTypes):], N: picked.N}
	var made value.Batch
	if err := m.Fill(x, tail, &made); err != nil {
		return err
	}
	rows, err := m.Encode(x, &made, hidden, nil)
	if err != nil {
		return err
	}
	size := 0
	for i, r := range rows {
		size += w.add(old[i], r)
	}
	if err := x.Memory.Use(size, "UPDATE"); err != nil {
		return err
	}
	if !n.Returning {
		return nil
	}
	extra := tail.Cols[len(tail.Cols)-len(n.Extra):]
	return KeepRows(x, out)(&value.Batch{Cols: append(append([]value.Vec(nil), made.Cols...), extra...), N: made.N})
}

// write deletes the rows whose key changes, overwrites the rows whose key is unchanged, and then
// inserts the deleted rows under their new keys. A new key that already exists is an error.
func (w *rewrittenRows) write(ctx context.Context, x *Execution, c *catalog.Collection) error {
	if len(w.oldKeys) > 0 {
		op := &plan.PointDelete{Source: plan.Source{Table: TableOf(c)}, Keys: SortKeys(slices.Clone(w.oldKeys))}
		if _, err := x.Remote.Write(ctx, &Request{Op: op}, nil); err != nil {
			return err
		}
		x.Remote.Moved(c, w.oldKeys, w.newKey)
	}
	put := func(rows []plan.Row, overwrite bool) error {
		for len(rows) > 0 {
			k := min(len(rows), MaxWriteRows)
			op := &plan.BatchInsert{Write: plan.Write{Table: TableOf(c), Rows: rows[:k], Overwrite: overwrite}}
			a, err := x.Remote.Write(ctx, &Request{Op: op}, nil)
			if err != nil {
				return err
			}
			x.affected += a
			rows = rows[k:]
		}
		return nil
	}
	if err := put(w.sameKey, true); err != nil {
		return err
	}
	return put(w.newKey, false)
}

// Open creates the operator.
func (n *DeleteKeys) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if n.RowByRow {
		return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error { return n.runRowByRow(ctx, x, out) }}, nil
	}
	in, err := x.openWriteInput(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		keys, err := n.ReadKeys(ctx, x, in, KeyOf, out)
		if err != nil || len(keys) == 0 {
			return err
		}
		op := &plan.PointDelete{Source: plan.Source{Table: TableOf(n.Coll)}, Keys: SortKeys(keys)}
		return x.executeWrite(ctx, &Request{Op: op}, false, out)
	}}, nil
}

// ReadKeys drains the input and returns the distinct keys to delete. It appends the RETURNING rows
// to out.
func (n *DeleteKeys) ReadKeys(ctx context.Context, x *Execution, in exec.Operator, encode KeyEncoder, out *[]*value.Batch) ([]plan.Key, error) {
	kr := x.NewKeyReader(n.Coll, len(n.KeyTypes), encode)
	var keys []plan.Key
	err := exec.Drain(ctx, in, func(b *value.Batch) error {
		var sel []int32
		size := 0
		for i := range b.N {
			if k, ok := kr.Take(b, i); ok {
				sel = append(sel, int32(i))
				keys = append(keys, k)
				size += len(k.Key) + 64
			}
		}
		if err := x.Memory.Use(size, "DELETE"); err != nil {
			return err
		}
		if n.Out == nil || len(sel) == 0 {
			return nil
		}
		picked := value.NewBatch(b.Types(), len(sel))
		picked.Gather(b, sel)
		return KeepRows(x, out)(&value.Batch{Cols: picked.Cols[len(n.KeyTypes):], N: picked.N})
	})
	return keys, cmp.Or(err, kr.err)
}
