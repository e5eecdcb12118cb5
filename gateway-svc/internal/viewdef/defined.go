package viewdef

import (
	"encoding/hex"
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

// constant is the name of the placeholder calls that represent constants in a stored query. No
// function has this name.
const constant = "$constant"

// Constant returns the stored form of a literal of a user-defined type. It is not stored as text,
// because enum labels can be renamed.
func Constant(c *expr.Const) ast.Expr {
	return &ast.Func{Name: constant, Args: []ast.Expr{&ast.Literal{Kind: ast.StringLiteral, Text: hex.EncodeToString(expr.Append(nil, c))}}}
}

// renameCall turns the result of Constant back into a literal, and qualifies a user-defined function
// or a function of an extension with its current schema.
func (r *renaming) renameCall(f *ast.Func) ast.Expr {
	if r.renameRoutine(f) {
		return f
	}
	if f.Name == constant && len(f.Args) == 1 {
		if l, ok := f.Args[0].(*ast.Literal); ok {
			b, _ := hex.DecodeString(l.Text)
			x, _, _ := expr.Decode(b) // an undecodable constant remains a call, which fails to bind
			if c, ok := x.(*expr.Const); ok {
				return &ast.Literal{Kind: ast.StringLiteral, Text: value.TextOf(c.Value, &value.Env{ExtraFloatDigits: 1, Types: r.snap})}
			}
		}
	}
	if f.Schema != "pg_catalog" && f.Schema != "information_schema" {
		f.Schema = ""
	}
	of := extension.Of(f.Name)
	if of == nil && r.visible != nil && !expr.IsAggregate(f.Name) {
		of = extension.Sharing(f.Name)
	}
	if of != nil {
		if there := catalog.Extensions.Get(r.snap, of.Name); there != nil {
			f.Schema = there.Schema
		}
	}
	return f
}

func (r *renaming) typeName(n *ast.TypeName) *ast.TypeName {
	t := r.snap.Type(r.view.Types[Qualified(n.Schema, n.Name)])
	if t == nil {
		return r.builtInTypeName(n)
	}
	now := &ast.TypeName{Schema: t.Schema, Name: t.Name, ArrayDims: n.ArrayDims}
	if r.visible != nil && r.visible(value.Regtype, t.ID) {
		now.Schema = ""
	}
	return now
}

// builtInTypeName gives a vector type the schema that it is in now, if its name needs one.
func (r *renaming) builtInTypeName(n *ast.TypeName) *ast.TypeName {
	t, _ := value.TypeByName(n.Name)
	if !t.Kind.IsVector() && !t.Elem.IsVector() {
		return n
	}
	now := *n
	if now.Schema = ""; r.visible != nil && !r.visible(value.Regtype, catalog.ID(t.OID())) {
		now.Schema = r.snap.SchemaOfBuiltInType(t)
	}
	return &now
}

// Calls returns the name of a function that the view calls and that belongs to one of the
// extensions, or "" if there is none. v may be nil.
func Calls(v *catalog.View, extensions []string) (name string) {
	if v == nil {
		return ""
	}
	if q, err := Parse(v.Query); err == nil {
		format.Query(q, func(node any) any {
			if f, ok := node.(*ast.Func); ok && extension.Of(f.Name) != nil && slices.Contains(extensions, extension.Of(f.Name).Name) {
				name = f.Name
			}
			return node
		})
	}
	return name
}
