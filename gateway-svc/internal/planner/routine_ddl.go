package planner

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/routinedef"
	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// routineDefiner resolves the parts of a routine's definition for package routinedef.
type routineDefiner struct {
	*binder
	plan *physical.Prepared // receives the notices; may be nil
	// uses collects Routine.DefaultsUse.
	uses []catalog.ID
}

// ResolveType implements routinedef.Binder.
func (d *routineDefiner) ResolveType(n *ast.TypeName) (catalog.DeclaredType, error) {
	plain := *n
	plain.SetOf = false
	resolve := d.declaredType
	if n.PctType {
		resolve = d.typeOfColumn
	} else if n.Name == "anyenum" && (n.Schema == "" || n.Schema == "pg_catalog") && n.ArrayDims == 0 {
		return catalog.DeclaredType{Type: value.Of(value.Enum)}, nil // Only a signature can use this name.
	}
	col, err := resolve(&plain)
	if col.Domain == 0 {
		col.Type = col.Type.Bare()
	}
	return catalog.DeclaredType{Type: col.Type, Domain: col.Domain}, withoutPosition(err)
}

// typeOfColumn resolves table.column%TYPE.
func (d *routineDefiner) typeOfColumn(n *ast.TypeName) (none catalog.Column, _ error) {
	x, _ := sql.ParseExpr(n.Name)
	ref, ok := x.(*ast.ColumnRef)
	if !ok || len(ref.Parts) < 2 {
		return none, d.errorf(-1, dberr.SyntaxError, "improper %%TYPE reference (too few dotted names): %s", n.Name)
	}
	parts := append([]string{""}, ref.Parts...)
	table := &ast.Name{At: -1, Schema: parts[len(parts)-3], Name: parts[len(parts)-2]}
	t, err := d.typeNamed(table.Schema, table.Name)
	if err != nil || t == nil || t.Form != catalog.Composite {
		return none, cmp.Or(err, d.noRelation(table))
	}
	col := t.AsTable().ColumnNamed(parts[len(parts)-1])
	if col == nil {
		return none, d.noColumn(t.AsTable(), parts[len(parts)-1], -1)
	}
	if d.plan != nil {
		name := catalog.DeclaredType{Type: col.Type.Bare(), Domain: col.Domain}.String()
		addNotice(d.plan, dberr.SuccessfulCompletion, "type reference %s%%TYPE converted to %s", strings.Join(ref.Parts, "."), d.revealTypes(name))
	}
	return *col, nil
}

// BindDefault implements routinedef.Binder.
func (d *routineDefiner) BindDefault(e ast.Expr, t catalog.DeclaredType) (*catalog.Expr, error) {
	x, err := d.bindStorable(&scope{clause: clauseDefault}, e, "DEFAULT expression")
	if err != nil {
		return nil, err
	}
	if !expr.CanCast(x.Type(), t.Type, expr.Assignment) {
		return nil, d.errorf(startOffset(e), dberr.DatatypeMismatch, "argument of DEFAULT must be type %s, not type %s", t, value.FormatType(x.Type()))
	}
	// A table gets a new row type when it is rewritten, so a default must not contain that type.
	switch k, constant := x.(*expr.Const); {
	case expr.IsPolymorphic(t.Type):
	case constant && k.Value.IsNull() && catalog.IsRowType(catalog.ID(t.Type.Ref)):
		x = &expr.Const{Typ: unknownType}
	default:
		if x, err = d.coerce(x, t.Type, expr.Assignment, startOffset(e)); err != nil {
			return nil, err
		}
	}
	if x, err = d.resolveSequenceNames(x); err != nil {
		return nil, err
	}
	expr.Invokes(x, func(c *expr.Call) { d.uses = append(d.uses, catalog.ID(c.Invoke.Routine)) })
	expr.Relations(x, func(oid uint32) {
		if d.Snapshot.Collection(catalog.ID(oid)) != nil {
			d.uses = append(d.uses, catalog.ID(oid))
		}
	})
	expr.DefinedTypes(x, func(oid uint32) {
		id, _ := catalog.ElemOID(catalog.ID(oid))
		if d.uses = append(d.uses, id); catalog.IsRowType(id) {
			err = d.unsupportedError(startOffset(e), "a default other than NULL cannot use the row type of a table")
		}
	})
	return d.toStoredExpr(x, e), err
}

// ResolveSetting implements routinedef.Binder.
func (d *routineDefiner) ResolveSetting(set *ast.SetVar) (s catalog.Setting, err error) {
	if s.Name = set.Name; settings.Lookup(set.Name) != nil {
		s.Name = settings.Lookup(set.Name).Name
	}
	switch {
	case settings.Lookup(set.Name) == nil && !settings.Custom(set.Name):
		return s, settings.Unknown(set.Name)
	case d.Privileges != nil && !grant.MaySet(d.Privileges.Role(d.User), set.Name):
		return s, d.errorf(-1, dberr.InsufficientPrivilege, "permission denied to set parameter \"%s\"", set.Name)
	case set.Default:
		return s, nil
	case set.FromNow && d.Setting != nil:
		s.Value = d.Setting(set.Name)
		return s, nil
	}
	if s.Value, err = settings.Text(set); err == nil && set.Name != "role" && set.Name != "session_authorization" {
		_, err = settings.Check(set.Name, "", s.Value)
	}
	return s, err
}

// PositionOf implements routinedef.Binder.
func (d *routineDefiner) PositionOf(offset int) int { return d.charPosition(offset) }

// Warn implements routinedef.AggregateBinder.
func (d *routineDefiner) Warn(format string, args ...any) {
	addWarning(d.plan, dberr.SyntaxError, format, args...)
}

// CheckLiteral implements routinedef.AggregateBinder.
func (d *routineDefiner) CheckLiteral(text string, t value.Type) error {
	_, err := d.coerce(&expr.Const{Value: value.NewString(value.Unknown, text), Typ: unknownType}, t, expr.Explicit, -1)
	return err
}

// ResolveStep implements routinedef.AggregateBinder.
func (d *routineDefiner) ResolveStep(name *ast.TypeName, args []catalog.DeclaredType) (none routinedef.Step, _ error) {
	candidates, err := d.routinesAndBuiltins(name.Schema, name.Name)
	if err != nil {
		return none, err
	}
	step, err := routinedef.FindStep(candidates, joinSchemaName(name.Schema, name.Name), args)
	if err == nil && d.Privileges != nil {
		own := newBinder(d.Context, "")
		own.needFunction(expr.FuncID(step.ID))
		err = own.checkNeeds()
	}
	return step, err
}

// routinesAndBuiltins is like routinesOnPath, but includes the built-in functions.
func (b *binder) routinesAndBuiltins(schema, name string) ([]*catalog.Routine, error) {
	if schema != "" && !b.hasSchema(schema) {
		return nil, b.noSchema(schema, -1)
	}
	all, err := b.routinesOnPath(schema, name)
	if b.checkCallable(&ast.Func{Schema: schema, Name: name}) != nil {
		return all, err
	}
	first := slices.IndexFunc(all, func(r *catalog.Routine) bool { return schema != "" || routinedef.Rank(b.SearchPath, r.Schema) > 0 })
	if first < 0 {
		first = len(all)
	}
	return slices.Insert(all, first, routinedef.Builtins(name)...), err
}

// findRoutine finds the routine that a signature names. as is the kind of object that the statement names.
// A built-in function is described by a record that is not in the catalog.
func (b *binder) findRoutine(sig *ast.Signature, as ast.ObjectType) (*catalog.Routine, error) {
	candidates, err := b.routinesAndBuiltins(sig.Name.Schema, sig.Name.Name)
	if err != nil {
		return nil, err
	}
	return routinedef.Find(candidates, sig, as, (&routineDefiner{binder: b}).ResolveType)
}

// findOwnedRoutine returns a copy of the routine that a statement changes, and checks that the current
// role owns it.
func (b *binder) findOwnedRoutine(sig *ast.Signature, as ast.ObjectType) (*catalog.Routine, error) {
	r, err := b.findRoutine(sig, as)
	if err == nil {
		err = b.authorizer().OwnsRoutine(r)
	}
	if err != nil {
		return nil, err
	}
	if !catalog.IsRoutineID(r.ID) {
		return nil, b.unsupportedError(-1, "built-in function %s cannot be changed", r.Signature())
	}
	return r.Clone(), nil
}

// revealTypes replaces the placeholders for the names of user-defined types in a message.
func (b *binder) revealTypes(text string) string {
	return value.Reveal(text, shownTypeNames{b.Snapshot, b})
}

// shownTypeNames gives types the names that the binder's messages show.
type shownTypeNames struct {
	*catalog.Snapshot
	b *binder
}

// TypeName implements value.Types.
func (n shownTypeNames) TypeName(ref uint32) string {
	if t := n.Type(catalog.ID(ref)); t != nil {
		return n.b.displayName(t.Schema, t.Name)
	}
	return ""
}

// displayRoutine returns the name and the input types of a routine as messages show them.
func (b *binder) displayRoutine(r *catalog.Routine) string {
	return b.displayName(r.Schema, r.Name) + b.revealTypes(r.InputTypes())
}

func putRoutine(p *physical.Prepared, r *catalog.Routine) {
	p.Changes = []*catalog.Change{{Record: new(catalog.Routines.Put(r))}}
}

// planCreateRoutine plans CREATE FUNCTION and CREATE PROCEDURE. The executor checks the body.
func (b *binder) planCreateRoutine(p *physical.Prepared, q *ast.CreateRoutine) error {
	schema, err := b.schemaForNewObject(&ast.Name{At: -1, Schema: q.Name.Schema, Name: q.Name.Name})
	if err != nil {
		return err
	}
	d := &routineDefiner{binder: b, plan: p}
	r, err := routinedef.Define(d, q)
	if err != nil {
		return err
	}
	slices.Sort(d.uses)
	r.Schema, r.DefaultsUse = schema, slices.Compact(d.uses)
	if q.Atomic || q.Return != nil {
		if r.Body, err = b.defineBody(r, q); err != nil {
			return err
		}
	}
	return b.createOrReplace(p, r, q.Replace)
}

// planCreateAggregate plans CREATE AGGREGATE.
func (b *binder) planCreateAggregate(p *physical.Prepared, q *ast.CreateAggregate) error {
	schema, err := b.schemaForNewObject(&ast.Name{At: -1, Schema: q.Name.Schema, Name: q.Name.Name})
	if err != nil {
		return err
	}
	r, err := routinedef.DefineAggregate(&routineDefiner{binder: b, plan: p}, q)
	if err != nil {
		return err
	}
	r.Schema = schema
	return b.createOrReplace(p, r, q.Replace)
}

// createOrReplace plans to store a new definition. It keeps the identity, the owner and the comment of the
// routine that it replaces.
func (b *binder) createOrReplace(p *physical.Prepared, r *catalog.Routine, replace bool) error {
	p.Command, r.Owner = "CREATE "+strings.ToUpper(string(r.Kind)), b.User
	putRoutine(p, r)
	named := routinedef.InSchema(b.Snapshot, r.Schema, r.Name)
	at := slices.IndexFunc(named, r.SameInputs)
	if at < 0 {
		return nil
	}
	old := named[at]
	if !replace {
		return b.errorf(-1, dberr.DuplicateFunction, "function \"%s\" already exists with same argument types", r.Name)
	}
	r.ID, r.Version, r.Owner, r.Comment = old.ID, old.Version, old.Owner, old.Comment
	if err := cmp.Or(b.authorizer().OwnsRoutine(old), routinedef.CheckReplacement(old, r, b.displayRoutine(old))); err != nil {
		return err
	}
	putRoutine(p, r) // The key of the record follows the ID.
	return b.checkExpansionsUnchanged(r)
}

// planAlterRoutine plans ALTER FUNCTION, PROCEDURE, ROUTINE and AGGREGATE.
func (b *binder) planAlterRoutine(p *physical.Prepared, q *ast.AlterRoutine) error {
	r, err := b.findOwnedRoutine(&q.Routine, q.Type)
	if err != nil {
		return err
	}
	p.Command = "ALTER " + string(q.Type)
	putRoutine(p, r)
	switch {
	case q.Owner != "":
		r.Owner, err = b.resolveRole(q.Owner)
		return err
	case q.Options != nil && r.Kind == catalog.Aggregate:
		return b.errorf(-1, dberr.WrongObjectType, "\"%s\" is an aggregate function", r.Name)
	case q.Options != nil:
		if err := routinedef.Alter(&routineDefiner{binder: b, plan: p}, r, q.Options); err != nil {
			return err
		}
		return b.checkExpansionsUnchanged(r)
	case q.SetSchema != "":
		if err := b.checkSetSchema(r.Schema, q.SetSchema); err != nil || q.SetSchema == r.Schema {
			return err
		}
	}
	r.Schema, r.Name = cmp.Or(q.SetSchema, r.Schema), cmp.Or(q.RenameTo, r.Name)
	if slices.ContainsFunc(routinedef.InSchema(b.Snapshot, r.Schema, r.Name), r.SameInputs) {
		return b.errorf(-1, dberr.DuplicateFunction, "function %s already exists in schema \"%s\"", strings.ReplaceAll(r.Signature(), ",", ", "), r.Schema)
	}
	return nil
}

// planCommentRoutine plans COMMENT ON FUNCTION, PROCEDURE, ROUTINE and AGGREGATE.
func (b *binder) planCommentRoutine(p *physical.Prepared, q *ast.CommentRoutine) error {
	r, err := b.findOwnedRoutine(&q.Routine, q.Type)
	if err == nil {
		p.Command, r.Comment = "COMMENT", q.Text
		putRoutine(p, r)
	}
	return err
}

// defineBody binds a RETURN or BEGIN ATOMIC body, and returns its stored form.
func (b *binder) defineBody(r *catalog.Routine, q *ast.CreateRoutine) (*catalog.View, error) {
	statements := q.Body
	if q.Return != nil {
		statements = []ast.Stmt{&ast.Select{At: ast.At(startOffset(q.Return)), Targets: []ast.Target{{X: q.Return}}}}
	}
	d := &definition{swaps: map[any]any{}, view: catalog.View{Types: map[string]catalog.ID{}}}
	var texts []string
	for _, stmt := range statements {
		switch s := stmt.(type) {
		case *ast.Insert, *ast.Update, *ast.Delete:
		case *ast.Select:
			if ast.TableAs(s) != nil {
				return nil, b.unsupportedError(-1, "SELECT INTO is not yet supported in unquoted SQL function body")
			}
		default:
			word, _, _ := strings.Cut(b.text[stmt.Pos():], " ")
			return nil, b.unsupportedError(-1, "%s is not yet supported in unquoted SQL function body", strings.ToUpper(word))
		}
		own, err := b.bindInBody(r, stmt, d)
		if err != nil {
			return nil, err
		}
		texts = append(texts, own.storeInBody(stmt, d))
	}
	d.view.Query = strings.Join(texts, ";\n")
	return &d.view, nil
}

// bindInBody binds one statement of the body of r with a new binder, which it returns.
func (b *binder) bindInBody(r *catalog.Routine, stmt ast.Stmt, d *definition) (*binder, error) {
	own := newBinder(b.Context, b.text)
	for _, p := range r.Inputs() {
		own.params = append(own.params, p.Type)
	}
	own.routines.body, own.routines.parameters = d, own.parameterScope(r, own.params)
	if err := own.planStatement(&physical.Prepared{}, stmt); err != nil {
		return nil, err
	}
	if len(own.params) > len(r.Inputs()) {
		return nil, b.errorf(-1, dberr.UndefinedParameter, "there is no parameter $%d", len(own.params))
	}
	return own, nil
}

// storeInBody returns the stored text of a statement that b has bound, and adds what it refers to to d.
func (b *binder) storeInBody(stmt ast.Stmt, d *definition) string {
	qualify := func(n *ast.Name, mayBeCTE bool) {
		isCTE := mayBeCTE && n.Schema == "" && slices.ContainsFunc(b.allCTEs, func(c *withQuery) bool { return c.Name == n.Name })
		c, _, schema, err := b.lookupRelation(n)
		if isCTE || err != nil || schema == "" {
			return
		}
		if *n = (ast.Name{Schema: schema, Name: n.Name}); c == nil {
			return
		}
		source := catalog.ViewSource{ID: c.ID, Alias: viewdef.Qualified(schema, c.Name)}
		for _, need := range b.needs {
			if need.Table.ID == c.ID {
				source.Columns = append(source.Columns, need.Columns...)
			}
		}
		d.view.Sources = append(d.view.Sources, source)
	}
	return format.Statement(stmt, func(node any) any {
		switch n := node.(type) {
		case *ast.Table:
			n = new(*n)
			qualify(&n.Name, true)
			return n
		case *ast.GraphTable:
			n = new(*n)
			qualify(&n.Graph, false)
			return n
		case *ast.Insert:
			n = new(*n)
			qualify(&n.Table, true)
			return n
		case *ast.TypeName:
			col, _ := b.declaredType(n)
			id, array := catalog.ElemOID(col.TypeOID())
			if t := b.Snapshot.Type(id); t != nil {
				d.recordType(n, t, array)
			}
		}
		return cmp.Or(d.swaps[node], node)
	})
}

// recordRoutineCall records the target of a call in the view or the body that is being defined. It casts
// the arguments to the types of the parameters, so that the printed call finds the same function.
func (b *binder) recordRoutineCall(c *boundCall, args []argument) {
	d := b.defining
	if d == nil && b.inViews == 0 {
		d = b.routines.body
	}
	if d == nil {
		return
	}
	stored := *c.Func
	stored.Schema, stored.Name, stored.Args = "", viewdef.AddRoutine(&d.view, c.routine.ID), slices.Clone(c.Func.Args)
	stored.Syntax, d.swaps[c.Func] = ast.PlainCall, &stored
	for _, a := range args {
		to := a.declared.Type
		if a.index < 0 || a.typ.Bare() == to.Bare() || expr.IsPolymorphic(to) || to.Kind == value.Record {
			continue
		}
		cast := &ast.Cast{X: stored.Args[a.index], Type: b.nameOfType(d, a.declared)}
		if stored.Args[a.index] = cast; len(c.args)-a.index <= len(c.shape.Names) {
			named := *cast.X.(*ast.NamedArg)
			cast.X, named.X, stored.Args[a.index] = named.X, cast, &named
		}
	}
}

// nameOfType returns the name by which a stored query refers to a type.
func (b *binder) nameOfType(d *definition, declared catalog.DeclaredType) *ast.TypeName {
	id, array := catalog.ElemOID(declared.OID())
	if t := b.Snapshot.Type(id); t != nil {
		n := &ast.TypeName{}
		d.recordType(n, t, array)
		return d.swaps[n].(*ast.TypeName)
	}
	x, _ := sql.ParseExpr("NULL::" + value.FormatType(declared.Type))
	n := x.(*ast.Cast).Type
	n.Mods = nil // The names of char and bit imply a length.
	return n
}
