package planner

import (
	"regexp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/value"
)

// setType plans ALTER COLUMN TYPE. If the column is only cast, the plan assumes that the stored
// values stay the same, unless Context.Rewrite is set.
func (b *binder) setType(p *physical.Prepared, c *catalog.Collection, col *catalog.Column, a *ast.AlterAction) ([]catalog.Action, error) {
	was := b.Snapshot.Collection(c.ID)
	switch old := was.Column(col.ID); {
	case old == nil:
		return nil, b.noColumn(c, col.Name, -1)
	case old.Type != col.Type:
		return nil, b.unsupportedError(-1, "cannot alter type of column \"%s\" twice", col.Name)
	}
	to, err := b.columnType(&ast.ColumnDef{Name: col.Name, Type: a.Column.Type, Collation: a.Column.Collation})
	if err != nil {
		return nil, err
	}
	if to.New != nil {
		return nil, value.NoType(a.Column.Type.Name)
	}
	// As in PostgreSQL, the rule holds even if the same statement drops the identity.
	isInteger := to.Domain == 0 && (to.Type.Kind == value.Int2 || to.Type.Kind == value.Int4 || to.Type.Kind == value.Int8)
	if was.Column(col.ID).Identity != catalog.NoIdentity && !isInteger {
		return nil, errIdentityType
	}
	t := to.Type
	using, how, err := b.bindTransform(was, col, t, a.Expr)
	if err != nil {
		return nil, err
	}
	own, _ := using.(*expr.Column)
	cast := own != nil && own.Index == int(col.ID) && (to.Domain == 0 || to.Domain == col.Domain)
	if cast && t == col.Type && to.Domain == col.Domain && to.Collation == col.Collation {
		return nil, nil
	}
	set := &catalog.SetType{Column: col.ID, Type: t, Domain: to.Domain, Collation: to.Collation}
	text := func(t value.Type) bool { return t.Kind == value.Text || t.Kind == value.Varchar }
	if using, err = b.coerce(using, t, how, -1); err != nil {
		return nil, err
	}
	if using, err = b.withDomainChecks(&to, using); err != nil {
		return nil, err
	}
	switch {
	case !cast || b.Rewrite:
		err = b.planTypeRewrite(p, c, set, using)
	case text(col.Type) && text(t) && col.Generated == nil && c.Engine.Has(catalog.Scans):
		set.Fits, err = b.unchangedTextCheck(col, t, how)
	}
	actions := []catalog.Action{{SetType: set}}
	if err != nil || col.Default == nil {
		return actions, err
	}
	d, err := b.recastStoredExpr(col, col.Default, t, "default")
	return append(actions, catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID, Default: d}}), err
}

// bindTransform binds the USING expression, which may be nil, without its final cast to t. how is the
// context for that cast.
func (b *binder) bindTransform(c *catalog.Collection, col *catalog.Column, t value.Type, using ast.Expr) (x expr.Expr, how expr.CastContext, err error) {
	name := value.FormatType(t.Bare())
	if using == nil {
		if !expr.CanCast(col.Type, t, expr.Assignment) {
			err = b.errorf(-1, dberr.DatatypeMismatch, "column \"%s\" cannot be cast automatically to type %s", col.Name, name).
				WithHint("You might need to specify \"USING %s::%s\".", expr.QuoteIdent(col.Name), value.FormatType(t))
		}
		return &expr.Column{Index: int(col.ID), Typ: col.Type, Name: col.Name}, expr.Assignment, err
	}
	s := b.rowScope(c, clauseTransform)
	if x, err = b.bindStorable(s, using, "transform expression"); err != nil {
		return nil, how, err
	}
	if k, ok := using.(*ast.Cast); ok && x.Type() == t {
		if _, ok := k.X.(*ast.ColumnRef); ok {
			x, err = b.bindExpr(s, k.X)
			return x, expr.Explicit, err
		}
	}
	if x.Type().Kind != value.Unknown && !expr.CanCast(x.Type(), t, expr.Assignment) {
		err = b.errorf(-1, dberr.DatatypeMismatch, "result of USING clause for column \"%s\" cannot be cast automatically to type %s", col.Name, name).
			WithHint("You might need to add an explicit cast.")
	}
	return x, expr.Assignment, err
}

// planTypeRewrite turns a type change into a table rewrite, which assigns the value of using to the
// column in each row.
func (b *binder) planTypeRewrite(p *physical.Prepared, c *catalog.Collection, set *catalog.SetType, using expr.Expr) (err error) {
	col := c.Column(set.Column)
	for i := range c.Columns {
		if k := &c.Columns[i]; slices.Contains(columnsOf(k.Generated), col.ID) {
			return b.errorf(-1, dberr.FeatureNotSupported, "cannot alter type of a column used by a generated column").
				WithDetail("Column \"%s\" is used by generated column \"%s\".", col.Name, k.Name)
		}
	}
	if using, err = b.resolveSequenceNames(using); err != nil {
		return err
	}
	if using, err = b.expandForJob(using); err != nil {
		return err
	}
	if expr.HasInvoke(using) {
		return b.unsupportedError(-1, "a user-defined function in USING must be a single expression of built-in functions").
			WithHint("Add a column of the new type, fill it with UPDATE, and drop the old column.")
	}
	stored, draws := storedExpr(using, ""), false
	expr.Relations(using, func(uint32) { draws = true })
	set.Using = &catalog.Fill{Bound: stored.Bound}
	switch {
	case (draws || needsSessionState(using)) && len(columnsOf(stored)) > 0:
		err = b.unsupportedError(-1, "a USING expression that refers to columns cannot also use a sequence, the catalog or session state")
	case col.Generated != nil:
		set.Generated, err = b.recastStoredExpr(col, col.Generated, set.Type, "generation expression")
	case col.Identity != catalog.NoIdentity:
		as := &ast.SequenceOption{Name: "as", Type: &ast.TypeName{Name: value.FormatType(set.Type)}}
		p.Sequences = append(p.Sequences, identitySequenceChange(c, col, sequence.Change{"as": as}))
	case col.Sequence != 0 && !expr.CanCast(value.Of(value.Int8), set.Type, expr.Assignment):
		err = b.notRecast(col, set.Type, "default")
	}
	if err != nil || !c.IsKey(col.ID) {
		return err
	}
	return index.Define(&catalog.Index{Parts: []catalog.IndexPart{{Column: col.ID, Type: set.Type}}})
}

// needsSessionState reports whether an expression may need catalog names or session settings, which
// are not available while a table is rewritten.
func needsSessionState(e expr.Expr) (found bool) {
	expr.Walk(e, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.RowCtor:
			found = found || x.Names != nil
		case *expr.Call:
			f := expr.Lookup(x.Func)
			found = found || f != nil && f.Volatility != expr.Immutable && lookups.MatchString(f.Name)
		}
		found = found || x.Type().Kind.IsReg() && !textsearch.IsObjectKind(x.Type().Kind) || x.Type().Elem.IsReg()
		return !found
	})
	return found
}

var lookups = regexp.MustCompile(`^(pg_|has_|format_type|current_setting|set_config)|_description$`)

// recastStoredExpr converts a column's default or generation expression to a new type.
func (b *binder) recastStoredExpr(col *catalog.Column, e *catalog.Expr, t value.Type, what string) (*catalog.Expr, error) {
	x, err := decodeStored(e)
	if err != nil {
		return nil, err
	}
	if k, ok := x.(*expr.Cast); ok && !k.Explicit {
		x = k.X // remove the implicit cast to the old type
	}
	if k, ok := x.(*expr.Const); ok && k.Value.IsNull() {
		x = &expr.Const{Typ: t}
	}
	if !expr.CanCast(x.Type(), t, expr.Assignment) {
		return nil, b.notRecast(col, t, what)
	}
	if x, err = b.coerce(x, t, expr.Assignment, -1); err != nil {
		return nil, err
	}
	if e.Written != nil {
		return nil, b.unsupportedError(-1, "cannot alter type of generated column \"%s\" because it calls a user-defined function", col.Name)
	}
	return storedExpr(x, e.SQL), nil
}

func (b *binder) notRecast(col *catalog.Column, t value.Type, what string) error {
	return b.errorf(-1, dberr.DatatypeMismatch, "%s for column \"%s\" cannot be cast automatically to type %s", what, col.Name, value.FormatType(t.Bare()))
}

// unchangedTextCheck returns a CHECK constraint which verifies that a cast to t does not change the
// text in a column.
func (b *binder) unchangedTextCheck(col *catalog.Column, t value.Type, how expr.CastContext) (*catalog.Check, error) {
	was := &expr.Column{Index: int(col.ID), Typ: col.Type, Name: col.Name}
	cast, err := b.coerce(was, t, how, -1)
	if err != nil {
		return nil, err
	}
	same, err := b.implicitCall("texteq", []expr.Expr{was, cast}, -1)
	if err != nil {
		return nil, err
	}
	name := expr.QuoteIdent(col.Name)
	return &catalog.Check{Expr: *storedExpr(same, name+" = "+name+"::"+value.FormatType(t))}, nil
}
