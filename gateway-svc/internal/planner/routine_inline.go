package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/routinedef"
	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// The binder replaces the call of a function by the function's body if that is only an expression. It
// binds the body once for each statement and combination of argument types, into a template whose
// parameters stand for the arguments. Shards can then evaluate the result, and indexes can serve it.

const (
	// maxInlined is the number of nodes in the largest expression that replaces a call.
	maxInlined = 2000
	// maxInlineDepth limits the nesting of functions that are inlined into each other.
	maxInlineDepth = 32
)

// template is the bound body of a function.
type template struct {
	args []value.Type
	// body is nil if the function cannot be inlined, and while it is being bound, which ends recursion.
	body expr.Expr
	// binder has bound the body, and has collected what a plan that contains it depends on.
	binder *binder
}

// templateCache holds the templates of one statement, by function.
type templateCache struct {
	known map[catalog.ID][]*template
	depth int
}

// invokeOrInline makes the statement require the privilege to execute r. It returns the body of r in
// place of the call if it can, unless keep is set.
func (b *binder) invokeOrInline(r *catalog.Routine, call *expr.Call, keep bool) expr.Expr {
	b.needFunction(expr.FuncID(r.ID))
	if !keep {
		if x := b.inline(r, call); x != nil {
			return x
		}
	}
	b.markInvoked(r.ID)
	return call
}

// inline returns the body of r with the arguments of the call, or nil if that could change the result.
func (b *binder) inline(r *catalog.Routine, call *expr.Call) expr.Expr {
	// The body can repeat or skip an argument, which must make no difference.
	if slices.ContainsFunc(call.Args, func(x expr.Expr) bool { return expr.IsVolatile(x) || logical.HasSubquery(x) }) {
		return nil
	}
	t := b.templateFor(r, call)
	if t.body == nil {
		return nil
	}
	used := make([]bool, len(call.Args))
	x, _ := expr.Rewrite(t.body, func(x expr.Expr) (expr.Expr, error) {
		if p, ok := x.(*expr.Param); ok {
			used[p.Index], x = true, call.Args[p.Index]
		}
		return x, nil
	})
	for i, arg := range call.Args {
		if checked, _ := expr.GuardOf(arg); checked != nil && !used[i] {
			return nil
		}
	}
	room := maxInlined
	if expr.Walk(x, func(expr.Expr) bool { room--; return room >= 0 }); room < 0 || b.countCopy(x) != nil {
		return nil
	}
	for _, n := range t.binder.needs {
		b.findOrAddNeed(n)
	}
	for id := range t.binder.routines.invoked {
		b.markInvoked(id)
	}
	for _, table := range t.binder.tables {
		b.addDependency(b.Snapshot.Collection(table.ID))
	}
	b.names, b.callsOnce = append(b.names, t.binder.names...), b.callsOnce || t.binder.callsOnce
	return x
}

// templateFor returns the template of r for the argument types of a call.
func (b *binder) templateFor(r *catalog.Routine, call *expr.Call) *template {
	if b.routines.templates == nil {
		b.routines.templates = &templateCache{known: map[catalog.ID][]*template{}}
	}
	cache, t := b.routines.templates, &template{}
	for _, x := range call.Args {
		t.args = append(t.args, x.Type().Bare())
	}
	if at := slices.IndexFunc(cache.known[r.ID], func(o *template) bool { return slices.Equal(o.args, t.args) }); at >= 0 {
		return cache.known[r.ID][at]
	}
	c := b.contextOfBody(r)
	if c == nil || cache.depth == maxInlineDepth {
		return t
	}
	cache.known[r.ID] = append(cache.known[r.ID], t)
	formula := routinedef.FormulaOf(b.Snapshot, r)
	if formula == nil {
		return t
	}
	t.binder = newBinder(c, "")
	if t.binder.params = slices.Clone(t.args); r.Settings == nil {
		t.binder.routines.templates = cache
	} else { // The templates of other functions depend on the search path.
		t.binder.routines.templates = &templateCache{known: map[catalog.ID][]*template{r.ID: {t}}, depth: max(cache.depth+1, maxInlineDepth-3)}
	}
	cache.depth++
	body, err := t.binder.bindFormula(t.binder.parameterScope(r, t.args), formula, r, call.Typ)
	cache.depth--
	if err == nil && len(t.binder.params) == len(t.args) && canReplaceCall(r, body) {
		t.body = withStrictness(r, body, t.args)
	}
	return t
}

// contextOfBody returns the context in which the body of r is bound, or nil if it is not known.
func (b *binder) contextOfBody(r *catalog.Routine) *Context {
	s := b.routines.session
	c := &Context{
		Snapshot: s.Snapshot, SearchPath: s.SearchPath, Implied: s.Implied, Temp: s.Temp, User: s.User, Privileges: s.Privileges,
		Database: s.Database, Virtual: s.Virtual, Meter: s.Meter,
	}
	switch {
	case s.User == "": // The action of a foreign key is planned without a session.
		return nil
	case r.Settings == nil:
		return c
	case len(r.Settings) > 1 || r.Settings[0].Name != "search_path":
		return nil
	}
	c.SearchPath, c.Implied = nil, 0
	settings.EachName(r.Settings[0].Value, func(schema string) { c.SearchPath = append(c.SearchPath, schema) })
	if slices.ContainsFunc(c.SearchPath, func(schema string) bool { return schema == "$user" || b.needSchemaIn(c, schema) != nil }) {
		return nil
	}
	return c
}

// needSchemaIn returns an error unless the user of c may look up names in a schema.
func (b *binder) needSchemaIn(c *Context, schema string) error {
	return newBinder(c, "").needSchema(schema, -1)
}

// parameterScope returns the scope in which the names of the inputs of r are parameters of the given
// types.
func (b *binder) parameterScope(r *catalog.Routine, types []value.Type) *scope {
	all := &scopeItem{name: r.Name, byQualifiedName: true, byBareName: true}
	s := &scope{items: []*scopeItem{all}}
	for i, p := range r.Inputs() {
		if p.Name == "" {
			continue
		}
		x := &expr.Param{Index: i, Typ: types[i]}
		if all.cols = append(all.cols, scopeCol{name: p.Name, typ: x.Typ, merged: x}); !isComposite(x.Typ) {
			continue
		}
		row, fields := b.fieldsOf(x), &scopeItem{name: p.Name, byQualifiedName: true}
		for k, field := range row.Fields {
			fields.cols = append(fields.cols, scopeCol{name: row.Names[k], typ: field.Type(), merged: field})
		}
		s.items = append(s.items, fields)
	}
	return s
}

// bindFormula binds the body of r as an expression of the result type.
func (b *binder) bindFormula(s *scope, f *routinedef.Formula, r *catalog.Routine, result value.Type) (expr.Expr, error) {
	x, err := b.bindExpr(s, f.Result)
	if err == nil && r.Language == catalog.SQL {
		x, err = b.defaultToText(x, -1)
	}
	if err == nil {
		x, err = b.coerce(x, result, expr.Assignment, -1)
	}
	if err != nil || len(f.Cases) == 0 {
		return x, err
	}
	choice := &expr.Case{Whens: make([]expr.When, len(f.Cases)), Else: x, Typ: result}
	for i, c := range f.Cases {
		if choice.Whens[i].Cond, err = b.bindCondition(s, c.Cond, "IF"); err != nil {
			return nil, err
		}
		if choice.Whens[i].Then, err = b.bindFormula(s, c.Then, r, result); err != nil {
			return nil, err
		}
	}
	return choice, nil
}

// canReplaceCall reports whether the bound body of r behaves like a call of r.
func canReplaceCall(r *catalog.Routine, body expr.Expr) bool {
	recursive := false
	expr.Invokes(body, func(c *expr.Call) { recursive = recursive || catalog.ID(c.Invoke.Routine) == r.ID })
	if r.Settings != nil { // The SET clause would not apply to the expression.
		return isRepeatable(body)
	}
	return !recursive && (r.Volatility == catalog.Volatile || !expr.IsVolatile(body))
}

// withStrictness makes the body of a strict function yield NULL for a NULL argument.
func withStrictness(r *catalog.Routine, body expr.Expr, args []value.Type) expr.Expr {
	var missing []expr.Expr
	for i := 0; r.Strict && i < len(args); i++ {
		if arg := (&expr.Param{Index: i, Typ: args[i]}); expr.IsVolatile(body) || !nullWith(body, arg) {
			missing = append(missing, isNullValue(arg))
		}
	}
	if missing == nil {
		return body
	}
	cond := missing[0]
	if len(missing) > 1 {
		cond = &expr.Or{Args: missing}
	}
	return &expr.Case{Whens: []expr.When{{Cond: cond, Then: &expr.Const{Typ: body.Type()}}}, Else: body, Typ: body.Type()}
}

// isRepeatable reports whether a shard always computes the same value for x. That holds for immutable
// built-in functions, and for concat, concat_ws and array_to_string if they only join text.
func isRepeatable(x expr.Expr) bool {
	isText := func(x expr.Expr) bool {
		t := x.Type()
		return slices.Contains([]value.Kind{value.Text, value.Varchar}, t.Kind) || slices.Contains([]value.Kind{value.Text, value.Varchar}, t.Elem)
	}
	x, _ = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		c, ok := x.(*expr.Call)
		if ok && slices.Contains([]string{"concat", "concat_ws", "array_to_string"}, expr.Lookup(c.Func).Name) && allOf(c.Args, isText) {
			return &expr.Coalesce{Args: c.Args, Typ: c.Typ}, nil
		}
		return x, nil
	})
	return expr.VolatilityOf(x) == expr.Immutable
}
