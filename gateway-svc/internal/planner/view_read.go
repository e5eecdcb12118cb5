package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// These constants limit the number of views that one statement may expand, including nested views,
// and the total length of their text. Without a limit, both double with each view that refers to
// another view twice.
const (
	maxViews    = 4096
	maxViewText = 4 << 20
)

// countView counts the expansion of a view or a property graph against the statement's limits.
func (b *binder) countView(c *catalog.Collection) error {
	if b.views, b.viewText = b.views+1, b.viewText+len(c.View.Query); b.views > maxViews || b.viewText > maxViewText {
		return dberr.New(dberr.StatementTooComplex, "the statement reads too many views, or their definitions are too long")
	}
	return nil
}

// inView calls bind with the query of a view, in the context of that view.
func (b *binder) inView(c *catalog.Collection, bind func(*ast.Select) error) error {
	if err := b.countView(c); err != nil {
		return err
	}
	text, err := viewdef.Text(b.Snapshot, c, nil)
	if err != nil {
		return err
	}
	q, err := viewdef.Parse(text)
	if err != nil {
		return err
	}
	for _, s := range c.View.Sources {
		b.addDependency(b.Snapshot.Collection(s.ID))
	}
	return b.inStoredText(c.View, text, viewdef.RunsAs(b.Snapshot, c), func() error { return bind(q) })
}

// inStoredText calls bind to bind syntax that comes from the stored query v, with the privileges of the
// role runsAs.
func (b *binder) inStoredText(v *catalog.View, text, runsAs string, bind func() error) error {
	// The text qualifies every name that is not built in, so it needs no search path.
	around, outer, inner := b.text, b.Context, *b.Context
	inner.SearchPath, inner.Implied = nil, 0
	b.Context, b.text, b.near, b.runes = &inner, text, 0, 0
	as, view := b.as, b.routines.view
	b.as, b.inViews, b.routines.view = runsAs, b.inViews+1, v
	err := bind()
	b.as, b.inViews, b.routines.view = as, b.inViews-1, view
	b.Context, b.text, b.near, b.runes = outer, around, 0, 0
	return clearPosition(err) // the position does not refer to the client's text
}

func clearPosition(err error) error {
	if e, ok := dberr.As(err); ok && e.Position != 0 {
		bare := *e
		bare.Position = 0
		return &bare
	}
	return err
}

// viewQuery binds the query of a view, materialized or not.
func (b *binder) viewQuery(c *catalog.Collection) (r logical.Rel, err error) {
	err = b.inView(c, func(q *ast.Select) (err error) {
		r, err = b.bindQuery(&scope{parent: &scope{}, part: true}, q, nil)
		return err
	})
	return r, err
}

// stripProjection returns r and its columns. If r only selects columns of a scan, it returns the scan
// itself, so that rows are locked as late as for a table.
func stripProjection(r logical.Rel) (logical.Rel, []logical.Column) {
	cols := logical.AppendColumns(nil, r)
	p, ok := r.(*logical.Project)
	if !ok {
		return r, cols
	}
	scan, ok := p.Input.(*logical.Scan)
	picked, seen := slices.Clone(cols), logical.ColumnSet{}
	for i, x := range p.Exprs {
		c, plain := x.(*expr.Column)
		if ok = ok && plain && !seen.Has(c.Index); ok {
			picked[i].ID = c.Index
			seen.Add(c.Index)
		}
	}
	if !ok {
		return r, cols
	}
	return scan, picked
}

// readView binds a view in FROM.
func (b *binder) readView(u *logical.RelationUse) (logical.Rel, []logical.Column, error) {
	c := u.Relation
	b.addDependency(c)
	switch {
	case c.View.Unpopulated:
		return nil, nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", c.Name).
			WithHint("Use the REFRESH MATERIALIZED VIEW command.")
	case !c.IsView():
		r := b.newScan(c)
		return r, r.Out, nil
	}
	b.within = u
	r, err := b.viewQuery(c)
	b.within = u.Within
	if err != nil {
		return nil, nil, err
	}
	r, cols := stripProjection(r)
	for i := range cols {
		cols[i].Table, cols[i].Attr = c.ID, uint32(i+1)
	}
	if isBarrier(c) {
		r = &logical.Limit{Input: r, Offset: &expr.Const{Value: value.NewInt(value.Int8, 0), Typ: int8Type}, Barrier: true} // OFFSET 0 keeps conditions from being pushed into the view
	}
	return r, cols, nil
}
