package document

import (
	"sync"
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// layout maps stored rows to the columns that an operation's expressions see.
type layout struct {
	table   *Table
	ids     []uint32 // column IDs, excluding RowID
	types   []value.Type
	missing []value.Value
	hidden  bool // the first column is the hidden key
	all     []value.Type
}

// newLayout prepares a layout for the given column IDs, which must be ascending, and their types.
func (t *Table) newLayout(ids []uint32, types []value.Type) (*layout, error) {
	if len(types) != len(ids) {
		return nil, dberr.New(dberr.Internal, "%d columns have %d types", len(ids), len(types))
	}
	l := &layout{table: t, ids: ids, types: types, all: types}
	if len(ids) > 0 && ids[0] == catalog.RowID {
		l.hidden, l.ids, l.types = true, ids[1:], types[1:]
	}
	l.missing = make([]value.Value, 0, len(l.ids))
	for i, id := range l.ids {
		if i > 0 && id <= l.ids[i-1] {
			return nil, dberr.New(dberr.Internal, "column %d comes after column %d", id, l.ids[i-1])
		}
		p := t.columnPosition(id)
		if p < 0 {
			return nil, dberr.New(dberr.SchemaChanged, "collection %q no longer has column %d", t.desc.Name, id)
		}
		if l.types[i].Kind != t.types[p].Kind {
			return nil, dberr.New(dberr.SchemaChanged, "the type of column %q has changed", t.desc.Columns[p].Name)
		}
		l.missing = append(l.missing, t.missing[p])
	}
	return l, nil
}

// layoutOf is like newLayout, but uses the types that the columns have in the table.
func (t *Table) layoutOf(ids []uint32) (*layout, error) {
	types := make([]value.Type, len(ids))
	for i, id := range ids {
		if id == catalog.RowID {
			types[i] = value.Of(value.Int8)
		} else if p := t.columnPosition(id); p >= 0 {
			types[i] = t.types[p]
		}
	}
	return t.newLayout(ids, types)
}

// decodeRow appends the values of one row to dst[:0]. The values share memory with the arguments.
func (l *layout) decodeRow(dst []value.Value, prefix []byte, v mvcc.Version) ([]value.Value, error) {
	dst = dst[:0]
	if l.hidden {
		id, _, err := value.DecodeKey(value.Of(value.Int8), mvcc.UserKey(prefix), false, false)
		if err != nil {
			return dst, err
		}
		dst = append(dst, id)
	}
	n := len(dst)
	dst = append(dst, l.missing...)
	return dst, l.table.errUnreadableRow(value.DecodeTuple(v.Payload(), l.ids, l.types, dst[n:]))
}

// compiled caches compiled expressions by identity. Plans are cached and immutable, so a frequently
// run statement passes the same expressions each time.
var compiled struct {
	m sync.Map // expr.Expr -> exec.Compiled
	n atomic.Int64
}

// maxCompiled limits the cache, which is cleared when it is full. Expressions with more than
// maxNodes nodes, such as long lists, are not cached, because keeping them costs as much as
// compiling them.
const (
	maxCompiled = 8192
	maxNodes    = 64
)

func compile(e expr.Expr) (exec.Compiled, error) {
	if c, ok := compiled.m.Load(e); ok {
		return c.(exec.Compiled), nil
	}
	c, err := exec.Compile(e)
	if err != nil {
		return c, err
	}
	if isLargeExpr(e) {
		return c, nil
	}
	if compiled.n.Add(1) > maxCompiled {
		compiled.m.Clear()
		compiled.n.Store(0)
	}
	compiled.m.Store(e, c)
	return c, nil
}

func isLargeExpr(e expr.Expr) bool {
	n := 0
	expr.Walk(e, func(x expr.Expr) bool {
		n++
		if c, ok := x.(*expr.Const); ok && !c.Value.IsNull() && !c.Typ.Kind.IsFixed() {
			n += len(c.Value.Str()) / 64
		}
		return n <= maxNodes
	})
	return n > maxNodes
}

func compileAll(es []expr.Expr) ([]exec.Compiled, error) {
	cs := make([]exec.Compiled, len(es))
	for i, e := range es {
		c, err := compile(e)
		if err != nil {
			return nil, err
		}
		cs[i] = c
	}
	return cs, nil
}

// projector collects the RETURNING rows.
type projector struct {
	batch  *value.Batch
	layout *layout
	exprs  []exec.Compiled
	row    []value.Value
}

// maxReturned limits the bytes that a statement may return from one shard.
const maxReturned = 64 << 20

func newProjector(l *layout, project []expr.Expr) (*projector, error) {
	cs, err := compileAll(project)
	if err != nil {
		return nil, err
	}
	return &projector{batch: value.NewBatch(exec.Types(cs), 0), layout: l, exprs: cs}, nil
}

// add evaluates the projection over the only row of b.
func (r *projector) add(c *expr.Ctx, b *value.Batch) error {
	r.row = r.row[:0]
	for i := range r.exprs {
		v, err := r.exprs[i].Eval(c, b, 0)
		if err != nil {
			return err
		}
		r.row = append(r.row, v)
	}
	r.batch.AppendRow(r.row)
	if r.batch.N%16 == 0 && r.batch.Bytes() > maxReturned {
		return dberr.New(dberr.ProgramLimitExceeded, "the statement returns more than %d MB", maxReturned>>20).
			WithHint("Write fewer rows per statement, or omit RETURNING.")
	}
	return nil
}
