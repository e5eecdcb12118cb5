package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// Materialize plans the creation of a materialized view, but not the query that fills it.
func Materialize(c *Context, text string, q *ast.CreateTableAs) (*physical.Prepared, error) {
	b, p := newBinder(c, text), &physical.Prepared{}
	if err := b.planMaterialized(p, q); err != nil {
		return nil, err
	}
	return b.finishPlan(p)
}

func (b *binder) planMaterialized(p *physical.Prepared, q *ast.CreateTableAs) error {
	p.Command, p.Changes = "CREATE MATERIALIZED VIEW", []*catalog.Change{}
	query, ok := q.Query.(*ast.Select)
	if !ok {
		return b.errorf(q.Query.Pos(), dberr.SyntaxError, "syntax error at or near \"EXECUTE\"")
	}
	c := &catalog.Collection{Name: q.Name.Name, Owner: b.User, Engine: catalog.Document}
	err := b.defineView(c, query, q.Columns)
	switch {
	case err != nil:
		return err
	case b.usesTemp(c.View):
		return b.unsupportedError(-1, "materialized views must not use temporary tables or views")
	case q.Persistence != ast.Permanent:
		return b.unsupportedError(-1, "materialized views cannot be unlogged")
	}
	if c.Schema, err = b.schemaForNewObject(&ast.Name{At: -1, Schema: q.Name.Schema, Name: c.Name}); err != nil {
		return err
	}
	for _, col := range c.Columns {
		if err := b.checkStorable(col.Name, col.Type, -1, -1); err != nil {
			return err
		}
	}
	if c.View.Unpopulated = q.WithNoData; q.IfNotExists && b.relationExists(c.Schema, c.Name) {
		addNotice(p, dberr.DuplicateTable, "relation \"%s\" already exists, skipping", c.Name)
		return nil
	}
	if q.Streaming {
		if err := b.defineStreaming(p, c, q); err != nil {
			return err
		}
	}
	p.Changes = append(p.Changes, &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: *c}})
	return nil
}

// Refreshable returns an error for a REFRESH MATERIALIZED VIEW that PostgreSQL would reject.
func Refreshable(c *catalog.Collection, q *ast.Refresh) error {
	identifies := func(x catalog.Index) bool {
		return x.Enforced() && x.Where == nil && !slices.ContainsFunc(x.Parts, func(p catalog.IndexPart) bool { return p.Expr != nil })
	}
	switch {
	case c.View == nil && !c.IsSequence():
		return dberr.New(dberr.FeatureNotSupported, "\"%s\" is not a materialized view", c.Name)
	case !c.Engine.Has(catalog.Updates):
		return dberr.New(dberr.WrongObjectType, "\"%s\" is not a table or materialized view", c.Name)
	case q.Rebuild && !c.IsStreamingView():
		return dberr.New(dberr.WrongObjectType, "\"%s\" is not a streaming materialized view", c.Name)
	case c.IsStreamingView() && q.WithNoData:
		return notStreamable("WITH NO DATA")
	case c.IsStreamingView(), !q.Concurrently:
	case c.View.Unpopulated:
		return dberr.New(dberr.FeatureNotSupported, "CONCURRENTLY cannot be used when the materialized view is not populated")
	case q.WithNoData:
		return dberr.New(dberr.SyntaxError, "CONCURRENTLY and WITH NO DATA options cannot be used together")
	case !slices.ContainsFunc(c.Indexes, identifies):
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "cannot refresh materialized view \"%s\" concurrently", viewdef.Qualified(c.Schema, c.Name)).
			WithHint("Create a unique index with no WHERE clause on one or more columns of the materialized view.")
	}
	return nil
}

// RefreshStep is one of the statements that make up a REFRESH MATERIALIZED VIEW.
type RefreshStep uint8

const (
	Empty      RefreshStep = iota // deletes all rows
	Fill                          // inserts the rows of the query
	Populate                      // marks the view as readable
	Depopulate                    // marks the view as not readable
)

// Refresh plans one step of refreshing a materialized view.
func Refresh(ctx *Context, id catalog.ID, step RefreshStep) (*physical.Prepared, error) {
	b, p := newBinder(ctx, ""), &physical.Prepared{Command: "REFRESH MATERIALIZED VIEW"}
	c := b.Snapshot.Collection(id)
	switch {
	case c == nil || c.Life != catalog.InUse:
		return nil, dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", id)
	case c.Closed:
		return nil, catalog.ErrRewriting
	}
	b.requirePrivilege(b.newRelationUse(c), 0)
	switch b.addDependency(c); step {
	case Empty:
		p.Root, p.Shape.Writes = &physical.Refresh{Node: &physical.Truncate{Colls: []*catalog.Collection{c}}}, physical.One
	case Fill:
		if err := b.fillView(p, c); err != nil {
			return nil, err
		}
	default:
		v := *c.View
		if v.Unpopulated = step == Depopulate; v.Unpopulated != c.View.Unpopulated {
			b.addAlterActions(p, c, []catalog.Action{{SetView: &catalog.SetView{View: &v}}})
		}
	}
	return b.finishPlan(p)
}

func (b *binder) fillView(p *physical.Prepared, c *catalog.Collection) error {
	r, err := b.viewQuery(c)
	if err != nil {
		return err
	}
	return b.fillViewFrom(p, c, r)
}

// fillViewFrom plans inserting the rows of r into a materialized view.
func (b *binder) fillViewFrom(p *physical.Prepared, c *catalog.Collection, r logical.Rel) (err error) {
	ins := &insertion{stmt: &ast.Insert{}, coll: c, input: map[uint32]int{}}
	var row []expr.Expr
	for i, col := range r.Columns() {
		ins.cols, row = append(ins.cols, &c.Columns[i]), append(row, col.Ref())
	}
	if err := b.insertRows(ins, r, [][]expr.Expr{row}, func(_, _ int) int { return -1 }); err != nil {
		return err
	}
	n, lo := &physical.Insert{Overwrite: true}, b.opt.NewLowerer(p)
	if n.Maker, err = b.newRowMaker(c, ins.input); err != nil {
		return err
	}
	n.Input, err = lo.LowerRoot(ins.in)
	p.Command, p.Counted, p.Root = "SELECT", true, &physical.Refresh{Node: n}
	p.Shape = physical.Shape{Reads: requestCount(lo.Reads), Writes: physical.Many, Locks: b.lockedReads}
	return err
}
