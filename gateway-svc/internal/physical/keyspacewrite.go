package physical

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"nodedb.internal/gateway-svc/internal/redis/keyrow"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// lend locks keys, and calls f with each that is there.
func (x *Execution) lend(ctx context.Context, c *catalog.Collection, keys []plan.Key, whole bool, f func(key string, dump []byte) error) error {
	lent, err := x.readKeys(ctx, &Request{Op: &plan.KeyspaceLend{Table: tableOf(c), Keys: sortKeys(keys)}}, whole)
	for err == nil {
		var key string
		var dump []byte
		if key, dump, err = lent.next(ctx); err == nil {
			err = f(key, dump)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// store writes keys that were lent; the router cuts them into requests.
func (x *Execution) store(ctx context.Context, c *catalog.Collection, rows []plan.Row) error {
	for some := range slices.Chunk(rows, writeRows) {
		if _, err := x.Remote.Write(ctx, &Request{Op: &plan.KeyspaceStore{Table: tableOf(c), Rows: some}}, nil); err != nil {
			return err
		}
	}
	return nil
}

// keyInserter is an Insert into a keyspace.
type keyInserter struct {
	*inserter
	// set, by the places of columns, and where are those of ON CONFLICT DO UPDATE, which has written
	// the keys in done.
	set   map[int]*exec.Compiled
	where *exec.Compiled
	done  map[string]bool
}

// keyspace puts rows into a keyspace.
func (w *inserter) keyspace(ctx context.Context, in exec.Operator) error {
	k, m := &keyInserter{inserter: w}, w.n.Maker
	if err := k.compile(); err != nil {
		return err
	}
	var rows value.Batch
	var vals []value.Value
	err := exec.Drain(ctx, in, func(b *value.Batch) error {
		if err := m.values(w.x, b, &rows); err != nil {
			return err
		}
		if w.x.Input != nil {
			w.given = append(w.given, given{len(w.pending), w.x.Input.Places()})
		}
		for i := range rows.N {
			vals = rows.Row(vals[:0], i)
			key, bad := keyrow.Key(m.Coll, vals[keyrow.KeyAt].Str())
			dump, err := keyrow.Dump(vals)
			if err = cmp.Or(bad, err); err != nil {
				return w.x.place(i, err)
			}
			w.pending = append(w.pending, plan.Row{VShard: key.VShard, Key: key.Key, Tuple: dump})
			w.bytes += len(key.Key) + len(dump)
		}
		if len(w.pending) >= writeRows || w.bytes >= writeBytes {
			return k.flush(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return k.flush(ctx)
}

func (k *keyInserter) compile() error {
	if k.conflict == nil || len(k.conflict.Set) == 0 {
		return nil
	}
	k.set, k.done = map[int]*exec.Compiled{}, map[string]bool{}
	for _, a := range k.conflict.Set {
		c, err := exec.Compile(a.Value)
		if err != nil {
			return err
		}
		k.set[slices.Index(k.n.Maker.IDs, a.Column)] = &c
	}
	if k.conflict.Where == nil {
		return nil
	}
	c, err := exec.Compile(k.conflict.Where)
	k.where = &c
	return err
}

// flush locks the pending keys, and writes those that are to be.
func (k *keyInserter) flush(ctx context.Context) error {
	if len(k.pending) == 0 {
		return nil
	}
	x, m := k.x, k.n.Maker
	keys := make([]plan.Key, len(k.pending))
	for i, r := range k.pending {
		keys[i] = plan.Key{VShard: r.VShard, Key: r.Key}
	}
	there, held := map[string][]byte{}, 0
	err := x.lend(ctx, m.Coll, keys, k.set != nil, func(key string, dump []byte) error {
		there[key], held = dump, held+len(dump)
		return x.Memory.Use(len(dump), "INSERT")
	})
	var written []plan.Row
	for i := 0; err == nil && i < len(k.pending); i++ {
		r := k.pending[i]
		if r.Tuple, err = k.settle(i, there[string(r.Key)]); err == nil && r.Tuple != nil {
			there[string(r.Key)], written = r.Tuple, append(written, r)
			err = k.wrote(r)
		}
	}
	if err != nil {
		return err
	}
	written = slices.DeleteFunc(written, func(r plan.Row) bool { return &r.Tuple[0] != &there[string(r.Key)][0] }) // the last one counts
	k.pending, k.bytes, k.given = nil, 0, nil
	return cmp.Or(x.store(ctx, m.Coll, written), x.Memory.Use(-held, "INSERT"))
}

var errUpdatedTwice = dberr.New(dberr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
	WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")

// settle returns the dump that a pending row leaves in place of old, which is nil for a new key; nil if
// it writes none.
func (k *keyInserter) settle(i int, old []byte) ([]byte, error) {
	r := k.pending[i]
	switch {
	case old == nil || k.n.Overwrite:
		return r.Tuple, nil
	case k.done[string(r.Key)]:
		return nil, errUpdatedTwice
	case k.set != nil:
		return k.updated(string(r.Key), old, r.Tuple)
	case k.conflict != nil:
		return nil, nil
	}
	e := k.n.Maker.duplicate(k.x, []value.Value{value.NewText(keyrow.Text(string(r.Key)))})
	for _, g := range slices.Backward(k.given) {
		if g.begin <= i {
			return nil, e.WithContext("%s", g.Line(i-g.begin))
		}
	}
	return nil, e
}

// updated is settle for ON CONFLICT DO UPDATE.
func (k *keyInserter) updated(key string, old, excluded []byte) ([]byte, error) {
	m := k.n.Maker
	row, err := keyrow.Append(nil, m.IDs, key, old)
	if err == nil {
		row, err = keyrow.Append(row, m.IDs, key, excluded)
	}
	if err != nil {
		return nil, err
	}
	both := value.NewBatch(slices.Concat(m.Types, m.Types), 1)
	if both.AppendRow(row); k.where != nil {
		if v, err := k.where.Eval(k.x.C, both, 0); err != nil || !v.IsTrue() {
			return nil, err
		}
	}
	for at := range m.IDs {
		if c := k.set[at]; c != nil {
			if row[at], err = c.Eval(k.x.C, both, 0); err != nil {
				return nil, err
			}
		}
	}
	if len(k.set) == 1 && k.set[keyrow.ExpiresAt] != nil {
		return keyrow.Expiring(old, row[keyrow.ExpiresAt])
	}
	return keyrow.Dump(row)
}

// wrote counts a row, and keeps what is needed of it later.
func (k *keyInserter) wrote(r plan.Row) error {
	x, m, key := k.x, k.n.Maker, string(r.Key)
	if x.affected++; k.upserts() {
		x.keyReader(m.Coll, 0).seen[key] = true
	}
	if k.done != nil {
		k.done[key] = true
		if err := x.Memory.Use(len(key)+64, "INSERT"); err != nil {
			return err
		}
	}
	if !k.n.Returning {
		return nil
	}
	return returnKey(x, k.out, m, r, nil, m.Types)
}

// returnKey keeps the row of a key that is written, with more columns behind it, for RETURNING.
func returnKey(x *Execution, out *[]*value.Batch, m *RowMaker, r plan.Row, more []value.Value, types []value.Type) error {
	row, err := keyrow.Append(nil, m.IDs, string(r.Key), r.Tuple)
	if err != nil {
		return err
	}
	if n := len(*out); n == 0 || (*out)[n-1].N >= exec.BatchRows || (*out)[n-1].Bytes() >= exec.BatchBytes {
		*out = append(*out, value.NewBatch(types, 1))
	}
	last := (*out)[len(*out)-1]
	before := last.Bytes()
	last.AppendRow(append(row, more...))
	return x.Memory.Use(last.Bytes()-before, "RETURNING")
}

// changedKey is a key that a Rewrite will write.
type changedKey struct {
	plan.Row
	expires value.Value
	extra   []value.Value
}

// keyspace is run for a keyspace, whose keys stay what they are.
func (n *Rewrite) keyspace(ctx context.Context, x *Execution, in exec.Operator, out *[]*value.Batch) error {
	kr := x.keyReader(n.Maker.Coll, 1)
	var all []changedKey
	var made value.Batch
	err := exec.Drain(ctx, in, func(b *value.Batch) error {
		err := n.Maker.values(x, &value.Batch{Cols: b.Cols[1:], N: b.N}, &made)
		var kept []*value.Batch // which extra lies within
		if err == nil && len(n.Extra) > 0 {
			err = keepRows(x, &kept)(&value.Batch{Cols: b.Cols[len(b.Cols)-len(n.Extra):], N: b.N})
		}
		for i := 0; err == nil && i < b.N; i++ {
			key, ok := kr.take(b, i)
			if !ok {
				continue
			}
			row := made.Row(nil, i)
			k := changedKey{Row: plan.Row{VShard: key.VShard, Key: key.Key}, expires: row[keyrow.ExpiresAt]}
			if kept != nil {
				k.extra = kept[0].Row(nil, i)
			}
			if !n.OnlyExpiry {
				k.Tuple, err = keyrow.Dump(row)
			}
			all, err = append(all, k), cmp.Or(err, x.Memory.Use(len(k.Key)+len(k.Tuple)+128, "UPDATE"))
		}
		return err
	})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(all, writeRows) {
		if err := n.storeKeys(ctx, x, some, out); err != nil {
			return err
		}
	}
	return nil
}

func (n *Rewrite) storeKeys(ctx context.Context, x *Execution, keys []changedKey, out *[]*value.Batch) error {
	held := 0
	if n.OnlyExpiry {
		at, named := map[string]*changedKey{}, make([]plan.Key, len(keys))
		for i := range keys {
			at[string(keys[i].Key)], named[i] = &keys[i], plan.Key{VShard: keys[i].VShard, Key: keys[i].Key}
		}
		err := x.lend(ctx, n.Maker.Coll, named, true, func(key string, dump []byte) (err error) {
			at[key].Tuple, err = keyrow.Expiring(dump, at[key].expires)
			held += len(dump)
			return cmp.Or(err, x.Memory.Use(len(dump), "UPDATE"))
		})
		if err != nil {
			return err
		}
	}
	var rows []plan.Row
	for i, k := range keys {
		if keys[i].Tuple = nil; k.Tuple == nil { // it has expired since it was locked
			continue
		}
		if rows = append(rows, k.Row); n.Returning {
			if err := returnKey(x, out, n.Maker, k.Row, k.extra, n.Out); err != nil {
				return err
			}
		}
	}
	x.affected += int64(len(rows))
	return cmp.Or(x.store(ctx, n.Maker.Coll, rows), x.Memory.Use(-held, "UPDATE"))
}

// removeKeys removes keys that were lent.
func (x *Execution) removeKeys(ctx context.Context, c *catalog.Collection, keys []plan.Key) error {
	rows := make([]plan.Row, len(keys))
	for i, k := range keys {
		rows[i] = plan.Row{VShard: k.VShard, Key: k.Key}
	}
	x.affected += int64(len(rows))
	return x.store(ctx, c, rows)
}
