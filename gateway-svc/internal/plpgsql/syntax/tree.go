package syntax

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// Signature holds what the parser must know about a routine.
type Signature struct {
	Name string
	// Params lists all parameters in order, including the columns of RETURNS TABLE.
	Params                               []Param
	Trigger, Procedure, Void, ReturnsSet bool
	// Polymorphic is set if the result type is polymorphic. The routine then has the variable $0.
	Polymorphic bool
	// Check makes a syntax error in a SQL fragment an error of the body. Otherwise the error occurs
	// when the fragment runs.
	Check bool
}

// Param is a parameter of a routine. Name may be empty.
type Param struct {
	Name    string
	In, Out bool
}

// Function is the parsed body of a routine.
type Function struct {
	Body *Block
	// Vars lists all variables by slot. The parameters come first, in order.
	Vars []*Var
	// Found is the variable FOUND and Result is $0, if the routine has them.
	Found, Result *Var
	// Trigger holds the variables of a trigger function, indexed by TriggerVar.
	Trigger []*Var
	// Fragments is the number of SQL fragments.
	Fragments int
	Conflict  Conflict
	// PrintStrictParams is set by #print_strict_params.
	PrintStrictParams ast.Tri
	// Shadowing has an error for each declaration that hides a variable of an outer scope.
	Shadowing []*dberr.Error
	// MayEndTransaction is set if the body contains COMMIT, ROLLBACK, CALL or DO.
	MayEndTransaction bool
}

// Conflict says what a name means if it refers to both a variable and a column.
type Conflict uint8

const (
	DefaultConflict Conflict = iota // plpgsql.variable_conflict decides
	RaiseError
	UseVariable
	UseColumn
)

// TriggerVar identifies a predefined variable of a trigger function.
type TriggerVar uint8

const (
	New TriggerVar = iota
	Old
	TgName
	TgWhen
	TgLevel
	TgOp
	TgRelID
	TgRelName
	TgTableName
	TgTableSchema
	TgNargs
	TgArgv
)

var triggerVarNames = [...]string{
	"new", "old", "tg_name", "tg_when", "tg_level", "tg_op", "tg_relid", "tg_relname", "tg_table_name", "tg_table_schema", "tg_nargs", "tg_argv",
}

// Var is a variable or a parameter.
type Var struct {
	Slot int
	Name string
	Line int
	// Type is nil for parameters, trigger variables and $0, whose types the caller knows, and for the
	// variable that holds the operand of a simple CASE.
	Type              *TypeRef
	Constant, NotNull bool
	Default           *SQL
	// Cursor is set for a variable that is declared with CURSOR FOR.
	Cursor *BoundCursor
}

// TypeRef is the declared type of a variable. Exactly one of Name, Like, Column and Row is set.
type TypeRef struct {
	Name *ast.TypeName
	// Like is the variable in variable%TYPE. Field is set for variable.field%TYPE.
	Like  *Var
	Field string
	// Column and Row hold the dotted names in table.column%TYPE and table%ROWTYPE.
	Column, Row []string
	// Pos is the character position of the type in the body.
	Pos int
}

// BoundCursor is the definition of a cursor variable.
type BoundCursor struct {
	Params []*Var
	Query  *SQL
	Scroll ast.Tri
}

// Target is a variable, or a field of one, that receives a value.
type Target struct {
	Var   *Var
	Field string
}

// Into is an INTO clause. A single target of a composite type receives the whole row.
type Into struct {
	Targets []Target
	Strict  bool
}

// Stmt is a statement. All statements are pointers to the structs in this file.
type Stmt interface{ Place() *At }

// At locates a statement for the context line of an error.
type At struct {
	Line int
	What string // PostgreSQL's name for the kind of statement
}

// Place implements Stmt.
func (a *At) Place() *At { return a }

// Label identifies a block or a loop that EXIT or CONTINUE can refer to.
type Label struct {
	Name string // may be empty
	Loop bool
}

// Block is DECLARE ... BEGIN ... EXCEPTION ... END.
type Block struct {
	At
	Label    *Label
	Vars     []*Var
	Body     []Stmt
	Handlers []Handler
	// SQLState and SQLErrM are set if the block has handlers.
	SQLState, SQLErrM *Var
}

// Handler is one WHEN clause of EXCEPTION.
type Handler struct {
	Others bool
	States []string
	Body   []Stmt
}

// Assign is target := expression. Value has the text of the whole statement. Partial is set if
// subscripts or more fields follow the target; see SQL.ParseAssignment.
type Assign struct {
	At
	Target  Target
	Partial bool
	Value   *SQL
}

// Branch is a condition with the statements that it guards.
type Branch struct {
	Cond *SQL
	Body []Stmt
}

// If is IF ... ELSIF ... ELSE.
type If struct {
	At
	Branches []Branch
	Else     []Stmt
}

// Case is CASE. In the simple form, Subject receives the value of Operand, and the conditions
// compare it with the lists of the WHEN clauses.
type Case struct {
	At
	Operand  *SQL
	Subject  *Var
	Branches []Branch
	HasElse  bool
	Else     []Stmt
}

// Loop is LOOP, or WHILE if While is set. The other loops embed it.
type Loop struct {
	At
	Label *Label
	While *SQL
	Body  []Stmt
}

// ForRange is FOR over integers. By may be nil.
type ForRange struct {
	Loop
	Var          *Var
	From, To, By *SQL
	Reverse      bool
}

// Source is a query that is either written in the body or computed with EXECUTE.
type Source struct {
	Query *SQL
	// Dynamic computes the text of the query if Query is nil. Using holds its parameters.
	Dynamic *SQL
	Using   []*SQL
}

// ForQuery is FOR over the rows of a query.
type ForQuery struct {
	Loop
	Targets []Target
	Source
}

// ForCursor is FOR over a bound cursor. Args has an expression for each of its parameters.
type ForCursor struct {
	Loop
	Row, Cursor *Var
	Args        []*SQL
}

// Foreach is FOREACH over an array.
type Foreach struct {
	Loop
	Targets []Target
	Slice   int
	Array   *SQL
}

// Exit is EXIT or CONTINUE. When may be nil.
type Exit struct {
	At
	Continue bool
	Label    *Label
	When     *SQL
}

// Return is RETURN. Value is nil if there is no expression.
type Return struct {
	At
	Value *SQL
}

// ReturnNext is RETURN NEXT. Value is nil in a function with OUT parameters.
type ReturnNext struct {
	At
	Value *SQL
}

// ReturnQuery is RETURN QUERY.
type ReturnQuery struct {
	At
	Source
}

// Raise is RAISE. Without a condition, a format and options, it raises the current error again.
type Raise struct {
	At
	Level     string // DEBUG, LOG, INFO, NOTICE, WARNING or EXCEPTION
	Condition string // a condition name or a SQLSTATE
	Format    *string
	Args      []*SQL
	Options   []RaiseOption
}

// RaiseOption is one option after USING. Name is in upper case.
type RaiseOption struct {
	Name  string
	Value *SQL
}

// Assert is ASSERT. Message may be nil.
type Assert struct {
	At
	Cond, Message *SQL
}

// Exec is a SQL statement or EXECUTE. Into may be nil.
type Exec struct {
	At
	Source
	Into *Into
	// Modifies is set for a written INSERT, UPDATE, DELETE or MERGE.
	Modifies bool
}

// Perform is PERFORM. The text of Query has SELECT in place of that keyword.
type Perform struct {
	At
	Query *SQL
}

// Call is CALL or DO. Args has an entry for each argument of CALL, whose Var is nil unless the
// argument is a variable.
type Call struct {
	At
	Query *SQL
	Args  []Target
}

// GetDiagnostics is GET [STACKED] DIAGNOSTICS.
type GetDiagnostics struct {
	At
	Stacked bool
	Items   []DiagnosticsItem
}

// DiagnosticsItem assigns one item, whose Name is in upper case.
type DiagnosticsItem struct {
	Target Target
	Name   string
}

// Open is OPEN. A bound cursor has Args instead of Source and Scroll.
type Open struct {
	At
	Cursor *Var
	Args   []*SQL
	Source
	Scroll ast.Tri
}

// Fetch is FETCH, or MOVE if it has no targets. CountExpr replaces Count if it is not nil.
type Fetch struct {
	At
	Cursor    *Var
	Direction ast.FetchDirection
	Count     int64
	CountExpr *SQL
	Targets   []Target
}

// Close is CLOSE.
type Close struct {
	At
	Cursor *Var
}

// EndTransaction is COMMIT or ROLLBACK.
type EndTransaction struct {
	At
	Commit, Chain bool
}

// Step is a statement of a SQL routine. Its Line is the number of the statement. The rows of the
// last step are the routine's result.
type Step struct {
	At
	Query *SQL
	Last  bool
	// Position is the character position of the statement in the body.
	Position int
}
