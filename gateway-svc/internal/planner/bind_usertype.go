package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func joinSchemaName(schema, name string) string {
	if schema == "" {
		return name
	}
	return schema + "." + name
}

// typeNamed finds a user-defined type or a table's row type. It returns nil if there is none.
func (b *binder) typeNamed(qualifier, name string) (*catalog.Type, error) {
	if qualifier != "" && qualifier != "pg_catalog" && !b.hasSchema(qualifier) {
		return nil, b.errorf(-1, dberr.InvalidSchemaName, "schema \"%s\" does not exist", qualifier)
	}
	if err := b.needSchema(qualifier, -1); err != nil {
		return nil, err
	}
	for _, schema := range b.searchedSchemas(qualifier) {
		if c := b.lookupIn(schema, name); c != nil {
			b.addDependency(c)
		}
		if t := b.Snapshot.TypeNamed(schema, name); t != nil {
			return t, nil
		}
		if err := b.Snapshot.Rewriting(schema, name); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// userType resolves a name that is not a built-in type. It returns a column with Type and Domain
// set.
func (b *binder) userType(n *ast.TypeName) (catalog.Column, error) {
	array := n.ArrayDims > 0
	t, err := b.typeNamed(n.Schema, n.Name)
	if elem, ok := strings.CutPrefix(n.Name, "_"); ok && t == nil && err == nil && !array {
		t, err = b.typeNamed(n.Schema, elem)
		array = true
	}
	switch {
	case err == error(catalog.ErrRewriting):
		return catalog.Column{}, err
	case err != nil:
		return catalog.Column{}, b.withPosition(err, n.Pos())
	case t == nil:
		return catalog.Column{}, b.withPosition(value.NoType(joinSchemaName(n.Schema, n.Name)), n.Pos())
	case len(n.Mods) > 0:
		return catalog.Column{}, b.errorf(n.Pos(), dberr.SyntaxError, "type modifier is not allowed for type \"%s\"", n.Name)
	}
	b.defining.recordType(n, t, array)
	col, ok := t.Column(array)
	if !ok {
		return col, b.unsupportedError(n.Pos(), "arrays of a domain over arrays are not supported")
	}
	return col, nil
}

// TypeNamed resolves a type name in a statement's text. For a domain, it returns the base type.
func TypeNamed(c *Context, text string, n *ast.TypeName) (value.Type, error) {
	return newBinder(c, text).typeName(n)
}

// coerceToUserType converts a literal or a row to a user-defined type. It returns nil for
// conversions that expr.Coerce handles.
func (b *binder) coerceToUserType(e expr.Expr, to value.Type, cc expr.CastContext, offset int) (expr.Expr, error) {
	if k, ok := e.(*expr.Const); ok && k.Typ.Kind == value.Unknown && !k.Value.IsNull() {
		v, err := expr.ReadDefined(k.Value.Str(), to, b.Snapshot)
		if err != nil || v.IsNull() {
			return nil, b.withPosition(err, offset)
		}
		c := &expr.Const{Value: v, Typ: to}
		if b.defining != nil {
			b.defining.literals[b.literalOffset(k, -1)] = viewdef.Constant(c)
		}
		return c, nil
	}
	if to.Kind != value.Record || e.Type() != value.Of(value.Record) {
		return nil, nil
	}
	if c, ok := e.(*expr.Case); ok { // for example, the whole row of an outer join
		return b.branchesTo(c, to, cc, offset)
	}
	row := b.rowOf(e)
	if row == nil {
		return nil, nil
	}
	fields, _ := b.Snapshot.Fields(to.Ref)
	x, err := b.rowAs(row, to, fields, cc, offset)
	if err != nil {
		return nil, err
	}
	x = asComposite(x, to, fields)
	if e != expr.Expr(row) {
		x = &expr.Case{Whens: []expr.When{{Cond: &expr.Not{X: isNullValue(e)}, Then: x}}, Typ: to}
	}
	return x, nil
}

func (b *binder) branchesTo(c *expr.Case, to value.Type, cc expr.CastContext, offset int) (_ expr.Expr, err error) {
	out := &expr.Case{Whens: slices.Clone(c.Whens), Typ: to}
	if c.Else != nil {
		out.Else, err = b.coerce(c.Else, to, cc, offset)
	}
	for i := 0; i < len(c.Whens) && err == nil; i++ {
		out.Whens[i].Then, err = b.coerce(c.Whens[i].Then, to, cc, offset)
	}
	return out, err
}

// asComposite converts row, whose fields already have the right types, to the composite type t.
func asComposite(row expr.Expr, t value.Type, fields []value.Field) expr.Expr {
	like := &expr.Const{Value: value.NewComposite(fields, make([]value.Value, len(fields))), Typ: t}
	return &expr.Call{Func: expr.AsComposite, Args: []expr.Expr{row, like}, Typ: t}
}

// rowAs converts the fields of a row to those of a composite type.
func (b *binder) rowAs(row *expr.RowCtor, to value.Type, fields []value.Field, cc expr.CastContext, offset int) (expr.Expr, error) {
	cannot := b.errorf(offset, dberr.CannotCoerce, "cannot cast type record to %s", value.FormatType(to))
	switch {
	case len(row.Fields) < len(fields):
		return nil, cannot.WithDetail("Input has too few columns.")
	case len(row.Fields) > len(fields):
		return nil, cannot.WithDetail("Input has too many columns.")
	}
	out := &expr.RowCtor{}
	for i, x := range row.Fields {
		at := offset
		switch open := b.madeText[x].(type) {
		case *expr.Const:
			x, at = open, b.literalOffset(open, offset)
		case *expr.Param:
			if !b.paramsReused[open.Index] {
				x, b.params[open.Index] = open, value.Type{}
			}
		}
		if !expr.CanCast(x.Type(), fields[i].Type, cc) {
			return nil, cannot.WithDetail("Cannot cast type %s to %s in column %d.", value.FormatType(x.Type()), value.FormatType(fields[i].Type.Bare()), i+1)
		}
		x, err := b.coerce(x, fields[i].Type, cc, at)
		if err != nil {
			return nil, err
		}
		out.Fields = append(out.Fields, x)
	}
	return out, nil
}

// rowField is like defaultToText for a field of ROW(). It remembers the untyped original, because a
// later conversion to a composite type may choose another type.
func (b *binder) rowField(open expr.Expr, offset int) (expr.Expr, error) {
	if p, ok := open.(*expr.Param); ok && b.params[p.Index].Kind != value.Null {
		open = b.inferParamType(open, textType) // another field has already determined its type
	}
	x, err := b.defaultToText(open, offset)
	if err == nil && x != open {
		if b.madeText == nil {
			b.madeText, b.paramsReused = map[expr.Expr]expr.Expr{}, map[int]bool{}
		}
		b.madeText[x] = open
	}
	return x, err
}

// markParamReused records that something depends on the current type of a parameter, which
// therefore cannot change any more.
func (b *binder) markParamReused(param int) {
	if b.paramsReused != nil {
		b.paramsReused[param] = true
	}
}

// coerceRowLike converts the fields of x to the field types of other, if x is a ROW() constructor and
// other has a composite type.
func (b *binder) coerceRowLike(x, other expr.Expr, offset int) (expr.Expr, error) {
	row, ok := x.(*expr.RowCtor)
	if !ok || !isComposite(other.Type()) {
		return x, nil
	}
	fields, _ := b.Snapshot.Fields(other.Type().Ref)
	for i := range fields {
		fields[i].Type = fields[i].Type.Bare()
	}
	return b.rowAs(row, other.Type(), fields, expr.Implicit, offset)
}

func isComposite(t value.Type) bool { return t.Kind == value.Record && t.Ref != 0 }

// fieldsOf splits a value of a composite type into its fields.
func (b *binder) fieldsOf(x expr.Expr) *expr.RowCtor {
	fields, _ := b.Snapshot.Fields(x.Type().Ref)
	row := &expr.RowCtor{}
	for i, f := range fields {
		row.Names, row.Fields = append(row.Names, f.Name), append(row.Fields, &expr.Field{X: x, Index: i, Typ: f.Type})
	}
	return row
}

// withField returns the composite value base with the field at path replaced by x.
func (b *binder) withField(column string, base expr.Expr, path []ast.PathStep, x expr.Expr, at, offset int) (expr.Expr, error) {
	t := base.Type()
	if len(path) == 0 {
		return b.coerceForAssignment(&catalog.Column{Name: column, Type: t}, x, at)
	}
	if !isComposite(t) || path[0].Index != nil {
		return nil, b.unsupportedError(offset, "assignment to a part of column \"%s\" of type %s is not supported", column, value.FormatType(t))
	}
	row := b.fieldsOf(base)
	if c, ok := base.(*expr.Call); ok && c.Func == expr.AsComposite { // the result of an earlier assignment
		row.Fields = slices.Clone(c.Args[0].(*expr.RowCtor).Fields)
	}
	i := slices.Index(row.Names, path[0].Field)
	if i < 0 {
		return nil, b.errorf(offset, dberr.UndefinedColumn, "cannot assign to field \"%s\" of column \"%s\" because there is no such column in data type %s",
			path[0].Field, column, value.FormatType(t))
	}
	var err error
	if row.Fields[i], err = b.withField(path[0].Field, row.Fields[i], path[1:], x, at, offset); err != nil {
		return nil, err
	}
	fields, _ := b.Snapshot.Fields(t.Ref)
	return asComposite(&expr.RowCtor{Fields: row.Fields}, t, fields), nil
}

// expandComposites expands the results of functions in FROM. A composite result becomes one column per
// field. A column from a column definition list, which declared holds by ID, stays one column, and
// its values are checked against the domains in its type.
func (b *binder) expandComposites(r logical.Rel, declared map[int]*catalog.Column) (_ logical.Rel, err error) {
	p, changed := &logical.Project{Input: r}, false
	for _, c := range r.Columns() {
		plain := expr.Expr(c.Ref())
		row := &expr.RowCtor{Names: []string{c.Name}, Fields: []expr.Expr{plain}}
		if col := declared[c.ID]; col != nil {
			if row.Fields[0], err = b.withDomainChecks(col, plain); err != nil {
				return nil, err
			}
		} else if isComposite(c.Type) {
			whole := plain
			if populatesRecords(r) {
				if whole, err = b.withDomainChecks(&catalog.Column{Type: c.Type}, plain); err != nil {
					return nil, err
				}
			}
			row = b.fieldsOf(whole)
		}
		changed = changed || len(row.Fields) != 1 || row.Fields[0] != plain
		for i, x := range row.Fields {
			p.Exprs, p.Out = append(p.Exprs, x), append(p.Out, b.opt.NewColumn(row.Names[i], x.Type()))
		}
	}
	if !changed {
		return r, nil
	}
	return p, nil
}
