package ast

// ParamMode is the mode of a routine's parameter.
type ParamMode uint8

const (
	NoMode ParamMode = iota // no mode was written, which means IN
	InMode
	OutMode
	InOutMode
	VariadicMode
	TableMode // a column of RETURNS TABLE
)

// RoutineParam is a parameter in the definition or the signature of a routine.
type RoutineParam struct {
	At
	Mode    ParamMode
	Name    string
	Type    *TypeName
	Default Expr
}

// Signature names an existing routine. HasParams is false if the name has no parentheses.
type Signature struct {
	Name      Name
	Params    []RoutineParam
	HasParams bool
}

// RoutineOption is one attribute in CREATE or ALTER of a function or procedure. Name is in lower
// case, and selects the field that holds the value:
//   - "language", "volatility", "parallel", "support": Text
//   - "strict", "security" (definer), "leakproof", "window": On
//   - "cost", "rows": Text, a number
//   - "as": Text, and TextAt, the offset of its string literal; On is set if a second string follows
//   - "set": Set, in which RESET is represented as TO DEFAULT and RESET ALL has no name
//   - "transform": none
type RoutineOption struct {
	At
	Name   string
	Text   string
	TextAt At
	On     bool
	Set    *SetVar
}

// CreateRoutine is CREATE FUNCTION or CREATE PROCEDURE.
type CreateRoutine struct {
	At
	Replace   bool
	Procedure bool
	Name      Name
	// Params also holds the columns of RETURNS TABLE. Result is nil in that case, and without RETURNS.
	Params  []RoutineParam
	Result  *TypeName
	Options []RoutineOption
	// Return is the expression of a RETURN body. Atomic is set for a BEGIN ATOMIC body, whose
	// statements are in Body.
	Return Expr
	Atomic bool
	Body   []Stmt
}

// CreateAggregate is CREATE AGGREGATE.
type CreateAggregate struct {
	At
	Replace bool
	Name    Name
	Params  []RoutineParam
	// OldStyle is set if the argument type is given by the option BASETYPE instead of Params.
	OldStyle bool
	// Ordered is set for an ordered-set aggregate, whose parameter list has ORDER BY.
	Ordered bool
	Options []AggregateOption
}

// AggregateOption is an option of CREATE AGGREGATE. The name of a type or a function is in Type,
// and any other value in Text.
type AggregateOption struct {
	At
	Name string
	Type *TypeName
	Text string
}

// AlterRoutine is ALTER FUNCTION, PROCEDURE, ROUTINE or AGGREGATE. Exactly one of the fields after
// Routine is set.
type AlterRoutine struct {
	At
	Type                       ObjectType
	Routine                    Signature
	Options                    []RoutineOption
	RenameTo, Owner, SetSchema string
}

// DropRoutine is DROP FUNCTION, PROCEDURE, ROUTINE or AGGREGATE.
type DropRoutine struct {
	At
	Type     ObjectType
	IfExists bool
	Routines []Signature
	Cascade  bool
}

// CommentRoutine is COMMENT ON FUNCTION, PROCEDURE, ROUTINE or AGGREGATE. IS NULL leaves Text empty.
type CommentRoutine struct {
	At
	Type    ObjectType
	Routine Signature
	Text    string
}

func (*CreateRoutine) stmt()   {}
func (*CreateAggregate) stmt() {}
func (*AlterRoutine) stmt()    {}
func (*DropRoutine) stmt()     {}
func (*CommentRoutine) stmt()  {}
