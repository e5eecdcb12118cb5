package keyspace

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/redis/keyrow"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// lockAndFetchKeys locks and fetches keys, and calls f for each key that exists.
func lockAndFetchKeys(ctx context.Context, x *physical.Execution, c *catalog.Collection, keys []plan.Key, whole bool, f func(key string, dump []byte) error) error {
	lent, err := readKeys(ctx, x, &physical.Request{Op: &plan.KeyspaceLend{Table: physical.TableOf(c), Keys: physical.SortKeys(keys)}}, whole)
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

// writeLockedKeys writes keys that lend has locked. The router splits the rows into requests.
func writeLockedKeys(ctx context.Context, x *physical.Execution, c *catalog.Collection, rows []plan.Row) error {
	for some := range slices.Chunk(rows, physical.MaxWriteRows) {
		if _, err := x.Remote.Write(ctx, &physical.Request{Op: &plan.KeyspaceStore{Table: physical.TableOf(c), Rows: some}}, nil); err != nil {
			return err
		}
	}
	return nil
}

// PlanInsert locks and fetches the keys before it writes them, to detect conflicts.
func (Engine) PlanInsert(n *physical.Insert, shape *physical.Shape, _ int) physical.Node {
	shape.Writes, shape.Locks = physical.Many, true
	return &insert{n}
}

type insert struct{ *physical.Insert }

func (n *insert) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	conflict, err := n.BindConflict(x)
	if err != nil {
		return nil, err
	}
	return x.OpenWrite(ctx, n.Input, func(ctx context.Context, in exec.Operator, out *[]*value.Batch) error {
		k := &keyInserter{n: n.Insert, x: x, conflict: conflict, out: out}
		return k.run(ctx, in)
	})
}

// keyInserter is one execution of an insert.
type keyInserter struct {
	n        *physical.Insert
	x        *physical.Execution
	conflict *plan.Conflict
	out      *[]*value.Batch

	pending []plan.Row // not yet written
	bytes   int        // the size of pending
	origins []origin   // the COPY input lines of pending

	// set and where are the compiled clauses of ON CONFLICT DO UPDATE; set is indexed by column
	// position. done has the keys that such a statement has written.
	set   map[int]*exec.Compiled
	where *exec.Compiled
	done  map[string]bool
}

// origin maps the pending rows from index begin onward to their input lines.
type origin struct {
	begin int
	physical.Places
}

// run converts the input rows to dumps and writes them in batches.
func (k *keyInserter) run(ctx context.Context, in exec.Operator) error {
	m := k.n.Maker
	if err := k.compileConflictUpdate(); err != nil {
		return err
	}
	var rows value.Batch
	var vals []value.Value
	err := exec.Drain(ctx, in, func(b *value.Batch) error {
		if err := m.Fill(k.x, b, &rows); err != nil {
			return err
		}
		if k.x.Input != nil {
			k.origins = append(k.origins, origin{len(k.pending), k.x.Input.Places()})
		}
		for i := range rows.N {
			vals = rows.Row(vals[:0], i)
			key, bad := keyrow.Key(m.Coll, vals[keyrow.KeyAt].Str())
			dump, err := keyrow.Dump(vals)
			if err = cmp.Or(bad, err); err != nil {
				return k.x.AtInputRow(i, err)
			}
			k.pending = append(k.pending, plan.Row{VShard: key.VShard, Key: key.Key, Tuple: dump})
			k.bytes += len(key.Key) + len(dump)
		}
		if len(k.pending) >= physical.MaxWriteRows || k.bytes >= physical.MaxWriteBytes {
			return k.flush(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return k.flush(ctx)
}

func (k *keyInserter) compileConflictUpdate() error {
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

// flush locks the pending keys, resolves conflicts with existing keys, and writes the results.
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
	err := lockAndFetchKeys(ctx, x, m.Coll, keys, k.set != nil, func(key string, dump []byte) error {
		there[key], held = dump, held+len(dump)
		return x.Memory.Use(len(dump), "INSERT")
	})
	var written []plan.Row
	for i := 0; err == nil && i < len(k.pending); i++ {
		r := k.pending[i]
		if r.Tuple, err = k.resolveConflict(i, there[string(r.Key)]); err == nil && r.Tuple != nil {
			there[string(r.Key)], written = r.Tuple, append(written, r)
			err = k.recordWrittenRow(r)
		}
	}
	if err != nil {
		return err
	}
	written = slices.DeleteFunc(written, func(r plan.Row) bool { return &r.Tuple[0] != &there[string(r.Key)][0] }) // Keep only the last write of each key.
	k.pending, k.bytes, k.origins = nil, 0, nil
	return cmp.Or(writeLockedKeys(ctx, x, m.Coll, written), x.Memory.Use(-held, "INSERT"))
}

var errUpdatedTwice = dberr.New(dberr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
	WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")

// resolveConflict returns the dump to store for pending row i, or nil if the row is skipped. old is the
// current dump of the key, or nil if the key does not exist.
func (k *keyInserter) resolveConflict(i int, old []byte) ([]byte, error) {
	r := k.pending[i]
	switch {
	case old == nil || k.n.Overwrite:
		return r.Tuple, nil
	case k.done[string(r.Key)]:
		return nil, errUpdatedTwice
	case k.set != nil:
		return k.applyConflictUpdate(string(r.Key), old, r.Tuple)
	case k.conflict != nil:
		return nil, nil
	}
	e := k.n.Maker.DuplicateError(k.x, []value.Value{value.NewText(keyrow.Text(string(r.Key)))})
	for _, g := range slices.Backward(k.origins) {
		if g.begin <= i {
			return nil, e.WithContext("%s", g.Line(i-g.begin))
		}
	}
	return nil, e
}

// applyConflictUpdate returns the dump that ON CONFLICT DO UPDATE stores, or nil if its WHERE clause is not
// true.
func (k *keyInserter) applyConflictUpdate(key string, old, excluded []byte) ([]byte, error) {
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

// recordWrittenRow counts a written row. It remembers the key to detect a second update, and the row for
// RETURNING.
func (k *keyInserter) recordWrittenRow(r plan.Row) error {
	x, m, key := k.x, k.n.Maker, string(r.Key)
	x.AddAffected(1)
	k.n.NoteWritten(x, key)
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

// returnKey appends the row of a written key to out for RETURNING, followed by the columns in more.
func returnKey(x *physical.Execution, out *[]*value.Batch, m *physical.RowMaker, r plan.Row, more []value.Value, types []value.Type) error {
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

// CheckUpdate refuses to change the key. An update of the expiry time alone is partial.
func (Engine) CheckUpdate(b engine.Binder, c *catalog.Collection, set []engine.Assignment) (partial bool, err error) {
	for _, a := range set {
		if c.IsKey(a.Column) {
			return false, b.Errorf(a.Offset, dberr.FeatureNotSupported, "UPDATE cannot rename a key of keyspace \"%s\"", c.Name)
		}
	}
	return len(set) == 1 && set[0].Column == catalog.ExpiresColumn, nil
}

// PlanUpdate stores new dumps under the same keys, so no row moves.
func (Engine) PlanUpdate(n *physical.Rewrite, shape *physical.Shape, partial bool) physical.Node {
	shape.Moves = false
	return &update{Rewrite: n, onlyExpiry: partial}
}

type update struct {
	*physical.Rewrite
	// onlyExpiry says that the statement sets only the expiry time. The keys then keep their dumps,
	// and the other columns of the input are ignored.
	onlyExpiry bool
}

func (n *update) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, n.Input, func(ctx context.Context, in exec.Operator, out *[]*value.Batch) error {
		return n.run(ctx, x, in, out)
	})
}

// changedKey is a key that an update will write.
type changedKey struct {
	plan.Row
	expires value.Value
	extra   []value.Value
}

// run reads the whole input before it writes, so that the input does not see the new values.
func (n *update) run(ctx context.Context, x *physical.Execution, in exec.Operator, out *[]*value.Batch) error {
	kr := x.NewKeyReader(n.Maker.Coll, 1, encodeKey)
	var all []changedKey
	var made value.Batch
	err := exec.Drain(ctx, in, func(b *value.Batch) error {
		err := n.Maker.Fill(x, &value.Batch{Cols: b.Cols[1:], N: b.N}, &made)
		var kept []*value.Batch // owns the memory that changedKey.extra refers to
		if err == nil && len(n.Extra) > 0 {
			err = physical.KeepRows(x, &kept)(&value.Batch{Cols: b.Cols[len(b.Cols)-len(n.Extra):], N: b.N})
		}
		for i := 0; err == nil && i < b.N; i++ {
			key, ok := kr.Take(b, i)
			if !ok {
				continue
			}
			row := made.Row(nil, i)
			k := changedKey{Row: plan.Row{VShard: key.VShard, Key: key.Key}, expires: row[keyrow.ExpiresAt]}
			if kept != nil {
				k.extra = kept[0].Row(nil, i)
			}
			if !n.onlyExpiry {
				k.Tuple, err = keyrow.Dump(row)
			}
			all, err = append(all, k), cmp.Or(err, x.Memory.Use(len(k.Key)+len(k.Tuple)+128, "UPDATE"))
		}
		return err
	})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(all, physical.MaxWriteRows) {
		if err := n.storeKeys(ctx, x, some, out); err != nil {
			return err
		}
	}
	return nil
}

func (n *update) storeKeys(ctx context.Context, x *physical.Execution, keys []changedKey, out *[]*value.Batch) error {
	held := 0
	if n.onlyExpiry {
		at, named := map[string]*changedKey{}, make([]plan.Key, len(keys))
		for i := range keys {
			at[string(keys[i].Key)], named[i] = &keys[i], plan.Key{VShard: keys[i].VShard, Key: keys[i].Key}
		}
		err := lockAndFetchKeys(ctx, x, n.Maker.Coll, named, true, func(key string, dump []byte) (err error) {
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
		if keys[i].Tuple = nil; k.Tuple == nil { // The key has expired since it was locked.
			continue
		}
		if rows = append(rows, k.Row); n.Returning {
			if err := returnKey(x, out, n.Maker, k.Row, k.extra, n.Out); err != nil {
				return err
			}
		}
	}
	x.AddAffected(int64(len(rows)))
	return cmp.Or(writeLockedKeys(ctx, x, n.Maker.Coll, rows), x.Memory.Use(-held, "UPDATE"))
}

// PlanDeleteKeys stores an empty dump for each key that the input has locked.
func (Engine) PlanDeleteKeys(n *physical.DeleteKeys) physical.Node { return &remove{n} }

type remove struct{ *physical.DeleteKeys }

func (n *remove) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, n.Input, func(ctx context.Context, in exec.Operator, out *[]*value.Batch) error {
		keys, err := n.ReadKeys(ctx, x, in, encodeKey, out)
		if err != nil {
			return err
		}
		rows := make([]plan.Row, len(keys))
		for i, k := range keys {
			rows[i] = plan.Row{VShard: k.VShard, Key: k.Key}
		}
		x.AddAffected(int64(len(rows)))
		return writeLockedKeys(ctx, x, n.Coll, rows)
	})
}
