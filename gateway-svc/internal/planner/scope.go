package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// scope is what names in an expression may mean: the items of one query's FROM,
// then those of the queries around it.
type scope struct {
	parent *scope
	items  []*scopeItem
	// correlated is set when a name of this query, or below, was found in parent.
	correlated bool
	// clause is where the expression stands, for errors: WHERE, GROUP BY, ...
	clause clause
	// group collects aggregates; nil where the query has none (yet).
	group *grouping
	sets  *setCalls
	// noSets names the construct that forbids set-returning calls.
	noSets string
	// windows collects window functions; nil where there must be none, as noWindows
	// says because the expression belongs to one.
	windows   *windowCalls
	noWindows bool
	// gapfill collects the calls that fill gaps. inFill is set within their arguments.
	gapfill *gapfillCalls
	inFill  bool
	// unseen are items of the same FROM that the expression must not refer to.
	unseen []*scopeItem
	inAgg  bool // within the arguments of an aggregate
	// part tells that the query is one of WITH, FROM or EXISTS, of which the one around it
	// may ask for some rows only.
	part bool
	// open tells that the query is a side of a set operation, which decides the types
	// of its literals and parameters.
	open bool
	ctes *cteScope
}

// without returns a scope in which set-returning calls are refused; done hands
// back what was found out in it.
func (s *scope) without(construct string) (inner *scope, done func()) {
	c := *s
	if c.sets != nil {
		c.sets, c.noSets = nil, construct
	}
	return &c, func() { s.correlated = s.correlated || c.correlated }
}

// clause is a place where expressions stand.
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
)

// in what PostgreSQL calls the places: "aggregate functions are not allowed in".
var clauseNames = [...]string{
	clauseOther: "this context", clauseSelect: "SELECT", clauseFrom: "FROM clause of its own query level",
	clauseOn: "JOIN conditions", clauseWhere: "WHERE", clauseGroupBy: "GROUP BY", clauseHaving: "HAVING",
	clauseOrderBy: "ORDER BY", clauseLimit: "LIMIT", clauseOffset: "OFFSET", clauseValues: "VALUES",
	clauseReturning: "RETURNING", clauseUpdate: "UPDATE", clauseCheck: "check constraints", clauseTransform: "transform expressions",
	clauseDefault: "DEFAULT expressions", clauseIndex: "index expressions",
	clauseIndexPredicate: "index predicates", clauseGenerated: "column generation expressions",
	clauseFilter: "FILTER", clauseFunctionFrom: "functions in FROM",
	clauseExecute: "EXECUTE parameters", clauseMergeWhen: "MERGE WHEN conditions", clausePolicy: "policy expressions",
}

// scopeItem is an item of FROM.
type scopeItem struct {
	name   string // alias or table name; empty: no name
	schema string // of a table without alias
	table  string // the table's own name; empty if it is none
	cols   []scopeCol
	// rels tells that qualified names reach it, plain that unqualified ones do.
	rels, plain bool
	// side is set where the item may be missing in a row: an outer join's other
	// side.
	side *outerSide
	// joined items are joins under one name: their row is never NULL.
	joined bool
	// working items are the rows of the step before of WITH RECURSIVE.
	working bool
	// scalar items are functions with one scalar column: the item's name alone is
	// that column.
	scalar bool
	// lateralOnly items are seen by LATERAL items to their right; lateralBad ones
	// must not be, since the join is RIGHT or FULL.
	lateralOnly, lateralBad bool
	// doc is the document column of a schemaless collection: names that are no
	// column are its fields.
	doc *scopeCol
}

// scopeCol is a column of an item.
type scopeCol struct {
	name  string
	id    int
	typ   value.Type
	table catalog.ID
	attr  uint32
	// merged is the value of a column that JOIN USING has merged of two.
	merged expr.Expr
	// hidden columns are reached by name, not by *.
	hidden bool
	// stored is how the view that is being defined names it.
	stored *ast.ColumnRef
	// use is the relation on whose column attr it takes SELECT to name this one; nil: none.
	use *logical.RelationUse
}

func (c *scopeCol) relCol() logical.Column {
	return logical.Column{ID: c.id, Name: c.name, Type: c.typ, Table: c.table, Attr: c.attr}
}

func itemOf(name, schema string, cols []logical.Column) *scopeItem {
	it := &scopeItem{name: name, schema: schema, rels: true, plain: true, cols: make([]scopeCol, len(cols))}
	for i, c := range cols {
		it.cols[i] = scopeCol{name: c.Name, id: c.ID, typ: c.Type, table: c.Table, attr: c.Attr}
	}
	return it
}

func (it *scopeItem) find(name string) (*scopeCol, int) {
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

// column resolves a name without qualifier. A nil expression without an error
// means that there is none.
func (b *binder) column(s *scope, name string, offset int) (expr.Expr, error) {
	for level := s; level != nil; level = level.parent {
		var found *scopeCol
		var item *scopeItem
		n := 0
		for _, it := range level.items {
			if !it.plain {
				continue
			}
			c, k := it.find(name)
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
			cross(s, level)
			return b.colExpr(item, found, offset), nil
		}
		if e := b.docField(level, name, offset); e != nil {
			cross(s, level)
			return e, nil
		}
	}
	return nil, nil
}

// docField finds name as a field of the only schemaless item of a level.
func (b *binder) docField(level *scope, name string, offset int) expr.Expr {
	var doc *scopeCol
	for _, it := range level.items {
		if it.plain && it.doc != nil {
			if doc != nil {
				return nil
			}
			doc = it.doc
		}
	}
	if doc == nil {
		return nil
	}
	return b.fieldOf(b.refer(doc, "", offset), name, offset)
}

func (b *binder) colExpr(it *scopeItem, c *scopeCol, offset int) expr.Expr {
	if c.merged != nil {
		b.need(c.use, catalog.SelectRight, c.attr)
		return c.merged
	}
	return b.refer(c, it.name, offset)
}

// cross marks the queries between the one that named a column and the one that
// has it.
func cross(from, to *scope) {
	for s := from; s != to; s = s.parent {
		s.correlated = true
	}
}

func (b *binder) badLateral(it *scopeItem, offset int) error {
	return b.errorf(offset, dberr.InvalidColumnReference, "invalid reference to FROM-clause entry for table \"%s\"", it.name).
		WithDetail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.")
}

// item finds an item of FROM by its name, nil if there is none.
func (b *binder) item(s *scope, schema, name string, offset int) (*scopeItem, *scope, error) {
	for level := s; level != nil; level = level.parent {
		var found *scopeItem
		for _, it := range level.items {
			if !it.rels || it.name != name || schema != "" && it.schema != b.schemaOf(schema) {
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

// qualified resolves table.column.
func (b *binder) qualified(s *scope, schema, table, name string, offset int) (expr.Expr, error) {
	it, level, err := b.item(s, schema, table, offset)
	if err != nil {
		return nil, err
	}
	if it == nil {
		return nil, b.noItem(s, schema, table, offset)
	}
	c, n := it.find(name)
	switch {
	case n > 1:
		return nil, b.errorf(offset, dberr.AmbiguousColumn, "column reference \"%s\" is ambiguous", name)
	case n == 1:
		cross(s, level)
		return b.colExpr(it, c, offset), nil
	case it.doc != nil:
		cross(s, level)
		return b.fieldOf(b.refer(it.doc, it.name, offset), name, offset), nil
	}
	return nil, nil
}

// noItem is the error for a table name that FROM does not have.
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
