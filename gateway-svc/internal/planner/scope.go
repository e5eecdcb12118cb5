package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// scope determines what the names in an expression can refer to: first the FROM items of one query,
// and then those of the enclosing queries.
type scope struct {
	parent *scope
	items  []*scopeItem
	// correlated is set if a name in this query, or in a query nested in it, resolved in parent or
	// above.
	correlated bool
	// clause is the clause that contains the expression, such as WHERE. It is used in errors.
	clause clause
	// group collects the query's aggregates. It is nil where aggregates are not allowed.
	group *grouping
	sets  *setCalls
	// noSets names the construct that forbids set-returning calls.
	noSets string
	// windows collects window function calls. It is nil where they are not allowed. noWindows is set
	// if the reason is that the expression is itself part of a window call or definition.
	windows   *windowCalls
	noWindows bool
	// gapfill collects the calls that fill gaps. inFill is set within their arguments.
	gapfill *gapfillCalls
	inFill  bool
	// unseen lists the items of the same FROM clause that the expression must not refer to.
	unseen []*scopeItem
	inAgg  bool // within the arguments of an aggregate
	// part is set for a query in WITH, FROM or EXISTS, of which the enclosing query may read only
	// some rows.
	part bool
	// open is set for an input of a set operation, which determines the types of the query's untyped
	// literals and parameters.
	open bool
	ctes *cteScope
	// changeQuery is the query itself if its FROM clause is only a change stream or a topic.
	changeQuery *ast.Select
}

// withoutSetCalls returns a copy of the scope in which set-returning calls are not allowed. The
// caller must call done, which copies the correlated flag back to s.
func (s *scope) withoutSetCalls(construct string) (inner *scope, done func()) {
	c := *s
	if c.sets != nil {
		c.sets, c.noSets = nil, construct
	}
	return &c, func() { s.correlated = s.correlated || c.correlated }
}

// clause identifies the part of a statement that contains an expression.
type clause uint8

const (
	clauseOther clause = iota
	clauseSelect
	clauseFrom
	clauseOn
	clauseWhere
	clauseGroupBy
	clauseHaving
	clauseOrderBy
	clauseLimit
	clauseOffset
	clauseValues
	clauseReturning
	clauseUpdate
	clauseCheck
	clauseTransform
	clauseDefault
	clauseIndex
	clauseIndexPredicate
	clauseGenerated
	clauseFilter
	clauseFunctionFrom
	clauseExecute
	clauseMergeWhen
	clausePolicy
	clauseGraph
	clauseProperty
	clauseCall
	clauseTriggerWhen
	clauseLive
)

// clauseNames holds PostgreSQL's names for the clauses, as in "aggregate functions are not allowed
// in ...".
var clauseNames = [...]string{
	clauseOther: "this context", clauseSelect: "SELECT", clauseFrom: "FROM clause of its own query level",
	clauseOn: "JOIN conditions", clauseWhere: "WHERE", clauseGroupBy: "GROUP BY", clauseHaving: "HAVING",
	clauseOrderBy: "ORDER BY", clauseLimit: "LIMIT", clauseOffset: "OFFSET", clauseValues: "VALUES",
	clauseReturning: "RETURNING", clauseUpdate: "UPDATE", clauseCheck: "check constraints", clauseTransform: "transform expressions",
	clauseDefault: "DEFAULT expressions", clauseIndex: "index expressions",
	clauseIndexPredicate: "index predicates", clauseGenerated: "column generation expressions",
	clauseCall: "CALL arguments", clauseFilter: "FILTER", clauseFunctionFrom: "functions in FROM",
	clauseExecute: "EXECUTE parameters", clauseMergeWhen: "MERGE WHEN conditions", clausePolicy: "policy expressions",
	clauseGraph: "GRAPH_TABLE", clauseProperty: "property expressions",
	clauseTriggerWhen: "trigger WHEN conditions", clauseLive: "LIVE SELECT",
}

// scopeItem is an item of FROM.
type scopeItem struct {
	name   string // the alias or table name; may be empty
	schema string // set for a table without an alias
	table  string // the table's real name; empty if the item is not a table
	cols   []scopeCol
	// byQualifiedName is set if qualified names can refer to the item, and byBareName is set if
	// unqualified names can.
	byQualifiedName, byBareName bool
	// side is set if the item is on the nullable side of an outer join.
	side *outerSide
	// joined is set for a join with an alias. Its whole row is never NULL.
	joined bool
	// working is set for the work table of a recursive query.
	working bool
	// scalar is set for a function with one scalar column. The item's bare name then refers to that
	// column.
	scalar bool
	// lateralOnly is set for an item that only LATERAL items to its right can see. lateralBad is set
	// if such a reference is an error, because the join is RIGHT or FULL.
	lateralOnly, lateralBad bool
	// doc is the document column of a schemaless collection. Names that do not match a column refer
	// to its fields.
	doc *scopeCol
	// variable is set for a variable of a graph pattern, whose properties take the place of columns.
	variable *graphVariable
	// whole, if not nil, is the column that stands for the whole row, whatever columns the row will have.
	whole *scopeCol
}

// scopeCol is a column of an item.
type scopeCol struct {
	name  string
	id    int
	typ   value.Type
	table catalog.ID
	attr  uint32
	// merged, if not nil, is the expression for the column's value, for example for a column that
	// JOIN USING has merged from two columns.
	merged expr.Expr
	// hidden is set for a column that can be referenced by name but that * does not include.
	hidden bool
	// stored is the column's name in the stored form of the view that is being defined.
	stored *ast.ColumnRef
	// use, if not nil, is the relation on whose column attr a reference to this column requires the
	// SELECT privilege.
	use *logical.RelationUse
}

func (c *scopeCol) logicalColumn() logical.Column {
	return logical.Column{ID: c.id, Name: c.name, Type: c.typ, Table: c.table, Attr: c.attr}
}

func itemOf(name, schema string, cols []logical.Column) *scopeItem {
	it := &scopeItem{name: name, schema: schema, byQualifiedName: true, byBareName: true, cols: make([]scopeCol, len(cols))}
	for i, c := range cols {
		it.cols[i] = scopeCol{name: c.Name, id: c.ID, typ: c.Type, table: c.Table, attr: c.Attr}
	}
	return it
}

func (it *scopeItem) findColumn(name string) (*scopeCol, int) {
	var found *scopeCol
	n := 0
	for i := range it.cols {
		if it.cols[i].name == name {
			found = &it.cols[i]
			n++
		}
	}
	return found, n
}

// resolveColumn resolves an unqualified column name. It returns nil, and no error, if there is no such
// column.
func (b *binder) resolveColumn(s *scope, name string, offset int) (expr.Expr, error) {
	for level := s; level != nil; level = level.parent {
		var found *scopeCol
		var item *scopeItem
		n := 0
		for _, it := range level.items {
			if !it.byBareName {
				continue
			}
			c, k := it.findColumn(name)
			if k == 0 {
				continue
			}
			if it.lateralOnly && it.lateralBad {
				return nil, b.badLateral(it, offset)
			}
			found, item = c, it
			n += k
		}
		if n > 1 {
			return nil, b.errorf(offset, dberr.AmbiguousColumn, "column reference \"%s\" is ambiguous", name)
		}
		if n == 1 {
			markCorrelated(s, level)
			return b.colExpr(item, found, offset), nil
		}
		if e := b.docField(level, name, offset); e != nil {
			markCorrelated(s, level)
			return e, nil
		}
	}
	return nil, nil
}

// docField resolves name as a document field, if the scope level has exactly one schemaless item.
func (b *binder) docField(level *scope, name string, offset int) expr.Expr {
	var doc *scopeCol
	for _, it := range level.items {
		if it.byBareName && it.doc != nil {
			if doc != nil {
				return nil
			}
			doc = it.doc
		}
	}
	if doc == nil {
		return nil
	}
	return b.fieldOf(b.newColumnRef(doc, "", offset), name, offset)
}

func (b *binder) colExpr(it *scopeItem, c *scopeCol, offset int) expr.Expr {
	if c.merged != nil {
		b.requirePrivilege(c.use, catalog.SelectPrivilege, c.attr)
		return c.merged
	}
	return b.newColumnRef(c, it.name, offset)
}

// markCorrelated marks as correlated each scope from the one that contains a column reference up
// to, but not including, the one that provides the column.
func markCorrelated(from, to *scope) {
	for s := from; s != to; s = s.parent {
		s.correlated = true
	}
}

func (b *binder) badLateral(it *scopeItem, offset int) error {
	return b.errorf(offset, dberr.InvalidColumnReference, "invalid reference to FROM-clause entry for table \"%s\"", it.name).
		WithDetail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.")
}

// findItem finds a FROM item by name, and returns it with its scope. It returns nil if there is none.
func (b *binder) findItem(s *scope, schema, name string, offset int) (*scopeItem, *scope, error) {
	for level := s; level != nil; level = level.parent {
		var found *scopeItem
		for _, it := range level.items {
			if !it.byQualifiedName || it.name != name || schema != "" && it.schema != b.schemaOf(schema) {
				continue
			}
			if it.lateralOnly && it.lateralBad {
				return nil, nil, b.badLateral(it, offset)
			}
			if found != nil {
				return nil, nil, b.errorf(offset, dberr.AmbiguousAlias, "table reference \"%s\" is ambiguous", name)
			}
			found = it
		}
		if found != nil {
			return found, level, nil
		}
	}
	return nil, nil, nil
}

// resolveQualified resolves table.column.
func (b *binder) resolveQualified(s *scope, schema, table, name string, offset int) (expr.Expr, error) {
	it, level, err := b.findItem(s, schema, table, offset)
	if err != nil {
		return nil, err
	}
	if it == nil {
		return nil, b.noItem(s, schema, table, offset)
	}
	c, n := it.findColumn(name)
	switch {
	case it.variable != nil:
		markCorrelated(s, level)
		return it.variable.Property(name, offset)
	case n > 1:
		return nil, b.errorf(offset, dberr.AmbiguousColumn, "column reference \"%s\" is ambiguous", name)
	case n == 1:
		markCorrelated(s, level)
		return b.colExpr(it, c, offset), nil
	case it.doc != nil:
		markCorrelated(s, level)
		return b.fieldOf(b.newColumnRef(it.doc, it.name, offset), name, offset), nil
	}
	return nil, nil
}

// noItem returns the error for a table name that is not in FROM.
func (b *binder) noItem(s *scope, schema, table string, offset int) error {
	e := b.errorf(offset, dberr.UndefinedTable, "missing FROM-clause entry for table \"%s\"", table)
	for level := s; level != nil; level = level.parent {
		for _, it := range level.unseen {
			if it.name == table {
				return b.errorf(offset, dberr.UndefinedTable, "invalid reference to FROM-clause entry for table \"%s\"", table).
					WithHint("There is an entry for table \"%s\", but it cannot be referenced from this part of the query.", table)
			}
		}
		for _, it := range level.items {
			if it.table == table && it.name != table {
				return b.errorf(offset, dberr.UndefinedTable, "invalid reference to FROM-clause entry for table \"%s\"", table).
					WithHint("Perhaps you meant to reference the table alias \"%s\".", it.name)
			}
			if it.name == table || it.schema != "" && it.name == table {
				bad := b.errorf(offset, dberr.UndefinedTable, "invalid reference to FROM-clause entry for table \"%s\"", table)
				return bad.WithHint("There is an entry for table \"%s\", but it cannot be referenced from this part of the query.", table)
			}
		}
	}
	return e
}
