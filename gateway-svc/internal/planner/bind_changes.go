package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// changeArgs holds the arguments of a physical.ChangeRead. Those that the statement omits are nil.
type changeArgs [physical.ChangeArgs]ast.Expr

// changeParams names the parameters of CHANGES, in the order of the arguments of a physical.ChangeRead.
var changeParams = []string{"stream", "after", "snapshot", "max_events", "progress"}

var changeArgTypes = [physical.ChangeArgs]value.Kind{
	physical.StreamArg: value.Text, physical.AfterArg: value.Text, physical.SnapshotArg: value.Bool,
	physical.MaxEventsArg: value.Int8, physical.ProgressArg: value.Bool, physical.WaitArg: value.Interval,
}

// changesCall returns the call in a FROM item if it is the table function CHANGES, and nil otherwise. A
// user-defined function with that name takes precedence.
func (b *binder) changesCall(item ast.TableExpr) *ast.Func {
	t, ok := item.(*ast.FuncTable)
	if !ok {
		return nil
	}
	call, ok := t.Funcs[0].Func.(*ast.Func)
	if !ok || call.Name != "changes" || call.Schema != "" && call.Schema != "pg_catalog" {
		return nil
	}
	isVisible := func(r *catalog.Routine) bool { return slices.Contains(b.SearchPath, r.Schema) }
	if call.Schema == "" && slices.ContainsFunc(b.Snapshot.RoutinesNamed(call.Name), isVisible) {
		return nil
	}
	return call
}

// noteChangeRead passes the clauses of a query that only reads a change stream or a topic to that read.
func (b *binder) noteChangeRead(s *scope, q *ast.Select) error {
	if len(q.From) == 1 {
		if _, topic := b.asTopicRead(s, q.From[0]).(*ast.Changes); topic || b.changesCall(q.From[0]) != nil {
			s.changeQuery = q
			return nil
		}
	}
	if q.Wait != nil {
		return b.errorf(startOffset(q.Wait), dberr.SyntaxError, "WAIT is allowed only in a query whose FROM clause is one change stream or topic")
	}
	return nil
}

// directLimit returns the LIMIT of a query if each row of its FROM clause is one row of its result.
func directLimit(q *ast.Select) ast.Expr {
	isComputed := func(t ast.Target) bool {
		_, column := t.X.(*ast.ColumnRef)
		return !column
	}
	if q.Where != nil || q.GroupBy != nil || q.Having != nil || q.Distinct || q.OrderBy != nil || q.Offset != nil || slices.ContainsFunc(q.Targets, isComputed) {
		return nil
	}
	switch q.Limit.(type) {
	case *ast.Literal, *ast.Param:
		return q.Limit
	}
	return nil
}

// bindChanges binds a call that changesCall has returned. Its results are those of fromItem.
func (b *binder) bindChanges(s *scope, t *ast.FuncTable, call *ast.Func, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	if len(t.Funcs) > 1 || t.Ordinality || len(t.Defs)+len(t.Funcs[0].Defs) > 0 || call.Variadic || call.Distinct || call.OrderBy != nil {
		return nil, nil, false, b.unsupportedError(call.Pos(), "CHANGES must be a plain call, without ROWS FROM, WITH ORDINALITY or a column definition list")
	}
	var args changeArgs
	for at, arg := range call.Args {
		if named, ok := arg.(*ast.NamedArg); ok {
			at, arg = slices.Index(changeParams, named.Name), named.X
		}
		if at < 0 || at >= len(changeParams) || args[at] != nil {
			return nil, nil, false, b.errorf(startOffset(arg), dberr.UndefinedFunction, "CHANGES does not have this argument, or it is given twice").
				WithHint("Its arguments are stream, after, snapshot, max_events and progress.")
		}
		args[at] = arg
	}
	if args[physical.StreamArg] == nil {
		return nil, nil, false, b.errorf(call.Pos(), dberr.UndefinedFunction, "CHANGES needs the name of a change stream")
	}
	return b.bindChangeRead(s, left, nil, args, call.Name, &t.Alias)
}

// bindTopicRead binds TOPIC name. Its results are those of fromItem.
func (b *binder) bindTopicRead(s *scope, t *ast.Changes, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	topic, err := b.findRelation(t.Topic)
	if err != nil {
		return nil, nil, false, err
	}
	if !topic.IsTopic() {
		return nil, nil, false, b.errorf(t.Topic.Pos(), dberr.WrongObjectType, "\"%s\" is not a topic", topic.Name)
	}
	// The read checks the topic for every batch. It must not hold a table lock while it waits.
	b.tables = slices.DeleteFunc(b.tables, func(t plan.Table) bool { return t.ID == topic.ID && b.modes[t.ID] == 0 })
	return b.bindChangeRead(s, left, topic, changeArgs{physical.AfterArg: t.After}, topic.Name, &t.Alias)
}

// bindChangeRead binds the read of a topic or, if topic is nil, of the change stream that args names.
func (b *binder) bindChangeRead(s *scope, left []*scopeItem, topic *catalog.Collection, args changeArgs, name string, alias *ast.Alias) (logical.Rel, []*scopeItem, bool, error) {
	if b.defining != nil || b.routines.body != nil {
		return nil, nil, false, b.unsupportedError(-1, "a view, a policy or a function with an SQL-standard body cannot read a change stream or a topic")
	}
	if q := s.changeQuery; q != nil {
		args[physical.WaitArg] = q.Wait
		args[physical.MaxEventsArg] = cmp.Or(args[physical.MaxEventsArg], directLimit(q))
	}
	around := lateralScope(s, left, true)
	around.clause = clauseFunctionFrom
	r, lateral := &logical.Source{}, false
	for i, arg := range args {
		x, err := b.bindChangeArg(around, arg, value.Of(changeArgTypes[i]))
		if err != nil {
			return nil, nil, false, err
		}
		r.Args, lateral = append(r.Args, x), lateral || refersTo(x, left)
	}
	columns, id := physical.StreamColumns, catalog.ID(0)
	if topic != nil {
		columns, id = physical.TopicColumns, topic.ID
	}
	for _, c := range columns {
		r.Out = append(r.Out, b.opt.NewColumn(c.Name, c.Type))
	}
	types := logical.TypesOf(r.Out)
	r.Node = func(args []exec.Compiled) physical.Node {
		return &physical.ChangeRead{Topic: id, Args: args, Out: types}
	}
	s.correlated = s.correlated || around.correlated
	it := itemOf(name, "", r.Out)
	return r, []*scopeItem{it}, lateral, b.applyAlias(it, alias, name)
}

func (b *binder) bindChangeArg(s *scope, arg ast.Expr, to value.Type) (expr.Expr, error) {
	if arg == nil {
		return &expr.Const{Typ: to}, nil
	}
	x, err := b.bindExpr(s, arg)
	if err != nil {
		return nil, err
	}
	if t := x.Type(); !isUntyped(t) && !expr.CanCast(t, to, expr.Assignment) {
		return nil, b.errorf(startOffset(arg), dberr.DatatypeMismatch, "the argument must be type %s, not type %s", value.FormatType(to), value.FormatType(t))
	}
	return b.coerce(x, to, expr.Assignment, startOffset(arg))
}
