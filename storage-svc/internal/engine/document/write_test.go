package document

import (
	"math/rand/v2"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// memory is a Tx that stores its data in a map and grants every lock immediately.
type memory struct {
	vals     map[string][]byte
	wrote    map[string]bool
	ts       uint64 // the timestamp of all stored values
	snapshot uint64
	horizon  uint64
}

func newMemory() *memory { return &memory{vals: map[string][]byte{}, wrote: map[string]bool{}} }

func (m *memory) Lock([]byte, plan.LockMode) error                      { return nil }
func (m *memory) Unlock([]byte, bool)                                   {}
func (m *memory) Wrote(prefix []byte) bool                              { return m.wrote[string(prefix)] }
func (m *memory) Committed([]byte) (v mvcc.Version, ok bool, err error) { return v, false, nil }
func (m *memory) Settled([]byte) (v mvcc.Version, ok bool, err error)   { return v, false, nil }
func (m *memory) GrowIndex(string, int64) error                         { return nil }
func (m *memory) KeyShares() int                                        { return 0 }
func (m *memory) Snapshot() uint64                                      { return m.snapshot }
func (m *memory) Horizon() uint64                                       { return m.horizon }

func (m *memory) Get(prefix []byte) (mvcc.Version, error) {
	return mvcc.Version{TS: m.ts, Value: m.vals[string(prefix)]}, nil
}

func (m *memory) TriggerDepth() uint8 { return 0 }

func (m *memory) Own(prefix []byte) (mvcc.Version, bool, error) {
	return mvcc.Version{Value: m.vals[string(prefix)], Own: true}, m.wrote[string(prefix)], nil
}

func (m *memory) Put(prefix, val []byte) {
	m.vals[string(prefix)], m.wrote[string(prefix)] = val, true
}

// run evaluates op as one statement.
func (m *memory) run(t *Table, op plan.Op, now int64) (*engine.Result, error) {
	clear(m.wrote)
	w, err := t.Writer(op, 1, &expr.Ctx{}, now)
	if err != nil {
		return nil, err
	}
	for i := range w.Targets() {
		if err := w.Do(m, i); err != nil {
			return w.Result(), err
		}
	}
	return w.Result(), nil
}

var (
	int8Type = value.Of(value.Int8)
	textType = value.Of(value.Text)
)

func call(op string, l, r expr.Expr) expr.Expr {
	f, err := expr.ResolveOperator(op, l.Type(), r.Type())
	if err != nil {
		panic(err)
	}
	return &expr.Call{Func: f.Func.ID, Typ: f.Ret, Args: []expr.Expr{l, r}}
}

func column(i int, t value.Type) expr.Expr { return &expr.Column{Index: i, Typ: t} }

func constant(n int64) expr.Expr {
	return &expr.Const{Value: value.NewInt(value.Int8, n), Typ: int8Type}
}

func stored(e expr.Expr) *catalog.Expr { return &catalog.Expr{Bound: expr.Append(nil, e)} }

// items returns a table with the columns id, v, s and d, where d was added later with the default
// 7. It has an index of every kind. In stored expressions, a column's index is its ID.
func items() *catalog.Collection {
	v, d := column(2, int8Type), column(4, int8Type)
	return &catalog.Collection{
		ID: 100, Version: 1, Schema: "public", Name: "items", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "id", Type: int8Type, NotNull: true, State: catalog.Public},
			{ID: 2, Name: "v", Type: int8Type, State: catalog.Public},
			{ID: 3, Name: "s", Type: textType, State: catalog.Public},
			{ID: 4, Name: "d", Type: int8Type, State: catalog.Public,
				Missing: value.AppendTuple(nil, []uint32{1}, []value.Value{value.NewInt(value.Int8, 7)})},
		},
		NextColumn: 5, PrimaryKey: []uint32{1}, PrimaryKeyName: "items_pkey",
		Indexes: []catalog.Index{
			{ID: 101, Name: "plain", State: catalog.Public, Parts: []catalog.IndexPart{{Column: 2, Type: int8Type}}},
			{ID: 102, Name: "two, descending", State: catalog.Public,
				Parts: []catalog.IndexPart{{Column: 2, Type: int8Type, Desc: true, NullsFirst: true}, {Column: 3, Type: textType}}},
			{ID: 103, Name: "partial", State: catalog.Public, Where: stored(call(">", v, constant(2))),
				Parts: []catalog.IndexPart{{Column: 3, Type: textType}}},
			{ID: 104, Name: "expression", State: catalog.Public,
				Parts: []catalog.IndexPart{{Expr: stored(call("+", v, d)), Type: int8Type}}},
			{ID: 105, Name: "with a default", State: catalog.WriteOnly, Parts: []catalog.IndexPart{{Column: 4, Type: int8Type}}},
		},
	}
}

func newItems(t testing.TB, change ...func(*catalog.Collection)) *Table {
	t.Helper()
	c := items()
	for _, f := range change {
		f(c)
	}
	table, err := NewTable(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func itemKey(id int64) []byte {
	return value.AppendKey(nil, value.NewInt(value.Int8, id), false, false)
}

// item returns a row, with nil meaning NULL. If d is "absent", the row predates that column.
func item(id int64, v, s, d any) plan.Row {
	ids, vals := []uint32{1}, []value.Value{value.NewInt(value.Int8, id)}
	var nulls []uint32
	add := func(id uint32, x any) {
		switch x := x.(type) {
		case int:
			ids, vals = append(ids, id), append(vals, value.NewInt(value.Int8, int64(x)))
		case string:
			ids, vals = append(ids, id), append(vals, value.NewText(x))
		case nil:
			ids, vals, nulls = append(ids, id), append(vals, value.Value{}), append(nulls, id)
		}
	}
	add(2, v)
	add(3, s)
	if d != "absent" {
		add(4, d)
	}
	return plan.Row{VShard: uint16(id), Key: itemKey(id), Tuple: value.AppendTupleNulls(nil, ids, vals, nulls...)}
}

func itemSource(filter expr.Expr) plan.Source {
	return plan.Source{Table: plan.Table{ID: 100, Version: 1}, Columns: []uint32{1, 2, 3, 4},
		Types: []value.Type{int8Type, int8Type, textType, int8Type}, Filter: filter}
}

// consistent checks that the stored index entries are exactly those of the rows.
func (m *memory) consistent(t *testing.T, table *Table, after string) {
	t.Helper()
	want := map[string]bool{}
	for prefix, val := range m.vals {
		v := mvcc.Version{Value: val}
		if mvcc.IndexOf([]byte(prefix)) != 0 || !v.Exists() {
			continue
		}
		vals, err := table.decode(nil, v.Payload())
		if err != nil {
			t.Fatal(err)
		}
		var row index.Row
		row.Set(vals, v.VShard(), mvcc.UserKey([]byte(prefix)))
		for _, x := range table.indexes {
			key, _, err := x.Entry(mvcc.AppendHeader(nil, 1, 100, x.Desc.ID), &expr.Ctx{}, &row)
			if err != nil {
				t.Fatal(err)
			}
			if key != nil {
				want[string(key)] = true
			}
		}
	}
	for prefix, val := range m.vals {
		if mvcc.IndexOf([]byte(prefix)) == 0 || !(mvcc.Version{Value: val}).Exists() {
			continue
		}
		if !want[prefix] {
			t.Fatalf("after %s: the entry %x has no row", after, prefix)
		}
		delete(want, prefix)
	}
	for prefix := range want {
		t.Fatalf("after %s: the entry %x is missing", after, prefix)
	}
}

// After any write, the entries of every kind of index match the rows.
func TestEntriesFollowRows(t *testing.T) {
	table := newItems(t)
	m := newMemory()
	rng := rand.New(rand.NewPCG(1, 2))
	number := func() any {
		if rng.IntN(4) == 0 {
			return nil
		}
		return rng.IntN(5)
	}
	text := func() any {
		if rng.IntN(4) == 0 {
			return nil
		}
		return string(rune('a' + rng.IntN(3)))
	}
	null := &expr.Const{Typ: int8Type}
	for range 3000 {
		id := int64(rng.IntN(12))
		r := item(id, number(), text(), number())
		if rng.IntN(3) == 0 {
			r = item(id, number(), text(), "absent")
		}
		key := plan.Key{VShard: uint16(id), Key: itemKey(id)}
		write := plan.Write{Rows: []plan.Row{r}}
		var op plan.Op
		name := ""
		switch rng.IntN(7) {
		case 0:
			name, op = "an insert", &plan.PointInsert{Write: write}
		case 1:
			write.Overwrite = true
			name, op = "an upsert", &plan.PointUpsert{Write: write}
		case 2:
			write.Conflict = &plan.Conflict{Columns: []uint32{1, 2, 3, 4},
				Set:   []plan.Assign{{Column: 2, Value: column(5, int8Type)}, {Column: 4, Value: column(1, int8Type)}},
				Where: call("<", column(0, int8Type), constant(9))}
			name, op = "a conflict", &plan.PointInsert{Write: write}
		case 3:
			set := []plan.Assign{{Column: 2, Value: column(3, int8Type)}, {Column: 4, Value: column(1, int8Type)}}
			name, op = "a swap", &plan.PointUpdate{Update: plan.Update{Source: itemSource(nil), Set: set}, Keys: []plan.Key{key}}
		case 4:
			set := []plan.Assign{{Column: uint32(2 + 2*rng.IntN(2)), Value: null}}
			name, op = "a null", &plan.PointUpdate{Update: plan.Update{Source: itemSource(nil), Set: set}, Keys: []plan.Key{key}}
		case 5:
			set := []plan.Assign{{Column: 2, Value: call("+", column(1, int8Type), constant(1))}}
			name, op = "an addition", &plan.PointUpdate{Update: plan.Update{Source: itemSource(call("<", column(1, int8Type), constant(4))), Set: set}, Keys: []plan.Key{key}}
		default:
			name, op = "a delete", &plan.PointDelete{Source: itemSource(nil), Keys: []plan.Key{key}}
		}
		if _, err := m.run(table, op, 0); err != nil && dberr.CodeOf(err) != dberr.UniqueViolation {
			t.Fatalf("%s: %v", name, err)
		}
		m.consistent(t, table, name)
	}
}

// A row that was written before a column was added has the column's default until it is written
// again. An explicit NULL stays NULL.
func TestAddedColumns(t *testing.T) {
	table := newItems(t)
	m := newMemory()
	rows := []plan.Row{item(1, 1, "a", "absent"), item(2, 1, "a", nil)}
	if _, err := m.run(table, &plan.BatchInsert{Write: plan.Write{Rows: rows}}, 0); err != nil {
		t.Fatal(err)
	}
	set := []plan.Assign{{Column: 3, Value: &expr.Const{Value: value.NewText("b"), Typ: textType}}}
	keys := []plan.Key{{VShard: 1, Key: itemKey(1)}, {VShard: 2, Key: itemKey(2)}}
	for range 2 {
		w, err := m.run(table, &plan.PointUpdate{Keys: keys, Update: plan.Update{Source: itemSource(nil), Set: set,
			Returning: &plan.Returning{Columns: []uint32{4}, Project: []expr.Expr{column(0, int8Type)}}}}, 0)
		if err != nil {
			t.Fatal(err)
		}
		b := w.Rows
		if b.N != 2 || b.Cols[0].At(0).IsNull() || b.Cols[0].At(0).Int() != 7 || !b.Cols[0].At(1).IsNull() {
			t.Fatalf("the added column is %v and %v, want 7 and NULL", b.Cols[0].At(0), b.Cols[0].At(1))
		}
		m.consistent(t, table, "an update")
	}
}

// A row for which an index expression fails predates the index. It can be repaired or deleted, but
// not rewritten unchanged.
func TestRowsThatAnIndexCannotHave(t *testing.T) {
	m := newMemory()
	plain := newItems(t, func(c *catalog.Collection) { c.Indexes = nil })
	if _, err := m.run(plain, &plan.BatchInsert{Write: plan.Write{Rows: []plan.Row{item(1, 0, "a", 1), item(2, 0, "a", 1)}}}, 0); err != nil {
		t.Fatal(err)
	}
	table := newItems(t, func(c *catalog.Collection) {
		c.Indexes = []catalog.Index{{ID: 101, Name: "quotient", State: catalog.WriteOnly,
			Parts: []catalog.IndexPart{{Expr: stored(call("/", constant(10), column(2, int8Type))), Type: int8Type}}}}
	})
	update := func(id, v int64) error {
		set := []plan.Assign{{Column: 2, Value: constant(v)}}
		_, err := m.run(table, &plan.PointUpdate{Keys: []plan.Key{{VShard: uint16(id), Key: itemKey(id)}},
			Update: plan.Update{Source: itemSource(nil), Set: set}}, 0)
		return err
	}
	if err := update(1, 0); dberr.CodeOf(err) != dberr.DivisionByZero {
		t.Fatalf("written again as it was: %v", err)
	}
	if err := update(1, 5); err != nil {
		t.Fatalf("repaired: %v", err)
	}
	if _, err := m.run(table, &plan.PointDelete{Source: itemSource(nil), Keys: []plan.Key{{VShard: 2, Key: itemKey(2)}}}, 0); err != nil {
		t.Fatalf("deleted: %v", err)
	}
	m.consistent(t, table, "both")
}

// A transaction cannot overwrite a row that is newer than its snapshot.
func TestWritesOverYoungerRows(t *testing.T) {
	table := newItems(t)
	m := newMemory()
	if _, err := m.run(table, &plan.PointInsert{Write: plan.Write{Rows: []plan.Row{item(1, 1, "a", 1)}}}, 0); err != nil {
		t.Fatal(err)
	}
	key := []plan.Key{{VShard: 1, Key: itemKey(1)}}
	write := plan.Write{Rows: []plan.Row{item(1, 2, "b", 2)}}
	upsert, conflict := write, write
	upsert.Overwrite = true
	conflict.Conflict = &plan.Conflict{}
	for _, c := range []struct {
		name string
		op   plan.Op
		code dberr.Code
	}{
		{"update", &plan.PointUpdate{Keys: key, Update: plan.Update{Source: itemSource(nil)}}, dberr.SerializationFailure},
		{"delete", &plan.PointDelete{Keys: key, Source: itemSource(nil)}, dberr.SerializationFailure},
		{"upsert", &plan.PointUpsert{Write: upsert}, dberr.SerializationFailure},
		{"conflict", &plan.PointInsert{Write: conflict}, dberr.SerializationFailure},
		{"insert", &plan.PointInsert{Write: write}, dberr.UniqueViolation},
	} {
		m.ts, m.snapshot = 20, 10
		if _, err := m.run(table, c.op, 0); dberr.CodeOf(err) != c.code {
			t.Errorf("%s: %v, want %v", c.name, err, c.code)
		}
	}
}

// ON CONFLICT must not update the same row twice within one statement.
func TestConflictWithinOneStatement(t *testing.T) {
	table := newItems(t)
	m := newMemory()
	op := &plan.BatchInsert{Write: plan.Write{Rows: []plan.Row{item(1, 1, "a", 1), item(1, 2, "a", 1)}}}
	op.Conflict = &plan.Conflict{Columns: []uint32{1, 2}, Set: []plan.Assign{{Column: 2, Value: column(3, int8Type)}}}
	if _, err := m.run(table, op, 0); dberr.CodeOf(err) != dberr.CardinalityViolation {
		t.Errorf("got %v", err)
	}
	op.Conflict = &plan.Conflict{}
	m = newMemory()
	w, err := m.run(table, op, 0)
	if err != nil || w.Affected != 1 {
		t.Errorf("DO NOTHING: %d rows, %v", w.Affected, err)
	}
	m.consistent(t, table, "DO NOTHING")
}
