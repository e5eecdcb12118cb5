package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// How many views one statement may read, those within views included, and how much text they
// may have: views that name another one twice double it.
const (
	maxViews    = 4096
	maxViewText = 4 << 20
)

// inView calls bind with the query of a view.
func (b *binder) inView(c *catalog.Collection, bind func(*ast.Select) error) error {
	if b.views, b.viewText = b.views+1, b.viewText+len(c.View.Query); b.views > maxViews || b.viewText > maxViewText {
		return dberr.New(dberr.StatementTooComplex, "the statement reads too many views, or too long ones")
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
		b.depend(b.Snapshot.Collection(s.ID))
	}
	// The text has the schemas of all but what is built in.
	around, outer, inner := b.text, b.Context, *b.Context
	inner.SearchPath, inner.Implied = nil, 0
	b.Context, b.text, b.near, b.runes = &inner, text, 0, 0
	as := b.as
	b.as, b.inViews = viewdef.RunsAs(b.Snapshot, c), b.inViews+1
	err = bind(q)
	b.as, b.inViews = as, b.inViews-1
	b.Context, b.text, b.near, b.runes = outer, around, 0, 0
	return placeless(err) // no place in the client's text
}

func placeless(err error) error {
	if e, ok := dberr.As(err); ok && e.Position != 0 {
		bare := *e
		bare.Position = 0
		return &bare
	}
	return err
}

// viewQuery binds the query of a view, materialized or not.
func (b *binder) viewQuery(c *catalog.Collection) (r rel, err error) {
	err = b.inView(c, func(q *ast.Select) (err error) {
		r, err = b.query(&scope{parent: &scope{}, part: true}, q, nil)
		return err
	})
	return r, err
}

// unprojected returns r and its columns; the scan itself, if r only picks columns of one: then rows
// are locked as late as a table's.
func unprojected(r rel) (rel, []relCol) {
	cols := appendCols(nil, r)
	p, ok := r.(*projectRel)
	if !ok {
		return r, cols
	}
	scan, ok := p.in.(*scanRel)
	picked, seen := slices.Clone(cols), colset{}
	for i, x := range p.exprs {
		c, plain := x.(*expr.Column)
		if ok = ok && plain && !seen.has(c.Index); ok {
			picked[i].id = c.Index
			seen.add(c.Index)
		}
	}
	if !ok {
		return r, cols
	}
	return scan, picked
}

// readView binds a view in FROM.
func (b *binder) readView(u *use) (rel, []relCol, error) {
	c := u.of
	b.depend(c)
	switch {
	case c.View.Unpopulated:
		return nil, nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", c.Name).
			WithHint("Use the REFRESH MATERIALIZED VIEW command.")
	case !c.IsView():
		r := b.scan(c)
		return r, r.out, nil
	}
	b.within = u
	r, err := b.viewQuery(c)
	b.within = u.within
	if err != nil {
		return nil, nil, err
	}
	r, cols := unprojected(r)
	for i := range cols {
		cols[i].table, cols[i].attr = c.ID, uint32(i+1)
	}
	if isBarrier(c) {
		r = &limitRel{in: r, offset: &expr.Const{Value: value.NewInt(value.Int8, 0), Typ: int8Type}} // no condition passes it
	}
	return r, cols, nil
}
