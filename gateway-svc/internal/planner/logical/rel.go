package logical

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
type Rel interface {
	// Columns are the columns that the rel yields, in order.
	Columns() []Column
}

// Column is a column of a rel.
type Column struct {
	ID   int
	Name string
	Type value.Type
	// Table and attr say which column of a table it is; 0 if none.
	Table catalog.ID
	Attr  uint32
}

type (
	// OneRow is a row without columns.
	OneRow struct{}

	// Scan reads a collection. A column's attr is its column ID there.
	Scan struct {
		Collection *catalog.Collection
		Out        []Column
		Conds      []expr.Expr
		Lock       plan.LockMode
		Wait       plan.LockWait
		Use        *RelationUse // nil for the table that is written
		RowKey     int          // ID of the hidden key's column, -1 if not read
		Goal       *Goal        // nil: all rows in any order
		// Policy hides rows from conds, and from all above. Once it is among conds, as the first
		// policyConds of them, nothing may be taken from these: see whole.
		Policy      []expr.Expr
		PolicyConds int
		// Planned, here and below: it has come out of a block, and is lowered as it is.
		Planned bool
	}

	// VirtualScan reads a virtual table.
	VirtualScan struct {
		Table physical.VirtualTable
		Name  string
		Out   []Column
		Conds []expr.Expr
	}

	// Values is VALUES.
	Values struct {
		Rows [][]expr.Expr
		Out  []Column
	}

	// SetFunc adds the columns of set-returning calls to its input, which is
	// oneRel for a function in FROM.
	SetFunc struct {
		Input      Rel
		Calls      []*expr.Call
		Ordinality bool
		Added      []Column
	}

	// Project computes columns.
	Project struct {
		Input Rel
		Exprs []expr.Expr
		Out   []Column
	}

	// Filter keeps rows for which all conditions are true.
	Filter struct {
		Input   Rel
		Conds   []expr.Expr
		Planned bool
	}

	// Join joins. A lateral right side refers to columns of the left one.
	Join struct {
		JoinSpec
		Left, Right Rel
		On          []expr.Expr
		Lateral     bool
		Planned     bool
		// Lookup reads r by keys, as physical.LookupJoin says; nil: all of r is read.
		Lookup     *Lookup
		ByHash     bool
		MaxLookups float64
	}

	// Group groups: out is the grouping values, then the aggregates.
	Group struct {
		Input Rel
		By    []expr.Expr
		Calls []expr.AggCall
		Out   []Column
		Sets  []exec.GroupingSet // with them the last of by stands for the number of the set
		Keyed bool               // its user takes no row for the group without rows
		Limit *Limit             // in comes group by group, and only so many of them have to be whole
	}

	// Window adds the results of window functions to rows that come in order of by
	// and then order.
	Window struct {
		Input Rel
		By    []expr.Expr
		Order []expr.SortKey
		Calls []expr.WindowCall
		Added []Column
	}

	Sort struct {
		Input        Rel
		Keys         []expr.SortKey
		ExpectedRows float64 // about so many rows will be asked for; 0: all, or what a limit says
	}

	// TopN keeps, of the rows with the same values of by, the first count in the order of keys.
	// A loose one may keep more.
	TopN struct {
		Input Rel
		By    []expr.Expr
		Keys  []expr.SortKey
		Count expr.Expr
		Loose bool
	}

	// Lock locks the rows of scan that in yields, which is made of it, and
	// yields them as they are then: without those that are in's no more.
	Lock struct {
		Input Rel
		Scan  *Scan
		Mode  plan.LockMode
		Wait  plan.LockWait
		// OneAtATime tells that there is a limit above: no row is locked before it is
		// asked for.
		OneAtATime bool
		// On is set where scan is the right side of a left join by it: a row whose partner is
		// one no more stays, without.
		On expr.Expr
	}

	// Limit has nil for what is not limited.
	Limit struct {
		Input         Rel
		Count, Offset expr.Expr
		KeepsOffset   bool // the rows before the offset stay, for a limit further up
	}

	// Distinct keeps the first row for each value of on; nil is all columns.
	Distinct struct {
		Input Rel
		On    []expr.Expr
	}

	// SetOp is UNION, INTERSECT or EXCEPT; both sides have the types of out, by
	// position.
	SetOp struct {
		Kind        SetKind
		All         bool
		Left, Right Rel
		Out         []Column
	}

	// Recursive is WITH RECURSIVE: first, then step over and over.
	Recursive struct {
		Name        string
		All, Used   bool
		First, Step Rel
		Out         []Column
		Slot        int // of the rows that step reads
	}

	// WorkRead reads the rows of the step before.
	WorkRead struct {
		Recursive *Recursive
		Out       []Column
	}

	// CTERead reads a query that is read once and used several times.
	CTERead struct {
		CTE *CTE
		Out []Column
	}
)

// JoinSpec is how a join treats its right side.
type JoinSpec struct {
	Kind exec.JoinKind
	// Scalar: a left join that stands for a subquery; single: a second partner is an error.
	Scalar, Single bool
	NotIn          bool // an antijoin for which NULL may equal anything
}

// IsFilter reports whether the join keeps left rows that have a partner, once.
func (j JoinSpec) IsFilter() bool { return j.Kind == exec.SemiJoin || j.Kind == exec.FirstJoin }

// CanSwap reports whether the join's sides may change places.
func (j JoinSpec) CanSwap() bool {
	return j.Kind == exec.InnerJoin || j.Kind == exec.LeftJoin && !j.Scalar
}

type SetKind uint8

const (
	Union SetKind = iota
	Intersect
	Except
)

func (OneRow) Columns() []Column         { return nil }
func (r *Scan) Columns() []Column        { return r.Out }
func (r *VirtualScan) Columns() []Column { return r.Out }
func (r *Values) Columns() []Column      { return r.Out }
func (r *SetFunc) Columns() []Column {
	return append(append([]Column(nil), r.Input.Columns()...), r.Added...)
}
func (r *Project) Columns() []Column { return r.Out }
func (r *Filter) Columns() []Column  { return r.Input.Columns() }
func (r *Join) Columns() []Column    { return AppendColumns(nil, r) }
func (r *Group) Columns() []Column   { return r.Out }

// FillsGaps reports whether the window also adds rows, for time_bucket_gapfill.
func (r *Window) FillsGaps() bool {
	return len(r.Calls) > 0 && expr.Lookup(r.Calls[0].Func).Name == expr.GapfillName
}

func (r *Window) Columns() []Column {
	return append(append([]Column(nil), r.Input.Columns()...), r.Added...)
}
func (r *Sort) Columns() []Column     { return r.Input.Columns() }
func (r *TopN) Columns() []Column     { return r.Input.Columns() }
func (r *Lock) Columns() []Column     { return r.Input.Columns() }
func (r *Limit) Columns() []Column    { return r.Input.Columns() }
func (r *Distinct) Columns() []Column { return r.Input.Columns() }
func (r *SetOp) Columns() []Column    { return r.Out }
func (r *CTERead) Columns() []Column  { return r.Out }

func (r *Recursive) Columns() []Column { return r.Out }
func (r *WorkRead) Columns() []Column  { return r.Out }

// AppendColumns appends the columns of r, each once however many joins lie above it.
func AppendColumns(dst []Column, r Rel) []Column {
	j, ok := r.(*Join)
	if !ok {
		return append(dst, r.Columns()...)
	}
	if dst = AppendColumns(dst, j.Left); j.Kind == exec.SemiJoin || j.Kind == exec.AntiJoin {
		return dst
	}
	return AppendColumns(dst, j.Right)
}

// Ref returns the expression of a column.
func (c *Column) Ref() *expr.Column {
	return &expr.Column{Index: c.ID, Typ: c.Type, Name: c.Name}
}

// Conjuncts splits e at its ANDs and appends the parts to dst.
func Conjuncts(dst []expr.Expr, e expr.Expr) []expr.Expr {
	if e == nil {
		return dst
	}
	if a, ok := e.(*expr.And); ok {
		for _, x := range a.Args {
			dst = Conjuncts(dst, x)
		}
		return dst
	}
	return append(dst, e)
}

// Conjunction joins conditions; nil for none.
func Conjunction(es []expr.Expr) expr.Expr {
	switch len(es) {
	case 0:
		return nil
	case 1:
		return es[0]
	}
	return &expr.And{Args: es}
}

func TypesOf(cols []Column) []value.Type {
	ts := make([]value.Type, len(cols))
	for i := range cols {
		ts[i] = cols[i].Type
	}
	return ts
}
