package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// A rel is a bound query or a part of one. Its expressions name columns by IDs
// that are unique in the statement: expr.Column.Index is a column ID until
// lowering replaces it by a position. So conditions move between rels unchanged,
// and a column that no input of an expression has is one of an outer query.
type rel interface {
	// cols are the columns that the rel yields, in order.
	cols() []relCol
}

// relCol is a column of a rel.
type relCol struct {
	id   int
	name string
	typ  value.Type
	// table and attr say which column of a table it is; 0 if none.
	table catalog.ID
	attr  uint32
}

type (
	// oneRel is a row without columns.
	oneRel struct{}

	// scanRel reads a collection. A column's attr is its column ID there.
	scanRel struct {
		coll   *catalog.Collection
		out    []relCol
		conds  []expr.Expr
		lock   plan.LockMode
		wait   plan.LockWait
		use    *use  // nil for the table that is written
		rowKey int   // ID of the hidden key's column, -1 if not read
		want   *goal // nil: all rows in any order
		// policy hides rows from conds, and from all above. Once it is among conds, as the first
		// policyConds of them, nothing may be taken from these: see whole.
		policy      []expr.Expr
		policyConds int
		// planned, here and below: it has come out of a block, and is lowered as it is.
		planned bool
	}

	// virtualRel reads a virtual table.
	virtualRel struct {
		table physical.VirtualTable
		name  string
		out   []relCol
		conds []expr.Expr
	}

	// valuesRel is VALUES.
	valuesRel struct {
		rows [][]expr.Expr
		out  []relCol
	}

	// setFuncRel adds the columns of set-returning calls to its input, which is
	// oneRel for a function in FROM.
	setFuncRel struct {
		in         rel
		calls      []*expr.Call
		ordinality bool
		added      []relCol
	}

	// projectRel computes columns.
	projectRel struct {
		in    rel
		exprs []expr.Expr
		out   []relCol
	}

	// filterRel keeps rows for which all conditions are true.
	filterRel struct {
		in      rel
		conds   []expr.Expr
		planned bool
	}

	// joinRel joins. A lateral right side refers to columns of the left one.
	joinRel struct {
		joining
		l, r    rel
		on      []expr.Expr
		lateral bool
		planned bool
		// lookup reads r by keys, as physical.LookupJoin says; nil: all of r is read.
		lookup *lookup
		byHash bool
		most   float64
	}

	// groupRel groups: out is the grouping values, then the aggregates.
	groupRel struct {
		in    rel
		by    []expr.Expr
		calls []expr.AggCall
		out   []relCol
		sets  []exec.GroupingSet // with them the last of by stands for the number of the set
		keyed bool               // its user takes no row for the group without rows
		limit *limitRel          // in comes group by group, and only so many of them have to be whole
	}

	// windowRel adds the results of window functions to rows that come in order of by
	// and then order.
	windowRel struct {
		in    rel
		by    []expr.Expr
		order []expr.SortKey
		calls []expr.WindowCall
		added []relCol
	}

	sortRel struct {
		in   rel
		keys []expr.SortKey
		few  float64 // about so many rows will be asked for; 0: all, or what a limit says
	}

	// topRel keeps, of the rows with the same values of by, the first count in the order of keys.
	// A loose one may keep more.
	topRel struct {
		in    rel
		by    []expr.Expr
		keys  []expr.SortKey
		count expr.Expr
		loose bool
	}

	// lockRel locks the rows of scan that in yields, which is made of it, and
	// yields them as they are then: without those that are in's no more.
	lockRel struct {
		in   rel
		scan *scanRel
		mode plan.LockMode
		wait plan.LockWait
		// one tells that there is a limit above: no row is locked before it is
		// asked for.
		one bool
		// on is set where scan is the right side of a left join by it: a row whose partner is
		// one no more stays, without.
		on expr.Expr
	}

	// limitRel has nil for what is not limited.
	limitRel struct {
		in            rel
		count, offset expr.Expr
		head          bool // the rows before the offset stay, for a limit further up
	}

	// distinctRel keeps the first row for each value of on; nil is all columns.
	distinctRel struct {
		in rel
		on []expr.Expr
	}

	// setRel is UNION, INTERSECT or EXCEPT; both sides have the types of out, by
	// position.
	setRel struct {
		kind setKind
		all  bool
		l, r rel
		out  []relCol
	}

	// recursiveRel is WITH RECURSIVE: first, then step over and over.
	recursiveRel struct {
		name        string
		all, used   bool
		first, step rel
		out         []relCol
		slot        int // of the rows that step reads
	}

	// workRel reads the rows of the step before.
	workRel struct {
		rec *recursiveRel
		out []relCol
	}

	// cteRel reads a query that is read once and used several times.
	cteRel struct {
		cte *cte
		out []relCol
	}
)

// joining is how a join treats its right side.
type joining struct {
	kind exec.JoinKind
	// scalar: a left join that stands for a subquery; single: a second partner is an error.
	scalar, single bool
	notIn          bool // an antijoin for which NULL may equal anything
}

// filters reports whether the join keeps left rows that have a partner, once.
func (j joining) filters() bool { return j.kind == exec.SemiJoin || j.kind == exec.FirstJoin }

// swaps reports whether the join's sides may change places.
func (j joining) swaps() bool {
	return j.kind == exec.InnerJoin || j.kind == exec.LeftJoin && !j.scalar
}

type setKind uint8

const (
	unionSet setKind = iota
	intersectSet
	exceptSet
)

func (oneRel) cols() []relCol        { return nil }
func (r *scanRel) cols() []relCol    { return r.out }
func (r *virtualRel) cols() []relCol { return r.out }
func (r *valuesRel) cols() []relCol  { return r.out }
func (r *setFuncRel) cols() []relCol {
	return append(append([]relCol(nil), r.in.cols()...), r.added...)
}
func (r *projectRel) cols() []relCol { return r.out }
func (r *filterRel) cols() []relCol  { return r.in.cols() }
func (r *joinRel) cols() []relCol    { return appendCols(nil, r) }
func (r *groupRel) cols() []relCol   { return r.out }
func (r *windowRel) cols() []relCol {
	return append(append([]relCol(nil), r.in.cols()...), r.added...)
}
func (r *sortRel) cols() []relCol     { return r.in.cols() }
func (r *topRel) cols() []relCol      { return r.in.cols() }
func (r *lockRel) cols() []relCol     { return r.in.cols() }
func (r *limitRel) cols() []relCol    { return r.in.cols() }
func (r *distinctRel) cols() []relCol { return r.in.cols() }
func (r *setRel) cols() []relCol      { return r.out }
func (r *cteRel) cols() []relCol      { return r.out }

func (r *recursiveRel) cols() []relCol { return r.out }
func (r *workRel) cols() []relCol      { return r.out }

// appendCols appends the columns of r, each once however many joins lie above it.
func appendCols(dst []relCol, r rel) []relCol {
	j, ok := r.(*joinRel)
	if !ok {
		return append(dst, r.cols()...)
	}
	if dst = appendCols(dst, j.l); j.kind == exec.SemiJoin || j.kind == exec.AntiJoin {
		return dst
	}
	return appendCols(dst, j.r)
}

// column returns the expression of a column.
func (c *relCol) column() *expr.Column {
	return &expr.Column{Index: c.id, Typ: c.typ, Name: c.name}
}

// colset is a set of column IDs.
type colset []uint64

func (s *colset) add(id int) {
	for len(*s) <= id>>6 {
		*s = append(*s, 0)
	}
	(*s)[id>>6] |= 1 << (id & 63)
}

func (s colset) has(id int) bool {
	return id>>6 < len(s) && s[id>>6]&(1<<(id&63)) != 0
}

func (s *colset) addCols(cs []relCol) {
	for i := range cs {
		s.add(cs[i].id)
	}
}

func (s colset) clone() colset { return append(colset(nil), s...) }

// with returns the columns of both sets.
func (s colset) with(o colset) colset {
	if len(s) < len(o) {
		s, o = o, s
	}
	s = s.clone()
	for i := range o {
		s[i] |= o[i]
	}
	return s
}

func colsOf(r rel) colset {
	var s colset
	s.addCols(r.cols())
	return s
}

// conjuncts splits e at its ANDs and appends the parts to dst.
func conjuncts(dst []expr.Expr, e expr.Expr) []expr.Expr {
	if e == nil {
		return dst
	}
	if a, ok := e.(*expr.And); ok {
		for _, x := range a.Args {
			dst = conjuncts(dst, x)
		}
		return dst
	}
	return append(dst, e)
}

// conjunction joins conditions; nil for none.
func conjunction(es []expr.Expr) expr.Expr {
	switch len(es) {
	case 0:
		return nil
	case 1:
		return es[0]
	}
	return &expr.And{Args: es}
}
