package logical

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Rel is a relational operator: a bound query or a part of one.
//
// Its expressions refer to columns by IDs that are unique in the statement: expr.Column.Index is a
// column ID until lowering replaces it with a position. Conditions can therefore move between
// operators unchanged. A column that none of an operator's inputs provides belongs to an outer
// query.
type Rel interface {
	// Columns returns the operator's output columns, in order.
	Columns() []Column
}

// Column is an output column of a Rel.
type Column struct {
	ID   int
	Name string
	Type value.Type
	// Table and Attr identify the table column that the values come from. They are 0 if there is
	// none.
	Table catalog.ID
	Attr  uint32
}

type (
	// OneRow produces a single row without columns.
	OneRow struct{}

	// Scan reads a collection. The Attr of each output column is its column ID in the collection.
	Scan struct {
		Collection *catalog.Collection
		Out        []Column
		Conds      []expr.Expr
		Lock       plan.LockMode
		Wait       plan.LockWait
		Use        *RelationUse // nil for the target table of a write
		RowKey     int          // column ID of the hidden primary key, or -1 if it is not read
		Goal       *Goal        // nil means all rows, in any order
		// Policy holds the row policy conditions, which hide rows from Conds and from all operators
		// above the scan. WithPolicy moves them to the front of Conds and sets PolicyConds to their
		// number. After that, no condition may be removed from Conds.
		Policy      []expr.Expr
		PolicyConds int
		// Planned is set, here and in Filter and Join, on an operator that join ordering has
		// produced. Such an operator is lowered as it is.
		Planned bool
	}

	// VirtualScan reads a virtual table.
	VirtualScan struct {
		Table physical.VirtualTable
		Name  string
		Out   []Column
		Conds []expr.Expr
		// KnownRows is the number of rows in Table, or 0 if that is unknown.
		KnownRows int
	}

	// Values is a VALUES list.
	Values struct {
		Rows [][]expr.Expr
		Out  []Column
	}

	// SetFunc appends the results of set-returning function calls to the rows of its input. For a
	// function in FROM, the input is OneRow.
	SetFunc struct {
		Input      Rel
		Calls      []*expr.Call
		Ordinality bool
		Added      []Column
	}

	// Project computes its output columns from the rows of its input.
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

	// Join combines the rows of two inputs. If Lateral is set, the right side refers to columns of
	// the left side.
	Join struct {
		JoinSpec
		Left, Right Rel
		On          []expr.Expr
		Lateral     bool
		Planned     bool
		// Lookup, if not nil, reads the right side by key, as physical.LookupJoin describes.
		// Otherwise the whole right side is read.
		Lookup     *Lookup
		ByHash     bool
		MaxLookups float64
	}

	// Group groups and aggregates rows. Out lists the grouping values and then the aggregates.
	Group struct {
		Input Rel
		By    []expr.Expr
		Calls []expr.AggCall
		Out   []Column
		Sets  []exec.GroupingSet // if set, the last expression of By is the number of the grouping set
		Keyed bool               // the consumer needs no output row for an empty input
		Limit *Limit             // if set, the input is ordered by group, and only this many groups must be complete
	}

	// Window appends the results of window functions to its input rows, which must be sorted by By
	// and then by Order.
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
		ExpectedRows float64 // approximate number of rows that will be read; 0 means all, or as many as a limit allows
	}

	// TopN keeps the first Count rows, in the order of Keys, of each group of rows with equal values
	// of By. If Loose is set, it may keep more.
	TopN struct {
		Input Rel
		By    []expr.Expr
		Keys  []expr.SortKey
		Count expr.Expr
		Loose bool
	}

	// Lock locks the rows of Scan that Input produces. Scan is a part of Input. Lock returns the
	// latest version of each locked row, and leaves out the rows that no longer satisfy the
	// conditions of Input.
	Lock struct {
		Input Rel
		Scan  *Scan
		Mode  plan.LockMode
		Wait  plan.LockWait
		// OneAtATime is set if there is a limit above. A row is then locked only when it is
		// requested.
		OneAtATime bool
		// On is the join condition if Scan is the right side of a left join. If the locked row no
		// longer satisfies it, the left row is kept, with NULLs for the right side.
		On expr.Expr
	}

	// Limit applies LIMIT and OFFSET. Count or Offset is nil if its clause is absent.
	Limit struct {
		Input         Rel
		Count, Offset expr.Expr
		KeepsOffset   bool // the rows before the offset are returned too, for a limit further up
		// Otherwise is set if Input is only approximately ordered, and has the same rows in any order.
		// The limit then only selects candidates for a sort, as physical.Candidates describes.
		Otherwise Rel
		Barrier   bool // the input is a security barrier view
	}

	// Distinct keeps the first row for each value of On. A nil On means all columns.
	Distinct struct {
		Input Rel
		On    []expr.Expr
	}

	// SetOp is UNION, INTERSECT or EXCEPT. The columns of both inputs have the types of Out, by
	// position.
	SetOp struct {
		Kind        SetKind
		All         bool
		Left, Right Rel
		Out         []Column
	}

	// Recursive is a WITH RECURSIVE query. It evaluates First once and then Step repeatedly.
	Recursive struct {
		Name        string
		All, Used   bool
		First, Step Rel
		Out         []Column
		Slot        int // the execution slot of the work table that Step reads
	}

	// WorkRead reads the work table of a recursive query: the rows of the previous iteration.
	WorkRead struct {
		Recursive *Recursive
		Out       []Column
	}

	// CTERead is a reference to a WITH query.
	CTERead struct {
		CTE *CTE
		Out []Column
	}
)

// JoinSpec describes how a join treats its right side.
type JoinSpec struct {
	Kind exec.JoinKind
	// Scalar marks a left join that replaces a scalar subquery. If Single is set, a second matching
	// row is an error.
	Scalar, Single bool
	NotIn          bool // an antijoin with the semantics of NOT IN: NULL may equal anything
}

// IsFilter reports whether the join returns each left row that has a match exactly once.
func (j JoinSpec) IsFilter() bool { return j.Kind == exec.SemiJoin || j.Kind == exec.FirstJoin }

// CanSwap reports whether the two sides of the join may be swapped.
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

// AppendColumns appends the output columns of r to dst. It copies each column only once, however
// deeply joins are nested.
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

// Ref returns an expression that refers to the column.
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

// Conjunction combines conditions with AND. It returns nil if there are none.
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
