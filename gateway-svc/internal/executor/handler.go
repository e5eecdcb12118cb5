package executor

import (
	"context"
	"reflect"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// handler is the entry of the statement table for syntax nodes of type S. Every field is optional.
type handler[S ast.Stmt] struct {
	// run executes the statement. If it is nil, the statement is planned and its plan is run.
	run func(*execution, context.Context, S) error
	// columns returns the result columns of a statement that is not planned.
	columns func(S) []rpcclient.Column
	// describe replaces columns for a statement whose description needs the session, or has more
	// than columns.
	describe func(*execution, context.Context, S) (*rpcclient.Description, error)
	// effect says whether the frontend may retry the statement when it loses this gateway. If it is
	// nil, defaultEffect applies.
	effect func(*execution, ast.Stmt) wire.Effect
	// takesParams marks the statements whose parameters and result columns come from their plan.
	takesParams bool
	// needsNoRole lets the statement run in a session whose current role is gone, so that the
	// session can return to a valid role.
	needsNoRole bool
}

// statementHandler is a handler for any type of node.
type statementHandler interface {
	nodeType() reflect.Type
	runStatement(context.Context, *execution, ast.Stmt) error
	describeStatement(context.Context, *execution, ast.Stmt) (*rpcclient.Description, error)
	effectOf(*execution, ast.Stmt) wire.Effect
	acceptsParams() bool
	runsWithoutRole() bool
}

var (
	// handlers indexes the statement table by node type. A statement whose plan is cached is not
	// parsed, so it never needs a handler.
	handlers = map[reflect.Type]statementHandler{}
	// defaultHandler leaves a statement to the planner.
	defaultHandler statementHandler = &handler[ast.Stmt]{}
)

// init fills handlers. A variable initializer cannot do so, because EXECUTE's handler uses the map.
func init() {
	for _, h := range statementHandlers() {
		handlers[h.nodeType()] = h
	}
}

// handlerOf returns the handler of stmt, which is nil for an empty statement.
func handlerOf(stmt ast.Stmt) statementHandler {
	if h, ok := handlers[reflect.TypeOf(stmt)]; ok {
		return h
	}
	return defaultHandler
}

func (h handler[S]) nodeType() reflect.Type { return reflect.TypeFor[S]() }
func (h handler[S]) acceptsParams() bool    { return h.takesParams }
func (h handler[S]) runsWithoutRole() bool  { return h.needsNoRole }

func (h handler[S]) runStatement(ctx context.Context, x *execution, stmt ast.Stmt) error {
	if h.run == nil {
		return x.runPlanned(ctx, stmt)
	}
	return h.run(x, ctx, stmt.(S))
}

func (h handler[S]) describeStatement(ctx context.Context, x *execution, stmt ast.Stmt) (*rpcclient.Description, error) {
	switch {
	case h.describe != nil:
		return h.describe(x, ctx, stmt.(S))
	case h.columns != nil:
		return &rpcclient.Description{Columns: h.columns(stmt.(S))}, nil
	case h.takesParams:
		return x.describePlan(ctx, stmt)
	}
	return &rpcclient.Description{Empty: stmt == nil}, nil
}

func (h handler[S]) effectOf(x *execution, stmt ast.Stmt) wire.Effect {
	if h.effect == nil {
		return x.defaultEffect()
	}
	return h.effect(x, stmt)
}

// withoutContext adapts a method that never waits to the signature of handler.run.
func withoutContext[S ast.Stmt](run func(*execution, S) error) func(*execution, context.Context, S) error {
	return func(x *execution, _ context.Context, s S) error { return run(x, s) }
}

// fixedColumns is handler.columns for a statement that always returns the same columns.
func fixedColumns[S ast.Stmt](columns []rpcclient.Column) func(S) []rpcclient.Column {
	return func(S) []rpcclient.Column { return columns }
}
