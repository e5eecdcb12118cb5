package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func storedExpr(e expr.Expr, text string) *catalog.Expr {
	return &catalog.Expr{SQL: text, Bound: expr.Append(nil, e)}
}

// toStoredExpr returns the catalog form of x, which is the bound form of e, including its COLLATE
// clauses.
func (b *binder) toStoredExpr(x expr.Expr, e ast.Expr) *catalog.Expr {
	s, n := storedExpr(x, format.Expr(e)), 0
	expr.Walk(x, func(x expr.Expr) bool {
		if name := b.collated[x]; name != "" {
			if s.Collations == nil {
				s.Collations = map[int]string{}
			}
			s.Collations[n] = name
		}
		n++
		return true
	})
	return s
}

// rowScope returns the scope for expressions over one row of a collection. In this scope, column
// IDs are the catalog's column IDs.
func (b *binder) rowScope(coll *catalog.Collection, c clause) *scope {
	it := &scopeItem{name: coll.Name, schema: coll.Schema, byQualifiedName: true, byBareName: true}
	for i := range coll.Columns {
		col := &coll.Columns[i]
		if col.State == catalog.Public {
			it.cols = append(it.cols, scopeCol{name: col.Name, id: int(col.ID), typ: col.Type, attr: col.ID})
		}
	}
	if coll.Schemaless {
		if i := indexCol(it, "doc"); i >= 0 {
			it.doc = &it.cols[i]
		}
	}
	return &scope{items: []*scopeItem{it}, clause: c}
}

// bindStorable binds an expression that will be stored in the catalog. It must not contain
// subqueries or parameters.
func (b *binder) bindStorable(s *scope, e ast.Expr, what string) (expr.Expr, error) {
	b.routines.storing = true
	x, err := b.bindExpr(s, e)
	if b.routines.storing = false; err != nil {
		return nil, err
	}
	if logical.HasSubquery(x) {
		return nil, dberr.New(dberr.FeatureNotSupported, "cannot use subquery in %s", what).At(subqueryPos(x))
	}
	if len(b.params) > 0 {
		return nil, b.errorf(startOffset(e), dberr.UndefinedParameter, "there is no parameter $1")
	}
	return x, nil
}

func subqueryPos(x expr.Expr) int {
	pos := 0
	expr.Walk(x, func(x expr.Expr) bool {
		if q, ok := x.(*expr.Subquery); ok && pos == 0 {
			pos = q.Pos
		}
		return true
	})
	return pos
}

// storedColumns binds defaults and generated columns.
func (b *binder) storedColumns(c *tableBuilder) error {
	b.generatedIDs = map[uint32]bool{}
	for i := range c.stmt.Columns {
		for _, k := range c.stmt.Columns[i].Constraints {
			if k.Kind == ast.GeneratedConstraint {
				b.generatedIDs[c.coll.Columns[i].ID] = true
			}
		}
	}
	for i := range c.stmt.Columns {
		if err := b.storedColumn(c.coll, &c.stmt.Columns[i], &c.coll.Columns[i]); err != nil {
			return err
		}
	}
	return nil
}

// storedColumn binds a column's default or generation expression.
func (b *binder) storedColumn(coll *catalog.Collection, d *ast.ColumnDef, col *catalog.Column) error {
	for k := range d.Constraints {
		var err error
		switch kc := &d.Constraints[k]; kc.Kind {
		case ast.DefaultConstraint:
			switch {
			case col.Identity != catalog.NoIdentity:
				at := kc.Pos() // report the position of the later clause
				for _, k := range d.Constraints {
					if k.Kind == ast.IdentityConstraint {
						at = max(at, k.Pos())
					}
				}
				return b.errorf(at, dberr.SyntaxError, "both default and identity specified for column \"%s\" of table \"%s\"", d.Name, coll.Name)
			case col.New != nil:
				return b.errorf(-1, dberr.SyntaxError, "multiple default values specified for column \"%s\" of table \"%s\"", d.Name, coll.Name)
			case col.Default != nil:
				return b.errorf(kc.Pos(), dberr.SyntaxError, "multiple default values specified for column \"%s\" of table \"%s\"", d.Name, coll.Name)
			}
			col.Default, err = b.defaultExpr(col, kc.Expr)
		case ast.GeneratedConstraint:
			col.Generated, err = b.bindGenerated(coll, col, kc.Expr)
		}
		if err != nil {
			return err
		}
	}
	if (col.Default != nil || col.New != nil) && col.Generated != nil {
		return b.errorf(d.Pos(), dberr.SyntaxError, "both default and generation expression specified for column \"%s\" of table \"%s\"", d.Name, coll.Name)
	}
	return nil
}

// defaultExpr binds a column's default.
func (b *binder) defaultExpr(col *catalog.Column, e ast.Expr) (*catalog.Expr, error) {
	s := &scope{clause: clauseDefault}
	var x expr.Expr
	var err error
	if a, ok := e.(*ast.ArrayCtor); ok && col.Type.Kind == value.Array {
		x, err = b.insertArray(s, a, col.Type)
	} else {
		x, err = b.bindStorable(s, e, "DEFAULT expression")
	}
	if err != nil {
		return nil, err
	}
	t := x.Type()
	if t.Kind != value.Unknown && !expr.CanCast(t, col.Type, expr.Assignment) {
		return nil, b.errorf(-1, dberr.DatatypeMismatch, "column \"%s\" is of type %s but default expression is of type %s", col.Name, value.FormatType(col.Type.Bare()), value.FormatType(t)).
			WithHint("You will need to rewrite or cast the expression.")
	}
	if x, err = b.coerce(x, col.Type, expr.Assignment, startOffset(e)); err != nil {
		return nil, err
	}
	if x, err = b.resolveSequenceNames(x); err != nil {
		return nil, err
	}
	folded, err := expr.Fold(x)
	if err != nil {
		return nil, err
	}
	switch e.(type) {
	case *ast.Binary, *ast.Func: // keep operators and calls unfolded, because they are displayed as stored
	default:
		x = folded
	}
	return b.toStoredExpr(x, e), nil
}

// resolveSequenceNames replaces regclass literals that name sequences with OID constants, so that the
// stored expression survives a rename of the sequence. Tables keep their names, because TRUNCATE
// gives a table a new ID.
func (b *binder) resolveSequenceNames(x expr.Expr) (expr.Expr, error) {
	if b.Objects == nil {
		return x, nil
	}
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		c, ok := x.(*expr.Cast)
		if !ok || c.To.Kind != value.Regclass {
			return x, nil
		}
		k, ok := c.X.(*expr.Const)
		if !ok || k.Typ.Kind != value.Unknown || k.Value.IsNull() {
			return x, nil
		}
		v, err := value.Parse(c.To, k.Value.Str(), &value.Env{RegOID: b.Objects.RegOID})
		if err != nil {
			return nil, b.withPosition(err, b.literalOffset(k, -1))
		}
		if r := b.Snapshot.Collection(catalog.ID(v.Int())); r != nil && !r.IsSequence() {
			return x, nil
		}
		return &expr.Const{Value: v, Typ: c.To}, nil
	})
}

func (b *binder) bindGenerated(coll *catalog.Collection, col *catalog.Column, e ast.Expr) (*catalog.Expr, error) {
	x, err := b.bindStorable(b.rowScope(coll, clauseGenerated), e, "column generation expression")
	if err != nil {
		return nil, err
	}
	var bad *expr.Column
	expr.Columns(x, func(c *expr.Column) {
		k := coll.Column(uint32(c.Index))
		if bad == nil && (c.Index == int(col.ID) || k != nil && isGenerated(b, coll, k)) {
			bad = c
		}
	})
	if bad != nil {
		return nil, b.errorf(b.refOffset(bad), dberr.InvalidObjectDefinition, "cannot use generated column \"%s\" in column generation expression", lastPart(bad.Name)).
			WithDetail("A generated column cannot reference another generated column.")
	}
	if x, err = b.coerceForAssignment(col, x, startOffset(e)); err != nil {
		return nil, err
	}
	if expr.DeclaredVolatility(x) != expr.Immutable {
		return nil, b.errorf(-1, dberr.InvalidObjectDefinition, "generation expression is not immutable")
	}
	if x, err = expr.Fold(x); err != nil {
		return nil, err
	}
	return b.toExpandedExpr(x, e, "a generated column")
}

// isGenerated reports whether a column is generated. It also works for the later columns of a new
// table, whose expressions are not bound yet.
func isGenerated(b *binder, coll *catalog.Collection, k *catalog.Column) bool {
	return k.Generated != nil || b.generatedIDs[k.ID]
}
