package ast

// ColumnRef is a name of one to four parts in an expression, or a wildcard such as * or t.*.
type ColumnRef struct {
	At
	Parts []string
	Star  bool
}

// LiteralKind is the kind of a Literal.
type LiteralKind uint8

const (
	NullLiteral    LiteralKind = iota
	BoolLiteral                // Int is 1 or 0
	IntLiteral                 // fits int4: Int holds it
	NumericLiteral             // any other number; Text has it
	StringLiteral              // Text
	BitLiteral                 // B'101': Text holds the digits
	HexLiteral                 // X'1F': Text holds the digits
)

// Literal is a constant. A minus sign before a number is part of the literal.
type Literal struct {
	At
	Kind LiteralKind
	Word bool // the string was an unquoted word, in an option or SET
	Int  int32
	Text string
}

// Param is a parameter reference, such as $1.
type Param struct {
	At
	Number int
}

// OpName names an operator; Schema is set for OPERATOR(schema.op).
type OpName struct {
	Schema, Op string
}

// Unary is a prefix operator.
type Unary struct {
	At // position of the operator
	OpName
	X Expr
}

// Binary is an infix operator.
type Binary struct {
	At // position of the operator
	OpName
	L, R Expr
}

// And and Or hold two or more operands. A chain such as a AND b AND c is a single node.
type (
	And struct {
		At
		Args []Expr
	}
	Or struct {
		At
		Args []Expr
	}
	Not struct {
		At
		X Expr
	}
)

// IsNull is X IS [NOT] NULL, ISNULL, NOTNULL.
type IsNull struct {
	At
	X   Expr
	Not bool
}

// BoolTest is what IsBool tests for.
type BoolTest uint8

const (
	TestTrue BoolTest = iota
	TestFalse
	TestUnknown
)

// IsBool is X IS [NOT] TRUE, FALSE or UNKNOWN.
type IsBool struct {
	At
	X    Expr
	Test BoolTest
	Not  bool
}

// IsDistinct is L IS [NOT] DISTINCT FROM R.
type IsDistinct struct {
	At
	L, R Expr
	Not  bool
}

// IsNormalized is X IS [NOT] [form] NORMALIZED. Form is a Unicode normal form such as NFC, or
// empty.
type IsNormalized struct {
	At
	X    Expr
	Form string
	Not  bool
}

// Between is X [NOT] BETWEEN [SYMMETRIC] Lo AND Hi.
type Between struct {
	At
	X, Lo, Hi      Expr
	Symmetric, Not bool
}

// LikeKind is the pattern-matching operator of a Like.
type LikeKind uint8

const (
	LikeOp    LikeKind = iota // ~~
	ILikeOp                   // ~~*
	SimilarOp                 // ~ with similar_to_escape
)

// Like is X [NOT] LIKE|ILIKE|SIMILAR TO Pattern [ESCAPE Escape].
type Like struct {
	At
	Kind       LikeKind
	X, Pattern Expr
	Escape     Expr // nil without ESCAPE
	Not        bool
}

// In is X [NOT] IN (List) or X [NOT] IN (Query).
type In struct {
	At
	X     Expr
	List  []Expr
	Query *Select
	Not   bool
}

// Quantified is X op ANY|ALL (Array) or X op ANY|ALL (Query). LIKE is represented by the operator
// ~~, NOT LIKE by !~~, ILIKE by ~~* and NOT ILIKE by !~~*.
type Quantified struct {
	At // position of the operator
	OpName
	X     Expr
	All   bool
	Array Expr
	Query *Select
}

// SubqueryKind is the kind of a Subquery.
type SubqueryKind uint8

const (
	ScalarSubquery SubqueryKind = iota
	ExistsSubquery
	ArraySubquery // ARRAY(SELECT ...)
)

// Subquery is a query in an expression.
type Subquery struct {
	At
	Kind  SubqueryKind
	Query *Select
}

// ArrayCtor is ARRAY[...]; inner brackets are ArrayCtors as well.
type ArrayCtor struct {
	At
	Elems []Expr
}

// RowCtor is ROW(...) or (a, b, ...).
type RowCtor struct {
	At
	Fields   []Expr
	Explicit bool // with the word ROW
}

// CastStyle is how a cast was written.
type CastStyle uint8

const (
	CastOperator CastStyle = iota // x::type
	CastFunction                  // CAST(x AS type)
	CastPrefix                    // type 'literal', interval '1' hour
)

// Cast converts X to Type.
type Cast struct {
	At
	X     Expr
	Type  *TypeName
	Style CastStyle
}

// FuncSyntax records the special SQL syntax in which a call was written. The function name and the
// arguments are always those of the equivalent plain call.
type FuncSyntax uint8

const (
	PlainCall      FuncSyntax = iota
	ExtractCall               // extract('field', x)
	OverlayCall               // overlay(s, new, from [, for])
	PositionCall              // position(s, sub), written position(sub IN s)
	SubstringCall             // substring(s, from [, for])
	SimilarCall               // substring(s, pattern, escape), SUBSTRING(s SIMILAR p ESCAPE e)
	TrimCall                  // btrim, ltrim or rtrim(s [, chars])
	NormalizeCall             // normalize(s [, 'form'])
	CollationCall             // pg_collation_for(x), COLLATION FOR (x)
	AtTimeZoneCall            // timezone(zone, x)
	OverlapsCall              // overlaps(a, b, c, d)
	XMLExistsCall             // xmlexists(path, doc)
	TreatCall                 // typename(x), TREAT(x AS typename)
)

// Func calls a function or aggregate.
type Func struct {
	At
	Schema, Name string
	Args         []Expr // may include *NamedArg
	Star         bool   // count(*)
	Distinct     bool
	Variadic     bool // the last argument is VARIADIC
	WithinGroup  bool // OrderBy comes from WITHIN GROUP
	Syntax       FuncSyntax
	OrderBy      []SortItem
	Filter       Expr
	Over         *Window // nil without OVER
}

// NamedArg is name => X or name := X.
type NamedArg struct {
	At
	Name string
	X    Expr
}

// Collate is X COLLATE name.
type Collate struct {
	At
	X    Expr
	Name Name
}

// Case is CASE [Arg] WHEN ... END.
type Case struct {
	At
	Arg   Expr
	Whens []When
	Else  Expr
}

// When is one branch of a Case.
type When struct {
	At
	Cond, Then Expr
}

// Coalesce is COALESCE, MinMax is GREATEST or LEAST, and NullIf is NULLIF.
type (
	Coalesce struct {
		At
		Args []Expr
	}
	MinMax struct {
		At
		Greatest bool
		Args     []Expr
	}
	NullIf struct {
		At
		L, R Expr
	}
)

// Grouping is GROUPING(...).
type Grouping struct {
	At
	Args []Expr
}

// Field is (X).Name; FieldStar is (X).*.
type (
	Field struct {
		At   // of the name after the dot
		X    Expr
		Name string
	}
	FieldStar struct {
		At
		X Expr
	}
)

// Subscript is X[i][j], or a slice such as X[l:u]. Adjacent brackets form a single node.
type Subscript struct {
	At
	X     Expr
	Index []SubscriptIndex
}

// SubscriptIndex is one pair of brackets. Without Slice only Upper is set.
type SubscriptIndex struct {
	At
	Lower, Upper Expr
	Slice        bool
}

// SQLValueKind identifies a function that is written without parentheses.
type SQLValueKind uint8

const (
	CurrentDate SQLValueKind = iota
	CurrentTime
	CurrentTimestamp
	LocalTime
	LocalTimestamp
	CurrentRole
	CurrentUser
	SessionUser
	UserKeyword // USER
	CurrentCatalog
	CurrentSchema
)

// SQLValue is a function without parentheses, such as CURRENT_DATE. Precision is -1 if none was
// given.
type SQLValue struct {
	At
	Kind      SQLValueKind
	Precision int
}

// Default is DEFAULT as a value in INSERT and UPDATE.
type Default struct{ At }

// CurrentOf is WHERE CURRENT OF cursor.
type CurrentOf struct {
	At
	Cursor string
}

// Document is a document literal, { name: value, ... }. DocArray is a list, [ ... ], within a
// document. Their values can be any expressions.
type (
	Document struct {
		At
		Fields []DocField
	}
	DocArray struct {
		At
		Elems []Expr
	}
)

// DocField is one field of a Document.
type DocField struct {
	At
	Name  string
	Value Expr
}

// XML is one of the XML expressions, which NodeDB does not evaluate.
type XML struct {
	At
	Name string // xmlelement, ...
	Args []Expr
}

func (*ColumnRef) expr()    {}
func (*Literal) expr()      {}
func (*Param) expr()        {}
func (*Unary) expr()        {}
func (*Binary) expr()       {}
func (*And) expr()          {}
func (*Or) expr()           {}
func (*Not) expr()          {}
func (*IsNull) expr()       {}
func (*IsBool) expr()       {}
func (*IsDistinct) expr()   {}
func (*IsNormalized) expr() {}
func (*Between) expr()      {}
func (*Like) expr()         {}
func (*In) expr()           {}
func (*Quantified) expr()   {}
func (*Subquery) expr()     {}
func (*ArrayCtor) expr()    {}
func (*RowCtor) expr()      {}
func (*Cast) expr()         {}
func (*Func) expr()         {}
func (*NamedArg) expr()     {}
func (*Collate) expr()      {}
func (*Case) expr()         {}
func (*Coalesce) expr()     {}
func (*MinMax) expr()       {}
func (*NullIf) expr()       {}
func (*Grouping) expr()     {}
func (*Field) expr()        {}
func (*FieldStar) expr()    {}
func (*Subscript) expr()    {}
func (*SQLValue) expr()     {}
func (*Default) expr()      {}
func (*CurrentOf) expr()    {}
func (*Document) expr()     {}
func (*DocArray) expr()     {}
func (*XML) expr()          {}
