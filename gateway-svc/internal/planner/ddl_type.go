package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/expr"
	"nodedb.internal/services/value"
)

// setType plans ALTER COLUMN TYPE. Stored values stay as they are, so USING may cast the
// column to its new type and no more.
func (b *binder) setType(c *catalog.Collection, col *catalog.Column, a *sql.AlterAction) ([]catalog.Action, error) {
	t, err := b.typeName(a.Column.Type)
	if err != nil {
		return nil, err
	}
	how := expr.Assignment
	if using := a.Expr; using != nil {
		if k, ok := using.(*sql.Cast); ok {
			if to, err := b.typeName(k.Type); err == nil && to == t {
				using, how = k.X, expr.Explicit
			}
		}
		x, err := b.stand(b.rowScope(c, clauseCheck), using, "transform expression")
		if err != nil {
			return nil, err
		}
		if own, ok := x.(*expr.Column); !ok || own.Index != int(col.ID) {
			return nil, b.unsupported(start(a.Expr), "USING is not supported with more than a cast of the column to its new type")
		}
	}
	if t == col.Type {
		return nil, nil
	}
	set := &catalog.SetType{Column: col.ID, Type: t}
	actions := []catalog.Action{{SetType: set}}
	text := func(t value.Type) bool { return t.Kind == value.Text || t.Kind == value.Varchar }
	if !text(col.Type) || !text(t) || col.Generated != nil || c.Engine != catalog.Document {
		return actions, nil
	}
	if set.Fits, err = b.fits(col, t, how); err != nil || col.Default == nil {
		return actions, err
	}
	x, err := decodeStored(col.Default)
	if err != nil {
		return nil, err
	}
	if k, ok := x.(*expr.Cast); ok && !k.Explicit {
		x = k.X // without the old length
	}
	if x, err = b.coerce(x, t, expr.Assignment, -1); err != nil {
		return nil, err
	}
	return append(actions, catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID, Default: storedExpr(x, col.Default.SQL)}}), nil
}

// fits is the check that a cast to t leaves the text in a column as it is.
func (b *binder) fits(col *catalog.Column, t value.Type, how expr.CastContext) (*catalog.Check, error) {
	was := &expr.Column{Index: int(col.ID), Typ: col.Type, Name: col.Name}
	cast, err := b.coerce(was, t, how, -1)
	if err != nil {
		return nil, err
	}
	same, err := b.function("texteq", []expr.Expr{was, cast}, -1)
	if err != nil {
		return nil, err
	}
	name := expr.QuoteIdent(col.Name)
	return &catalog.Check{Expr: *storedExpr(same, name+" = "+name+"::"+value.FormatType(t))}, nil
}

// retype lets later actions of a statement see the types and defaults that these have set.
func retype(c *catalog.Collection, actions []catalog.Action) {
	c.Columns = slices.Clone(c.Columns)
	for _, a := range actions {
		switch {
		case a.SetType != nil:
			c.Column(a.SetType.Column).Type = a.SetType.Type
		case a.SetDefault != nil:
			c.Column(a.SetDefault.Column).Default = a.SetDefault.Default
		}
	}
}
