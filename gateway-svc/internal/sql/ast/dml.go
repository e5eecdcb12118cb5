package ast

import "slices"

// ColumnTarget is a target column of INSERT or of a SET clause, with an optional path into it, as
// in name.field or name[1].
type ColumnTarget struct {
	At
	Name string
	// Path selects a part of the column. Each element has either Field or Index set.
	Path []PathStep
}

// PathStep is a field selection (.Field) or a subscript.
type PathStep struct {
	Field string
	Index *SubscriptIndex
}

// Overriding is INSERT's OVERRIDING clause.
type Overriding uint8

const (
	NoOverriding Overriding = iota
	OverridingUser
	OverridingSystem
)

// Insert is INSERT, or UPSERT if Upsert is set. Its rows come from Query, which may be VALUES, or
// from Documents. If neither is set, the statement has DEFAULT VALUES.
type Insert struct {
	At
	With       *With
	Upsert     bool
	Publish    bool // the statement was written as PUBLISH
	Table      Name
	Alias      Alias
	Columns    []ColumnTarget
	Overriding Overriding
	Query      *Select
	Documents  []Expr // *Document, or any expression that returns a document, such as $1
	OnConflict *OnConflict
	Returning  []Target
}

// OnConflict is ON CONFLICT. If neither Columns nor Constraint is set, it applies to any conflict.
type OnConflict struct {
	At
	TargetAt   At // the position of the parenthesis before Columns
	Columns    []IndexPart
	IndexWhere Expr
	Constraint string
	DoNothing  bool
	Set        []Assign
	Where      Expr
}

// Assign is one assignment of a SET clause. In the form (a, b) = Value, Value is a RowCtor or a
// Subquery.
type Assign struct {
	At
	Columns []ColumnTarget
	Multi   bool // written with parentheses
	Value   Expr
}

// Update is UPDATE.
type Update struct {
	At
	With      *With
	Table     Table
	Set       []Assign
	From      []TableExpr
	Where     Expr
	Returning []Target
}

// Delete is DELETE.
type Delete struct {
	At
	With      *With
	Table     Table
	Using     []TableExpr
	Where     Expr
	Returning []Target
}

// Writes reports whether a WITH clause has data-modifying statements. w may be nil.
func (w *With) Writes() bool {
	return w != nil && slices.ContainsFunc(w.CTEs, func(c CTE) bool {
		_, reads := c.Stmt.(*Select)
		return !reads
	})
}

// Merge is MERGE.
type Merge struct {
	At
	With   *With
	Table  Table
	Source TableExpr
	On     Expr
	Whens  []MergeWhen
}

// MergeAction is what a MergeWhen does.
type MergeAction uint8

const (
	MergeDoNothing MergeAction = iota
	MergeUpdate
	MergeDelete
	MergeInsert
)

// MergeWhen is WHEN [NOT] MATCHED [AND Cond] THEN ...
type MergeWhen struct {
	At
	Matched    bool
	Cond       Expr
	Action     MergeAction
	Set        []Assign
	Columns    []ColumnTarget
	Overriding Overriding
	Values     []Expr // nil for DEFAULT VALUES
}

// Truncate is TRUNCATE.
type Truncate struct {
	At
	Tables          []Table
	RestartIdentity bool
	Cascade         bool
}

// Copy is COPY. Exactly one of Table and Query is set.
type Copy struct {
	At
	Table   *Name
	Columns []string
	Query   Stmt
	From    bool
	// Program or File names the source or destination. Neither is set for STDIN and STDOUT.
	Program, File string
	HasFile       bool
	Options       []Option // options in the old syntax are converted to the new one
	Where         Expr
}

func (*Insert) stmt()   {}
func (*Update) stmt()   {}
func (*Delete) stmt()   {}
func (*Merge) stmt()    {}
func (*Truncate) stmt() {}
func (*Copy) stmt()     {}
