package planner

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// memory is a Remote that stores rows in maps. It executes each operation as the storage service
// would, but without versions, locks or real shards. It logs requests for tests that check what was
// sent.
type memory struct {
	snapshot *catalog.Snapshot
	rows     map[catalog.ID]map[string]memRow
	kv       map[catalog.ID]map[string][]byte
	nextRow  int64
	log      []string
}

type memRow struct {
	vshard uint16
	tuple  []byte
}

func newMemory() *memory {
	return &memory{rows: map[catalog.ID]map[string]memRow{}, kv: map[catalog.ID]map[string][]byte{}}
}

func (*memory) ClaimKeys(context.Context, func(catalog.ID) bool) error { return nil }
func (*memory) EnforceKeys(context.Context) error                      { return nil }

func (*memory) NearbyVShard() uint16 { return 0 }

func (m *memory) RowIDs(_ context.Context, dst []int64) error {
	for i := range dst {
		m.nextRow++
		dst[i] = m.nextRow<<10 | m.nextRow%7*100
	}
	return nil
}

func (m *memory) note(r *physical.Request, shards int) {
	m.log = append(m.log, fmt.Sprintf("%T on %d shards", r.Op, shards))
}

func (m *memory) Read(ctx context.Context, r *physical.Request) (exec.Operator, error) {
	each, err := m.ReadEach(ctx, r)
	if err != nil {
		return nil, err
	}
	return &exec.UnionAll{Inputs: each}, nil
}

// rowAt is a row as a scan finds it.
type rowAt struct {
	key    string
	vshard uint16
	tuple  []byte
	order  []byte // index key
}

func (m *memory) ReadEach(ctx context.Context, r *physical.Request) ([]exec.Operator, error) {
	if g, ok := r.Op.(*plan.KVGet); ok {
		m.note(r, 1)
		b := value.NewBatch([]value.Type{value.Of(value.Bytea)}, 1)
		if v, ok := m.kv[g.Table.ID][string(g.Key.Key)]; ok {
			b.AppendRow([]value.Value{value.NewString(value.Bytea, string(v))})
		}
		return []exec.Operator{&exec.Batches{List: []*value.Batch{b}}}, nil
	}
	src, rows, err := m.find(r.Op, r.Params)
	if err != nil {
		return nil, err
	}
	byShard := map[uint32][]rowAt{}
	for _, row := range rows {
		if r.VShards != nil && !slices.Contains(r.VShards, row.vshard) {
			continue
		}
		s := m.snapshot.ShardOf(row.vshard).ID
		byShard[s] = append(byShard[s], row)
	}
	var out []exec.Operator
	shards := 0
	for _, s := range m.snapshot.Shards() {
		if _, point := r.Op.(*plan.PointGet); point && len(byShard[s.ID]) == 0 {
			continue
		}
		if r.VShards != nil && !slices.ContainsFunc(r.VShards, func(v uint16) bool { return v >= s.First && v <= s.Last }) {
			continue
		}
		shards++
		op, err := m.pipeline(src, byShard[s.ID], r.Params)
		if err != nil {
			return nil, err
		}
		out = append(out, op)
	}
	m.note(r, shards)
	if len(out) == 0 {
		out = append(out, exec.Empty{})
	}
	return out, nil
}

// find returns the rows that an operation reads, in the operation's order.
func (m *memory) find(op plan.Op, params []value.Value) (*plan.Source, []rowAt, error) {
	switch op := op.(type) {
	case *plan.PointGet:
		return &op.Source, m.byKeys(op.Source.Table.ID, op.Keys), nil
	case *plan.Scan:
		return &op.Source, m.span(op.Source.Table.ID, plan.Span{}), nil
	case *plan.RangeScan:
		rows := m.span(op.Source.Table.ID, op.Span)
		if op.Reverse {
			slices.Reverse(rows)
		}
		return &op.Source, rows, nil
	case *plan.Expand:
		rows, err := m.access(op.Source.Table.ID, plan.Access{Index: op.Index, Spans: op.Spans}, nil)
		if op.Reverse {
			slices.Reverse(rows)
		}
		return &op.Source, rows, err
	case *plan.IndexLookup:
		rows, err := m.index(op.Source.Table.ID, op.Index, op.Span)
		if op.Reverse {
			slices.Reverse(rows)
		}
		return &op.Source, rows, err
	}
	return nil, nil, fmt.Errorf("no read: %T", op)
}

func (m *memory) byKeys(id catalog.ID, keys []plan.Key) []rowAt {
	var out []rowAt
	for _, k := range keys {
		if r, ok := m.rows[id][string(k.Key)]; ok {
			if r.vshard != k.VShard {
				panic("key under another vshard")
			}
			out = append(out, rowAt{key: string(k.Key), vshard: r.vshard, tuple: r.tuple})
		}
	}
	return out
}

func within(k []byte, s plan.Span) bool {
	return bytes.Compare(k, s.Lower) >= 0 && (len(s.Upper) == 0 || bytes.Compare(k, s.Upper) < 0)
}

func (m *memory) span(id catalog.ID, s plan.Span) []rowAt {
	var out []rowAt
	for k, r := range m.rows[id] {
		if within([]byte(k), s) {
			out = append(out, rowAt{key: k, vshard: r.vshard, tuple: r.tuple})
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i].key < out[j].key })
	return out
}

func (m *memory) index(id, index catalog.ID, s plan.Span) ([]rowAt, error) {
	c := m.snapshot.Collection(id)
	ix := c.Index(index)
	var out []rowAt
	for _, r := range m.span(id, plan.Span{}) {
		b, err := m.decode(c, []rowAt{r}, idsOf(c), nil)
		if err != nil {
			return nil, err
		}
		pos := map[int]int{}
		for i, id := range idsOf(c) {
			pos[int(id)] = i
		}
		eval := func(e *catalog.Expr) (value.Value, error) {
			x, err := decodeStored(e)
			if err != nil {
				return value.Value{}, err
			}
			f, err := expr.Compile(expr.MapColumns(x, func(id int) int { return pos[id] }))
			if err != nil {
				return value.Value{}, err
			}
			return f(&expr.Ctx{}, b, 0)
		}
		if ix.Where != nil {
			v, err := eval(ix.Where)
			if err != nil {
				return nil, err
			}
			if !v.IsTrue() {
				continue
			}
		}
		for _, p := range ix.Parts {
			var v value.Value
			if p.Expr != nil {
				if v, err = eval(p.Expr); err != nil {
					return nil, err
				}
			} else {
				v = b.Cols[pos[int(p.Column)]].At(0)
			}
			r.order = value.AppendKey(r.order, v, p.Desc, p.NullsFirst)
		}
		if within(r.order, s) {
			out = append(out, r)
		}
	}
	sort.SliceStable(out, func(i, j int) bool { return bytes.Compare(out[i].order, out[j].order) < 0 })
	return out, nil
}

func idsOf(c *catalog.Collection) []uint32 {
	var ids []uint32
	for i := range c.Columns {
		ids = append(ids, c.Columns[i].ID)
	}
	return ids
}

// decode reads columns of rows.
func (m *memory) decode(c *catalog.Collection, rows []rowAt, ids []uint32, types []value.Type) (*value.Batch, error) {
	if types == nil {
		for _, id := range ids {
			types = append(types, c.KeyType(id))
		}
	}
	b := value.NewBatch(types, len(rows))
	for _, r := range rows {
		vals := make([]value.Value, len(ids))
		rest, rtypes, at := []uint32{}, []value.Type{}, []int{}
		for i, id := range ids {
			if id == catalog.RowID {
				v, _, err := value.DecodeKey(value.Of(value.Int8), []byte(r.key), false, false)
				if err != nil {
					return nil, err
				}
				vals[i] = v
				continue
			}
			rest, rtypes, at = append(rest, id), append(rtypes, types[i]), append(at, i)
		}
		got := make([]value.Value, len(rest))
		for i, id := range rest {
			if missing := c.Column(id).Missing; missing != nil {
				if err := value.DecodeTuple(missing, []uint32{1}, rtypes[i:i+1], got[i:i+1]); err != nil {
					return nil, err
				}
			}
		}
		if err := value.DecodeTuple(r.tuple, rest, rtypes, got); err != nil {
			return nil, err
		}
		for i, v := range got {
			vals[at[i]] = v
		}
		b.AppendRow(vals)
	}
	return b, nil
}

// pipeline processes the rows of a source as a shard would. Expressions are first encoded and
// decoded, as if they were sent over the wire.
func (m *memory) pipeline(src *plan.Source, rows []rowAt, params []value.Value) (exec.Operator, error) {
	c := m.snapshot.At(src.Table.ID, src.Table.Version)
	if c == nil {
		return nil, dberr.New(dberr.SchemaChanged, "collection changed")
	}
	b, err := m.decode(c, rows, src.Columns, src.Types)
	if err != nil {
		return nil, err
	}
	x := &expr.Ctx{Context: context.Background(), Params: params}
	var op exec.Operator = &exec.Batches{List: []*value.Batch{b}}
	if src.Filter != nil {
		f, err := exec.Compile(roundTrip(src.Filter))
		if err != nil {
			return nil, err
		}
		op = &exec.Filter{Input: op, Cond: f, C: x}
	}
	if a := src.Aggregate; a != nil {
		agg, err := exec.NewAggregation(exec.Partial, roundTripAll(a.GroupBy), a.Calls)
		if err != nil {
			return nil, err
		}
		return &exec.Aggregate{Input: op, Aggregation: agg, C: x}, nil
	}
	if src.OrderBy != nil {
		keys, err := exec.CompileKeys(src.OrderBy)
		if err != nil {
			return nil, err
		}
		op = &exec.Sort{Input: op, Keys: keys, Limit: src.Limit, C: x}
	}
	if src.Limit > 0 {
		op = &exec.Limit{Input: op, Count: src.Limit}
	}
	if src.Project != nil {
		p, err := exec.NewProjection(roundTripAll(src.Project))
		if err != nil {
			return nil, err
		}
		op = &exec.Project{Input: op, Projection: p, C: x}
	}
	return op, nil
}

func roundTrip(e expr.Expr) expr.Expr {
	out, rest, err := expr.Decode(expr.Append(nil, e))
	if err != nil || len(rest) > 0 {
		panic(fmt.Sprint("expression does not survive the wire: ", err))
	}
	return out
}

func roundTripAll(es []expr.Expr) []expr.Expr {
	out := make([]expr.Expr, len(es))
	for i, e := range es {
		out[i] = roundTrip(e)
	}
	return out
}

func (m *memory) Write(_ context.Context, r *physical.Request, sink func(*value.Batch) error) (int64, error) {
	m.note(r, 1)
	switch op := r.Op.(type) {
	case *plan.PointInsert:
		return m.insert(&op.Write, r.Params, sink)
	case *plan.PointUpsert:
		return m.insert(&op.Write, r.Params, sink)
	case *plan.BatchInsert:
		return m.insert(&op.Write, r.Params, sink)
	case *plan.PointUpdate:
		return m.change(&op.Source, &op.Update, m.byKeys(op.Source.Table.ID, op.Keys), op.Returning, r.Params, sink)
	case *plan.PointDelete:
		return m.change(&op.Source, nil, m.byKeys(op.Source.Table.ID, op.Keys), op.Returning, r.Params, sink)
	case *plan.BulkUpdate:
		rows, err := m.access(op.Source.Table.ID, op.Access, r.VShards)
		if err != nil {
			return 0, err
		}
		return m.change(&op.Source, &op.Update, rows, op.Returning, r.Params, sink)
	case *plan.BulkDelete:
		rows, err := m.access(op.Source.Table.ID, op.Access, r.VShards)
		if err != nil {
			return 0, err
		}
		return m.change(&op.Source, nil, rows, op.Returning, r.Params, sink)
	case *plan.Truncate:
		delete(m.rows, op.Table.ID)
		return 0, nil
	case *plan.KVPut:
		if m.kv[op.Table.ID] == nil {
			m.kv[op.Table.ID] = map[string][]byte{}
		}
		if _, ok := m.kv[op.Table.ID][string(op.Key.Key)]; ok && op.NX {
			return 0, nil
		}
		m.kv[op.Table.ID][string(op.Key.Key)] = op.Value
		return 1, nil
	case *plan.KVDelete:
		if _, ok := m.kv[op.Table.ID][string(op.Key.Key)]; !ok {
			return 0, nil
		}
		delete(m.kv[op.Table.ID], string(op.Key.Key))
		return 1, nil
	}
	return 0, fmt.Errorf("no write: %T", r.Op)
}

func (m *memory) access(id catalog.ID, a plan.Access, vshards []uint16) ([]rowAt, error) {
	if len(a.Spans) == 0 {
		a.Spans = []plan.Span{a.Span}
	}
	var rows []rowAt
	for _, s := range a.Spans {
		some := m.span(id, s)
		if a.Index != 0 {
			var err error
			if some, err = m.index(id, a.Index, s); err != nil {
				return nil, err
			}
		}
		rows = append(rows, some...)
	}
	return slices.DeleteFunc(rows, func(r rowAt) bool { return vshards != nil && !slices.Contains(vshards, r.vshard) }), nil
}

func (m *memory) insert(w *plan.Write, params []value.Value, sink func(*value.Batch) error) (int64, error) {
	c := m.snapshot.At(w.Table.ID, w.Table.Version)
	if c == nil {
		return 0, dberr.New(dberr.SchemaChanged, "collection changed")
	}
	t := m.rows[c.ID]
	if t == nil {
		t = map[string]memRow{}
		m.rows[c.ID] = t
	}
	var n int64
	for _, r := range w.Rows {
		old, exists := t[string(r.Key)]
		row := memRow{r.VShard, r.Tuple}
		if exists && !w.Overwrite {
			if w.Conflict == nil {
				return 0, m.duplicate(c, r.Tuple)
			}
			if len(w.Conflict.Set) == 0 {
				continue
			}
			k := w.Conflict
			b, err := m.decode(c, []rowAt{{key: string(r.Key), tuple: old.tuple}}, k.Columns, nil)
			if err != nil {
				return 0, err
			}
			b2, err := m.decode(c, []rowAt{{key: string(r.Key), tuple: r.Tuple}}, k.Columns, nil)
			if err != nil {
				return 0, err
			}
			both := &value.Batch{Cols: append(append([]value.Vec(nil), b.Cols...), b2.Cols...), N: 1}
			if k.Where != nil {
				ok, err := evalOne(k.Where, both, params)
				if err != nil {
					return 0, err
				}
				if !ok.IsTrue() {
					continue
				}
			}
			if row.tuple, err = m.set(c, k.Columns, k.Set, both, b, params); err != nil {
				return 0, err
			}
			if err := m.checkRow(c, k.Columns, k.Checks, row.tuple, params); err != nil {
				return 0, err
			}
		}
		t[string(r.Key)] = row
		n++
		if w.Returning != nil {
			if err := m.returned(c, w.Returning, rowAt{key: string(r.Key), tuple: row.tuple}, sink); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

func evalOne(e expr.Expr, b *value.Batch, params []value.Value) (value.Value, error) {
	f, err := expr.Compile(roundTrip(e))
	if err != nil {
		return value.Value{}, err
	}
	return f(&expr.Ctx{Context: context.Background(), Params: params}, b, 0)
}

// set computes an updated row. old is the existing row with the columns in ids, and see is the row
// that the assignments are evaluated over.
func (m *memory) set(c *catalog.Collection, ids []uint32, set []plan.Assign, see, old *value.Batch, params []value.Value) ([]byte, error) {
	vals := old.Row(nil, 0)
	for _, a := range set {
		v, err := evalOne(a.Value, see, params)
		if err != nil {
			return nil, err
		}
		vals[slices.Index(ids, a.Column)] = v
	}
	return value.AppendTuple(nil, ids, vals), nil
}

func (m *memory) returned(c *catalog.Collection, ret *plan.Returning, r rowAt, sink func(*value.Batch) error) error {
	b, err := m.decode(c, []rowAt{r}, ret.Columns, nil)
	if err != nil {
		return err
	}
	p, err := exec.NewProjection(ret.Project)
	if err != nil {
		return err
	}
	return exec.Drain(context.Background(), &exec.Project{Input: &exec.Batches{List: []*value.Batch{b}}, Projection: p, C: &expr.Ctx{}}, sink)
}

// change updates rows, or deletes them if u is nil.
func (m *memory) change(src *plan.Source, u *plan.Update, rows []rowAt, ret *plan.Returning, params []value.Value, sink func(*value.Batch) error) (int64, error) {
	c := m.snapshot.At(src.Table.ID, src.Table.Version)
	var n int64
	for _, r := range rows {
		b, err := m.decode(c, []rowAt{r}, src.Columns, src.Types)
		if err != nil {
			return 0, err
		}
		if src.Filter != nil {
			ok, err := evalOne(src.Filter, b, params)
			if err != nil {
				return 0, err
			}
			if !ok.IsTrue() {
				continue
			}
		}
		n++
		if u == nil {
			delete(m.rows[c.ID], r.key)
		} else {
			ids := idsOf(c)
			old, err := m.decode(c, []rowAt{r}, ids, nil)
			if err != nil {
				return 0, err
			}
			if r.tuple, err = m.set(c, ids, u.Set, b, old, params); err != nil {
				return 0, err
			}
			if err := m.checkRow(c, src.Columns, u.Checks, r.tuple, params); err != nil {
				return 0, err
			}
			m.rows[c.ID][r.key] = memRow{r.vshard, r.tuple}
		}
		if ret != nil {
			if err := m.returned(c, ret, r, sink); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

func (m *memory) duplicate(c *catalog.Collection, tuple []byte) error {
	b, err := m.decode(c, []rowAt{{tuple: tuple}}, c.PrimaryKey, nil)
	if err != nil {
		return err
	}
	var names, vals []string
	for i, id := range c.PrimaryKey {
		names, vals = append(names, c.Column(id).Name), append(vals, value.TextOf(b.Cols[i].At(0), nil))
	}
	return dberr.New(dberr.UniqueViolation, "duplicate key value violates unique constraint %q", c.PrimaryKeyName).
		WithDetail("Key (%s)=(%s) already exists.", strings.Join(names, ", "), strings.Join(vals, ", "))
}

// checkRow checks the constraints on an updated row. ids lists the columns that the checks are
// evaluated over.
func (m *memory) checkRow(c *catalog.Collection, ids []uint32, checks []plan.RowCheck, tuple []byte, params []value.Value) error {
	b, err := m.decode(c, []rowAt{{tuple: tuple}}, ids, nil)
	if err != nil {
		return err
	}
	all, err := m.decode(c, []rowAt{{tuple: tuple}}, idsOf(c), nil)
	if err != nil {
		return err
	}
	var cells []string
	for _, v := range all.Row(nil, 0) {
		if v.IsNull() {
			cells = append(cells, "null")
		} else {
			cells = append(cells, value.TextOf(v, nil))
		}
	}
	for _, k := range checks {
		if k.Expr == nil {
			if b.Cols[slices.Index(ids, k.NotNull)].IsNull(0) {
				return dberr.New(dberr.NotNullViolation, "null value in column %q of relation %q violates not-null constraint", c.Column(k.NotNull).Name, c.Name).
					WithDetail("Failing row contains (%s).", strings.Join(cells, ", "))
			}
			continue
		}
		v, err := evalOne(k.Expr, b, params)
		if err != nil {
			return err
		}
		if !v.IsNull() && !v.Bool() {
			return dberr.New(dberr.CheckViolation, "new row for relation %q violates check constraint %q", c.Name, k.Name).
				WithDetail("Failing row contains (%s).", strings.Join(cells, ", "))
		}
	}
	return nil
}

func (*memory) Moved(*catalog.Collection, []plan.Key, []plan.Row) {}
