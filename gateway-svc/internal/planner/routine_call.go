package planner

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/routinedef"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// routineCalls is the part of a binder's state that concerns user-defined functions.
type routineCalls struct {
	// session is the context in which the statement runs, even while a view is bound. The names in the
	// body of a function resolve in it.
	session *Context
	// invoked has the functions that are called without being inlined.
	invoked map[catalog.ID]bool
	// inFrom is the call that is being bound as an item of FROM.
	inFrom *ast.Func
	// view is the stored query that is being bound. Its calls keep their targets.
	view *catalog.View
	// storing is set while an expression for the catalog is bound. Its calls are not inlined.
	storing bool
	// body collects the calls of a RETURN or BEGIN ATOMIC body.
	body *definition
	// parameters is the scope of the parameter names in that body.
	parameters *scope
	templates  *templateCache
}

// routinesOnPath returns the user-defined routines that a possibly qualified name can refer to, in the
// order of the search path.
func (b *binder) routinesOnPath(schema, name string) ([]*catalog.Routine, error) {
	if b.Snapshot == nil {
		return nil, nil
	}
	if schema == "" {
		return routinedef.OnPath(b.Snapshot, b.SearchPath, name), nil
	}
	if schema = b.schemaOf(schema); b.isOtherSessionsTemp(schema) || b.Snapshot.SchemaNamed(schema) == nil {
		return nil, nil
	}
	found := routinedef.InSchema(b.Snapshot, schema, name)
	if v := b.routines.view; v != nil {
		found = slices.DeleteFunc(found, func(r *catalog.Routine) bool { return !slices.Contains(v.Routines, r.ID) })
	}
	return found, b.needSchema(schema, -1)
}

// resolveRoutineCall binds the arguments of a call in s, and chooses among the candidates and the
// built-in functions of that name. procedure is set for CALL.
func (b *binder) resolveRoutineCall(s *scope, e *ast.Func, candidates []*catalog.Routine, procedure bool) (c boundCall, err error) {
	if c, err = b.bindArguments(s, e); err != nil {
		return c, err
	}
	for i, name := range c.shape.Names {
		if slices.Contains(c.shape.Names[:i], name) {
			return c, b.errorf(e.Args[len(e.Args)-len(c.shape.Names)+i].Pos(), dberr.SyntaxError, "argument name \"%s\" used more than once", name)
		}
	}
	types, shape := slices.Clone(c.types), c.shape
	shape.OnlyDefined, shape.Domains = b.checkCallable(e) != nil, make([]uint32, len(types))
	for i, x := range c.args {
		if oid := b.declaredOID(s, x); catalog.IsRowType(catalog.ID(oid)) && types[i].Kind == value.Record {
			types[i].Ref = oid
		} else if oid != types[i].OID() {
			shape.Domains[i] = oid
		}
	}
	for _, r := range candidates {
		rank := 1
		if e.Schema == "" {
			rank = routinedef.Rank(b.SearchPath, r.Schema)
		}
		shape.Defined = append(shape.Defined, routinedef.Overload(r, rank, procedure))
	}
	if c.match, err = expr.ResolveFunc(e.Name, types, shape); err != nil {
		return c, b.withPosition(inWordsOfCall(err, e, procedure), e.Pos())
	}
	if f := c.match.Func; f != nil && f.Defined != nil {
		c.routine, c.types = b.Snapshot.Routine(catalog.ID(f.ID)), types
	}
	switch isProcedure := c.routine != nil && c.routine.Kind == catalog.Procedure; {
	case isProcedure && !procedure:
		return c, b.errorf(e.Pos(), dberr.WrongObjectType, "%s is a procedure", c.signature()).WithHint("To call a procedure, use CALL.")
	case procedure && !isProcedure:
		return c, b.errorf(e.Pos(), dberr.WrongObjectType, "%s is not a procedure", c.signature()).WithHint("To call a function, use SELECT.")
	}
	return c, nil
}

func (c *boundCall) signature() string {
	names := make([]string, len(c.types))
	for i, t := range c.types {
		names[i] = value.FormatType(t.Bare())
	}
	return joinSchemaName(c.Schema, c.Name) + "(" + strings.Join(names, ", ") + ")"
}

// inWordsOfCall adapts an error of expr.ResolveFunc to a qualified name and to CALL.
func inWordsOfCall(err error, e *ast.Func, procedure bool) error {
	failed, ok := dberr.As(err)
	if !ok || failed.Code != dberr.UndefinedFunction && failed.Code != dberr.AmbiguousFunction {
		return err
	}
	out, noun := *failed, "function"
	if procedure {
		noun = "procedure"
	}
	out.Message = noun + " " + joinSchemaName(e.Schema, strings.TrimPrefix(out.Message, "function "))
	out.Hint = strings.Replace(out.Hint, "function", noun, 1)
	return &out
}

// bindRoutineCall binds the call of a name that user-defined routines have.
func (b *binder) bindRoutineCall(s *scope, e *ast.Func, candidates []*catalog.Routine) (expr.Expr, error) {
	inFrom := b.routines.inFrom == e
	aggregate := slices.ContainsFunc(candidates, isAggregate) || b.checkCallable(e) == nil &&
		slices.ContainsFunc(expr.FunctionsNamed(e.Name), func(f *expr.Overload) bool { return f.Kind == expr.KindAggregate && len(f.Args) == len(e.Args) })
	inner := s
	switch {
	case e.Over != nil && s.windows == nil:
		return nil, b.windowNotAllowed(s, e)
	case e.WithinGroup && expr.IsAggregate(e.Name):
		return b.bindBuiltinCall(s, e)
	case e.Over != nil:
		inner = s.inWindow("window function calls")
	case aggregate:
		inner = s.inAggregate()
	}
	defer func() { s.correlated = s.correlated || inner.correlated }()
	c, err := b.resolveRoutineCall(inner, e, candidates, false)
	if err != nil {
		return nil, err
	}
	switch aggregate = c.match.Func != nil && c.match.Func.Kind == expr.KindAggregate; {
	case e.Over != nil && c.routine != nil && !aggregate:
		return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "OVER specified, but %s is not a window function nor an aggregate function", e.Name)
	case e.Over != nil:
		return b.windowCall(s, inner, &c, aggregate)
	case aggregate:
		return b.bindAggregate(s, inner, &c)
	case c.routine == nil:
		return b.builtinCall(s, &c)
	}
	call, err := b.buildInvoke(&c)
	if err != nil || inFrom {
		return call, err
	}
	if c.routine.ReturnsSet {
		return b.addRoutineSet(s, &c, call)
	}
	keep := b.defining != nil || b.routines.storing || s.clause == clauseDefault
	x := b.invokeOrInline(c.routine, call, keep)
	if result := c.routine.Result; result.Domain != 0 && !keep {
		return b.withDomainChecks(&catalog.Column{Type: result.Type, Domain: result.Domain}, x)
	}
	return x, nil
}

func isAggregate(r *catalog.Routine) bool { return r.Kind == catalog.Aggregate }

// buildInvoke returns the call of a function or procedure that is not an aggregate.
func (b *binder) buildInvoke(c *boundCall) (*expr.Call, error) {
	if err := b.refuseAggregateSyntax(c.Func); err != nil {
		return nil, err
	}
	if c.routine.Result.Type.Kind == value.Trigger {
		return nil, b.unsupportedError(-1, "trigger functions can only be called as triggers")
	}
	args, types, err := b.arrangeArguments(c)
	if err != nil {
		return nil, err
	}
	call, err := b.newInvoke(c.routine, args, types, b.charPosition(c.Pos()))
	return call, b.withPosition(err, c.Pos())
}

// newInvoke returns a call of r whose arguments have the types of its inputs.
func (b *binder) newInvoke(r *catalog.Routine, args []expr.Expr, types expr.Polymorphism, pos int) (_ *expr.Call, err error) {
	target := &expr.Invoke{Name: r.Name}
	target.Routine = uint32(r.ID)
	for _, x := range args {
		target.Args = append(target.Args, x.Type())
	}
	if target.Result, err = types.Resolve(r.Result.Type); err != nil {
		return nil, err
	}
	b.dependOnRowType(target.Result)
	if outputs := r.Outputs(); len(outputs) > 1 || r.Kind == catalog.Procedure {
		for i, name := range routinedef.OutputColumns(r) {
			t, err := types.Resolve(outputs[i].Type)
			if err != nil {
				return nil, err
			}
			b.dependOnRowType(t)
			target.Columns = append(target.Columns, expr.SetColumn{Name: name, Type: t})
		}
	}
	return expr.NewInvoke(target, traitsOf(r), args, pos), nil
}

func traitsOf(r *catalog.Routine) expr.Traits {
	return expr.Traits{Volatility: expr.Volatility(r.Volatility[0]), Strict: r.Strict, RetSet: r.ReturnsSet}
}

// dependOnRowType makes the plan, and a view that is being defined, depend on the table whose row type t
// is.
func (b *binder) dependOnRowType(t value.Type) {
	if !catalog.IsRowType(catalog.ID(t.Ref)) || b.Snapshot.Type(catalog.ID(t.Ref)) == nil {
		return
	}
	table := b.Snapshot.Collection(b.Snapshot.Type(catalog.ID(t.Ref)).Relation())
	if b.addDependency(table); b.defining != nil {
		source := catalog.ViewSource{ID: table.ID}
		for _, c := range table.RowType().Columns {
			source.Columns = append(source.Columns, c.ID)
		}
		b.defining.view.Sources, b.defining.read = append(b.defining.view.Sources, source), append(b.defining.read, nil)
	}
}

// addRoutineSet adds the call of a set-returning function to a select list.
func (b *binder) addRoutineSet(s *scope, c *boundCall, call *expr.Call) (expr.Expr, error) {
	if s.sets == nil {
		return nil, b.setNotAllowed(s, c.Func)
	}
	b.needCalls(call)
	x := s.sets.add(b, call, c.Name)
	if row := outputRow(call); row != nil {
		b.noteRow(x.(*expr.Column).Index, row)
	}
	return x, nil
}

// outputRow returns the fields of the record that the output parameters of a call form, or nil if it has
// none.
func outputRow(call *expr.Call) *expr.RowCtor {
	if call.Invoke == nil || call.Invoke.Columns == nil {
		return nil
	}
	row := &expr.RowCtor{}
	for i, c := range call.Invoke.Columns {
		row.Names, row.Fields = append(row.Names, c.Name), append(row.Fields, &expr.Field{X: call, Index: i, Typ: c.Type})
	}
	return row
}

// routineInFrom returns a call in FROM as a set-returning call, and its columns. defs is the column
// definition list. name is the name for the column of a result that is not a row.
func (b *binder) routineInFrom(call *expr.Call, defs []ast.ColumnDef, name string, offset int) (_ *expr.Call, cols []catalog.Column, err error) {
	r, target := b.Snapshot.Routine(catalog.ID(call.Invoke.Routine)), *call.Invoke
	switch record := call.Typ == value.Of(value.Record); {
	case record && target.Columns == nil:
		if cols, err = b.definedColumns(defs, offset); err != nil {
			return nil, nil, err
		}
	case len(defs) > 0 && record:
		return nil, nil, b.errorf(defs[0].Pos(), dberr.SyntaxError, "a column definition list is redundant for a function with OUT parameters")
	case len(defs) > 0 && isComposite(call.Typ):
		return nil, nil, b.errorf(defs[0].Pos(), dberr.SyntaxError, "a column definition list is redundant for a function returning a named composite type")
	case len(defs) > 0:
		return nil, nil, b.errorf(defs[0].Pos(), dberr.SyntaxError, "a column definition list is only allowed for functions returning \"record\"")
	case record:
		for _, c := range target.Columns {
			cols = append(cols, catalog.Column{Name: c.Name, Type: c.Type})
		}
	case isComposite(call.Typ):
		fields, _ := b.Snapshot.Fields(call.Typ.Ref)
		for _, f := range fields {
			cols = append(cols, catalog.Column{Name: f.Name, Type: f.Type})
		}
	default:
		if outputs := r.Outputs(); len(outputs) == 1 {
			name = cmp.Or(outputs[0].Name, name)
		}
		cols = []catalog.Column{{Name: name, Type: call.Typ, Domain: r.Result.Domain}}
	}
	target.Columns, target.Expand = nil, call.Typ.Kind == value.Record
	for _, c := range cols {
		target.Columns = append(target.Columns, expr.SetColumn{Name: c.Name, Type: c.Type})
	}
	// A strict function that does not return a set yields a row of NULLs, so the call is not strict.
	call = expr.NewInvoke(&target, expr.Traits{Volatility: traitsOf(r).Volatility, RetSet: true}, call.Args, call.Pos)
	b.needCalls(call)
	return call, cols, nil
}

// planCall plans CALL. The plan computes the arguments, and the executor then runs the procedure.
func (b *binder) planCall(p *physical.Prepared, q *ast.Call) error {
	candidates, err := b.routinesOnPath(q.Func.Schema, q.Func.Name)
	if err != nil {
		return err
	}
	if q.Func.Schema != "" && !b.hasSchema(q.Func.Schema) {
		return b.noSchema(q.Func.Schema, q.Func.Pos())
	}
	c, err := b.resolveRoutineCall(&scope{clause: clauseCall}, b.withoutVoidParams(q.Func, true), candidates, true)
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(c.args, logical.HasSubquery); at >= 0 {
		return dberr.New(dberr.FeatureNotSupported, "cannot use subquery in CALL argument").At(subqueryPos(c.args[at]))
	}
	call, err := b.buildInvoke(&c)
	if err != nil {
		return err
	}
	b.needFunction(expr.FuncID(c.routine.ID))
	p.Call = &physical.Call{RoutineCall: call.Invoke.RoutineCall}
	for i, param := range c.routine.Params {
		if c.match.Order != nil {
			i = c.match.Order[i]
		}
		if param.Mode.IsOutput() {
			p.Call.Outputs = append(p.Call.Outputs, i)
		}
	}
	row := &logical.Project{Input: logical.OneRow{}, Exprs: call.Args}
	for _, x := range call.Args {
		row.Out = append(row.Out, b.opt.NewColumn("", x.Type()))
	}
	return b.planResult(p, row)
}

func errNoRoutine(id catalog.ID) error {
	return dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", id)
}

func (b *binder) markInvoked(id catalog.ID) {
	if b.routines.invoked == nil {
		b.routines.invoked = map[catalog.ID]bool{}
	}
	b.routines.invoked[id] = true
}

// callsRoutine reports whether what has been bound so far can run a user-defined function.
func (b *binder) callsRoutine() bool {
	return b.invokesAny(func(*catalog.Routine) bool { return true })
}

// callsVolatile is like callsRoutine for volatile functions.
func (b *binder) callsVolatile() bool {
	return b.invokesAny(func(r *catalog.Routine) bool { return r == nil || r.Volatility == catalog.Volatile })
}

// invokesAny goes by the required privileges, because those omit the stored expressions that the plan does
// not evaluate.
func (b *binder) invokesAny(selected func(*catalog.Routine) bool) bool {
	return b.routines.invoked != nil && slices.ContainsFunc(b.needs, func(n plan.RequiredPrivilege) bool {
		return b.routines.invoked[n.Function] && selected(b.Snapshot.Routine(n.Function))
	})
}
