package ast

import "nodedb.internal/services/sql/expr"

// SetOp combines two queries.
type SetOp uint8

const (
	NoSetOp SetOp = iota
	Union
	Intersect
	Except
)

// Select is a query. It is a SELECT, a VALUES list if Values is set, or a set operation if Op, Left
// and Right are set. TABLE t is represented as SELECT * FROM t. With, OrderBy, Limit, Offset and
// Locking apply to all of these forms.
type Select struct {
	At
	With *With

	Distinct   bool
	DistinctOn []Expr
	Targets    []Target
	Into       *Into
	From       []TableExpr // several items mean a cross join
	AsOf       Expr        // AS OF SYSTEM TIME; may be nil
	Where      Expr
	GroupBy    []GroupItem
	// GroupDistinct is GROUP BY DISTINCT.
	GroupDistinct bool
	Having        Expr
	Windows       []Window

	Values [][]Expr

	Op          SetOp
	All         bool
	Left, Right *Select

	OrderBy  []SortItem
	Limit    Expr // nil without LIMIT, and for LIMIT ALL
	Offset   Expr
	WithTies bool // FETCH FIRST ... WITH TIES
	Locking  []Locking
	Wait     Expr // how long a read of a change stream or a topic waits for an event; may be nil
}

// Target is one entry of a select list or RETURNING list. For a star, X is a ColumnRef or a
// FieldStar. Name is empty if there is no alias.
type Target struct {
	At
	X    Expr
	Name string
}

// Into is SELECT ... INTO.
type Into struct {
	Name      Name
	Temporary bool
	Unlogged  bool
}

// GroupKind is the kind of a GROUP BY item.
type GroupKind uint8

const (
	GroupExpr  GroupKind = iota // Exprs[0]
	GroupEmpty                  // ()
	GroupRollup
	GroupCube
	GroupSets // Sets
)

// GroupItem is one item of GROUP BY. In ROLLUP and CUBE an element (a, b) is a
// RowCtor.
type GroupItem struct {
	At
	Kind  GroupKind
	Exprs []Expr
	Sets  []GroupItem
}

// SortItem is one item of ORDER BY.
type SortItem struct {
	At
	X     Expr
	Desc  bool
	Using *OpName // ORDER BY x USING <
	Nulls NullsOrder
}

// NullsOrder says where NULLs sort. With NullsDefault, they come last in ascending order and first
// in descending order.
type NullsOrder uint8

const (
	NullsDefault NullsOrder = iota
	NullsFirst
	NullsLast
)

// LockStrength is the lock mode of a locking clause.
type LockStrength uint8

const (
	LockForKeyShare LockStrength = iota + 1
	LockForShare
	LockForNoKeyUpdate
	LockForUpdate
)

// LockWait says what to do about rows that are locked.
type LockWait uint8

const (
	LockBlock LockWait = iota
	LockNoWait
	LockSkipLocked
)

// Locking is a locking clause, such as FOR UPDATE. If Of is empty, it applies to all tables.
type Locking struct {
	At
	Strength LockStrength
	Of       []Name
	Wait     LockWait
}

// With is WITH [RECURSIVE].
type With struct {
	At
	Recursive bool
	CTEs      []CTE
}

// Materialize is the [NOT] MATERIALIZED option of a CTE.
type Materialize uint8

const (
	MaterializeDefault Materialize = iota
	MaterializeAlways
	MaterializeNever
)

// CTE is one statement of a WITH clause, such as a *Select, *Insert, *Update or *Delete.
type CTE struct {
	At
	Name        string
	Columns     []string
	Materialize Materialize
	Stmt        Stmt
	Search      *CTESearch
	Cycle       *CTECycle
}

// CTESearch is SEARCH BREADTH|DEPTH FIRST BY By SET Set.
type CTESearch struct {
	At
	Breadth bool
	By      []string
	Set     string
}

// CTECycle is CYCLE Columns SET Mark [TO Value DEFAULT Default] USING Path.
type CTECycle struct {
	At
	Columns        []string
	Mark, Path     string
	Value, Default Expr // if nil, the values are true and false
}

// Window is a window definition. In a WINDOW clause, Name is set. After OVER, it may be just a
// reference (OVER w), in which case only Ref and Bare are set.
type Window struct {
	At
	Name        string
	Ref         string // the window that this one extends
	Bare        bool   // OVER w, without parentheses
	PartitionBy []Expr
	OrderBy     []SortItem
	Frame       *Frame
}

// Bound is the start or end of a window frame. Offset is set for the kinds that have one.
type Bound struct {
	Kind   expr.BoundKind
	Offset Expr
}

// Frame is a window frame.
type Frame struct {
	At
	Mode       expr.FrameMode
	Start, End Bound
	Between    bool // written with BETWEEN; else End is CURRENT ROW
	Exclude    expr.FrameExclude
}

// Table is a table in FROM, or a CTE.
type Table struct {
	At
	Name   Name
	Only   bool
	Alias  Alias
	Sample *Sample
}

// Sample is TABLESAMPLE.
type Sample struct {
	At
	Method     Name
	Args       []Expr
	Repeatable Expr
}

// FuncTable is a function in FROM, or ROWS FROM (...).
type FuncTable struct {
	At
	Lateral    bool
	Funcs      []FuncItem
	RowsFrom   bool
	Ordinality bool
	Alias      Alias
	Defs       []ColumnDef // AS (a int, b text): Name and Type are set
}

// FuncItem is one function of a FuncTable. It holds a *Func, or a function-like expression such as
// *Coalesce or *SQLValue.
type FuncItem struct {
	Func Expr
	Defs []ColumnDef
}

// SubqueryTable is a query in FROM.
type SubqueryTable struct {
	At
	Lateral bool
	Query   *Select
	Alias   Alias
}

// JoinKind is the kind of a Join.
type JoinKind uint8

const (
	CrossJoin JoinKind = iota
	InnerJoin
	LeftJoin
	RightJoin
	FullJoin
)

// Join joins two items of FROM.
type Join struct {
	At
	Kind        JoinKind
	Natural     bool
	Left, Right TableExpr
	Using       []string
	UsingAlias  Alias
	On          Expr
	Alias       Alias // (a JOIN b ...) AS alias
}

// UnsupportedTable is an item of FROM that NodeDB does not evaluate (XMLTABLE).
type UnsupportedTable struct {
	At
	Name string
}

func (*Table) tableExpr()            {}
func (*FuncTable) tableExpr()        {}
func (*SubqueryTable) tableExpr()    {}
func (*Join) tableExpr()             {}
func (*UnsupportedTable) tableExpr() {}

func (*Select) stmt() {}
