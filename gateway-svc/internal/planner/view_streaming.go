package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// This file decides whether a query can be a streaming materialized view.

// streamingQuery is the bound query of a streaming view, split into its parts. Each plan binds the
// query again and then modifies it.
type streamingQuery struct {
	*binder
	view   *catalog.Collection
	output *logical.Project
	having []expr.Expr
	group  *logical.Group // nil if the query has neither GROUP BY nor aggregates
	input  *logical.Rel   // FROM and WHERE
	join   *logical.Join  // nil if the query reads one table
	scans  []*logical.Scan
	slots  []*logical.Rel // the place of each scan in input
}

func notStreamable(what string) *dberr.Error {
	return dberr.New(dberr.FeatureNotSupported, "%s is not supported in a streaming materialized view", what).
		WithHint("Use a materialized view without STREAMING, and refresh it on a schedule.")
}

// defineStreaming turns the new materialized view c into a streaming one.
func (b *binder) defineStreaming(p *physical.Prepared, c *catalog.Collection, q *ast.CreateTableAs) error {
	if clause := unstreamableClause(q); clause != "" {
		return notStreamable(clause)
	}
	if len(b.defining.whole) > 0 { // Its value would change without a write when the table gets a column.
		return notStreamable("a reference to a whole row")
	}
	for _, id := range c.View.Tables() {
		switch table := b.Snapshot.Collection(id); {
		case table.Kind() != "table":
			return notStreamable("reading " + table.Kind() + " \"" + table.Name + "\"")
		case !table.Versioned() && table.Series == nil:
			return notStreamable("reading " + table.Engine.Noun() + " collection \"" + table.Name + "\"")
		default:
			if err := b.authorizer().Owns(table); err != nil {
				return err
			}
		}
	}
	c.View.Streaming = &catalog.Streaming{}
	query, err := bindStreaming(b.Context, c)
	if err != nil {
		return err
	}
	if query.isContinuousAggregate() {
		buckets, err := query.findBuckets()
		if err == nil { // Maintenance replaces the rows of a range of buckets.
			c.Indexes = []catalog.Index{{Parts: []catalog.IndexPart{{Column: buckets.column.ID, Type: buckets.column.Type}}}}
		}
		return err
	}
	query.noteMissingIndexes(p)
	return nil
}

// unstreamableClause returns the name of a clause that a streaming view cannot have, or "".
func unstreamableClause(create *ast.CreateTableAs) string {
	switch q := create.Query.(*ast.Select); {
	case create.WithNoData:
		return "WITH NO DATA"
	case q.With != nil:
		return "WITH"
	case q.Op != ast.NoSetOp:
		return "UNION, INTERSECT or EXCEPT"
	case q.From == nil:
		return "a query without a table"
	case q.Distinct || q.DistinctOn != nil:
		return "DISTINCT"
	case q.OrderBy != nil:
		return "ORDER BY"
	case q.Limit != nil || q.Offset != nil:
		return "LIMIT or OFFSET"
	case q.Locking != nil:
		return "locking rows"
	case slices.ContainsFunc(q.GroupBy, func(g ast.GroupItem) bool { return g.Kind != ast.GroupExpr && g.Kind != ast.GroupEmpty }):
		return "GROUPING SETS, ROLLUP or CUBE"
	}
	return ""
}

// bindStreaming binds the query of a streaming view. It fails if row policies apply to the view's
// owner, because the change log holds all rows.
func bindStreaming(ctx *Context, view *catalog.Collection) (*streamingQuery, error) {
	unfiltered := *ctx
	unfiltered.NoRowSecurity = true
	q := &streamingQuery{binder: newBinder(&unfiltered, ""), view: view}
	r, err := q.viewQuery(view)
	if err != nil {
		return nil, err
	}
	if len(q.opt.Subqueries) > 0 {
		return nil, notStreamable("a subquery")
	}
	var ok bool
	if q.output, ok = r.(*logical.Project); !ok {
		return nil, notStreamable("this kind of query")
	}
	q.input = &q.output.Input
	if filter, ok := (*q.input).(*logical.Filter); ok {
		if _, grouped := filter.Input.(*logical.Group); grouped {
			q.having, q.input = filter.Conds, &filter.Input
		}
	}
	if q.group, ok = (*q.input).(*logical.Group); ok {
		q.input = &q.group.Input
	}
	if err := q.findScans(q.input); err != nil {
		return nil, err
	}
	if q.join != nil && len(q.joinKeys()) == 0 {
		return nil, notStreamable("a join without an equality between its two tables")
	}
	return q, q.checkImmutable(r)
}

// findScans records the scans and the join at and below a place in the query.
func (q *streamingQuery) findScans(slot *logical.Rel) error {
	switch r := (*slot).(type) {
	case *logical.Scan:
		if r.Collection.Series != nil && q.join != nil {
			return notStreamable("a join with a time-series collection")
		}
		q.scans, q.slots = append(q.scans, r), append(q.slots, slot)
		return nil
	case *logical.Filter:
		return q.findScans(&r.Input)
	case *logical.Join:
		if q.join != nil {
			return notStreamable("a join of more than two tables")
		} else if r.Kind != exec.InnerJoin {
			return notStreamable("an outer join")
		}
		q.join = r
		if err := q.findScans(&r.Left); err != nil {
			return err
		}
		return q.findScans(&r.Right)
	case *logical.Window:
		return notStreamable("a window function or gap filling")
	case *logical.SetFunc:
		return notStreamable("a set-returning function")
	}
	return notStreamable("a subquery, function or system catalog in FROM")
}

// joinKeys returns the operands of the equalities between the two tables, in the order of q.scans.
func (q *streamingQuery) joinKeys() (keys [][2]expr.Expr) {
	readsOnly := func(x expr.Expr, table int) bool {
		return q.opt.UsesAny(x, logical.ColumnsOf(q.scans[table])) && !q.opt.UsesAny(x, logical.ColumnsOf(q.scans[1-table]))
	}
	for _, cond := range q.join.On {
		switch l, r, ok := optimize.EqualityOperands(cond); {
		case ok && readsOnly(l, 0) && readsOnly(r, 1):
			keys = append(keys, [2]expr.Expr{l, r})
		case ok && readsOnly(l, 1) && readsOnly(r, 0):
			keys = append(keys, [2]expr.Expr{r, l})
		}
	}
	return keys
}

// checkImmutable returns an error if the result of r can change without a write to its tables.
func (q *streamingQuery) checkImmutable(r logical.Rel) error {
	mutable := false
	logical.WalkExprs(r, func(x expr.Expr) {
		// Literals of dates and times were given a fixed meaning when the view was defined.
		x, _ = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
			if cast, ok := x.(*expr.Cast); ok && cast.X.Type().Kind == value.Unknown {
				return &expr.Const{Typ: cast.To}, nil
			}
			return x, nil
		})
		mutable = mutable || expr.DeclaredVolatility(x) != expr.Immutable
	})
	for i := 0; q.group != nil && i < len(q.group.Calls); i++ {
		call := &q.group.Calls[i]
		if call.Steps != nil {
			return notStreamable("a user-defined aggregate")
		}
		mutable = mutable || expr.Lookup(call.Func).Volatility != expr.Immutable
	}
	if mutable {
		return dberr.New(dberr.FeatureNotSupported, "functions in a streaming materialized view must be marked IMMUTABLE").
			WithHint("The result must not depend on the current time or on settings such as the time zone.")
	}
	return nil
}

func (q *streamingQuery) isContinuousAggregate() bool { return q.scans[0].Collection.Series != nil }

// noteMissingIndexes adds a notice for each table that maintenance would have to read completely.
func (q *streamingQuery) noteMissingIndexes(p *physical.Prepared) {
	for i := 0; q.join != nil && i < len(q.scans); i++ {
		if !slices.ContainsFunc(q.joinKeys(), func(key [2]expr.Expr) bool { return q.leadsIndex(key[i]) }) {
			addNotice(p, dberr.SuccessfulCompletion, "no index of table \"%s\" begins with its join column, so changes of table \"%s\" will read the whole table",
				q.scans[i].Collection.Name, q.scans[1-i].Collection.Name)
		}
	}
	if q.group == nil || slices.ContainsFunc(q.group.By, q.leadsIndex) {
		return
	}
	for i := range q.group.Calls {
		if call := &q.group.Calls[i]; mayRecompute(call) {
			addNotice(p, dberr.SuccessfulCompletion, "no index begins with a GROUP BY column, so recomputing %s() for a group will read the whole table",
				expr.Lookup(call.Func).Name)
			return
		}
	}
}

// leadsIndex reports whether an index or a primary key may begin with x.
func (q *streamingQuery) leadsIndex(x expr.Expr) bool {
	column, plain := optimize.StripRelabel(x).(*expr.Column)
	for _, scan := range q.scans {
		table := scan.Collection
		for _, out := range scan.Out {
			begins := func(ix catalog.Index) bool {
				return plain && ix.Parts[0].Column == out.Attr || !plain && slices.Contains(columnsOf(ix.Parts[0].Expr), out.Attr)
			}
			var one logical.ColumnSet
			if one.Add(out.ID); q.opt.UsesAny(x, one) && slices.ContainsFunc(table.Indexes, begins) ||
				plain && column.Index == out.ID && table.PrimaryKey[0] == out.Attr {
				return true
			}
		}
	}
	return false
}
