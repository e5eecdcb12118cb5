package ast

// PropertyGraph is the object type of property graphs in ALTER, DROP, COMMENT and GRANT.
const PropertyGraph ObjectType = "PROPERTY GRAPH"

// CreateGraph is CREATE PROPERTY GRAPH.
type CreateGraph struct {
	At
	Name        Name
	IfNotExists bool
	Persistence Persistence
	Tables      []ElementTable
}

// ElementTable is an entry of VERTEX TABLES or EDGE TABLES.
type ElementTable struct {
	At
	Table Name
	Alias string   // empty for the name of the table
	Key   []string // nil for the primary key
	// Source and Destination are nil for a vertex table.
	Source, Destination *EdgeEnd
	Labels              []ElementLabel // nil for the default label with all columns
}

// EdgeEnd is SOURCE or DESTINATION. Without KEY and REFERENCES, a foreign key supplies the columns.
type EdgeEnd struct {
	At
	Vertex              string
	Columns, References []string
}

// ElementLabel is a label with its properties.
type ElementLabel struct {
	At
	Name       string // empty for DEFAULT LABEL
	AllColumns bool
	Properties []Target
}

// AlterGraphKind selects the action of AlterGraph.
type AlterGraphKind uint8

const (
	AddElementTables  AlterGraphKind = iota // Tables
	DropElementTables                       // Names, Cascade
	AddLabels                               // Element, Labels
	DropLabel                               // Element, Labels[0].Name
	AddProperties                           // Element, Labels[0]
	DropProperties                          // Element, Labels[0].Name, Names
)

// AlterGraph is an ALTER PROPERTY GRAPH that changes the structure of the graph. RENAME TO is a
// Rename, and OWNER TO and SET SCHEMA are an AlterTable.
type AlterGraph struct {
	At
	Name     Name
	IfExists bool
	Kind     AlterGraphKind
	Tables   []ElementTable
	// Edges is set if Element or Names refers to edge tables.
	Edges   bool
	Element string
	Labels  []ElementLabel
	Names   []string
	Cascade bool
}

// GraphTable is GRAPH_TABLE (graph MATCH paths WHERE condition COLUMNS (...)) in FROM.
type GraphTable struct {
	At
	Graph   Name
	Paths   []*PathPattern
	Where   Expr
	Columns []Target
	Alias   Alias
}

// PathSelector says which of the paths between each pair of end vertices are kept.
type PathSelector uint8

const (
	AllPaths PathSelector = iota
	AnyPath
	AnyShortest
	AllShortest
)

// String returns the selector's keywords, or "" for the default.
func (s PathSelector) String() string {
	return [...]string{"", "ANY", "ANY SHORTEST", "ALL SHORTEST"}[s]
}

// PathMode says what a path may repeat.
type PathMode uint8

const (
	Walk    PathMode = iota // anything
	Trail                   // no edge
	Simple                  // no vertex, except that the last may be the first
	Acyclic                 // no vertex
)

// String returns the mode's keyword, or "" for the default.
func (m PathMode) String() string { return [...]string{"", "TRAIL", "SIMPLE", "ACYCLIC"}[m] }

// PathPattern is one of the comma-separated patterns after MATCH.
type PathPattern struct {
	At
	Variable string
	Selector PathSelector
	Mode     PathMode
	Elements []*PathElement
}

// ElementKind is the kind of a PathElement.
type ElementKind uint8

const (
	VertexPattern ElementKind = iota
	EdgeRight                 // -[]->
	EdgeLeft                  // <-[]-
	EdgeAny                   // -[]-
	PathGroup                 // a path pattern in parentheses
)

// PathElement is a vertex pattern, an edge pattern or a parenthesized path pattern.
type PathElement struct {
	At
	Kind       ElementKind
	Variable   string
	Label      *LabelExpr // nil matches every element
	Elements   []*PathElement
	Where      Expr
	Quantifier *Quantifier
}

// Unbounded is the Max of a quantifier without an upper bound.
const Unbounded = -1

// Quantifier is {Min,Max}, * or +.
type Quantifier struct {
	At
	Min, Max int
}

// LabelExpr is a label expression. Op is '|' or '&' for two or more Args, '!' for one, '%' for the
// wildcard, and 0 for the label Name.
type LabelExpr struct {
	At
	Op   byte
	Name string
	Args []*LabelExpr
}

func (*CreateGraph) stmt()     {}
func (*AlterGraph) stmt()      {}
func (*GraphTable) tableExpr() {}
