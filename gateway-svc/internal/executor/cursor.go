package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// runPrepare runs PREPARE. It plans the statement now in order to report errors early. The frontend
// stores the text.
func (x *execution) runPrepare(ctx context.Context, s *ast.Prepare) error {
	oids := make([]uint32, len(s.Types))
	for i, n := range s.Types {
		t, err := planner.TypeNamed(&planner.Context{Snapshot: x.view.snap, SearchPath: x.view.SearchPath()}, x.text, n)
		if err != nil {
			return err
		}
		oids[i] = t.OID()
	}
	text := x.text[s.Start:s.End]
	given, err := x.view.paramTypes(oids)
	if err != nil {
		return err
	}
	p, err := x.view.planStatement(ctx, x.text, s.Stmt, given)
	if err != nil {
		return err
	}
	oids = oids[:0] // Fix the parameter types now, even if the tables change later.
	for _, t := range p.Params {
		oids = append(oids, t.OID())
	}
	x.res.Session = append(x.res.Session, rpcclient.SessionAction{
		Prepare: &rpcclient.PreparedStatement{Name: s.Name, SQL: text, ParamTypes: oids, FromSQL: true},
	})
	return x.setTag("PREPARE")
}

// runExecute runs EXECUTE.
func (x *execution) runExecute(ctx context.Context, s *ast.Execute) error {
	return x.executeBy(ctx, s, x.dispatch)
}

// executeBy replaces the request by the prepared statement with its evaluated arguments, and calls
// run.
func (x *execution) executeBy(ctx context.Context, s *ast.Execute, run func(context.Context, ast.Stmt) error) error {
	prepared := x.req.Prepared
	if prepared == nil || prepared.Name != s.Name {
		x.res.NeedsPrepared = s.Name
		return nil
	}
	stmt, err := sql.ParseOneWithin(prepared.SQL, x.meter)
	if err != nil {
		return err
	}
	if !handlerOf(stmt).acceptsParams() {
		if len(s.Args) > 0 {
			return wrongCount(s, 0)
		}
		inner := *x.req
		inner.SQL, inner.ParamTypes, inner.Params, inner.Prepared = prepared.SQL, prepared.ParamTypes, nil, nil
		x.req, x.text = &inner, prepared.SQL
		return run(ctx, stmt)
	}
	p, err := x.view.planFor(ctx, prepared.SQL, prepared.ParamTypes, stmt, nil)
	if err != nil {
		return err
	}
	if len(p.Params) != len(s.Args) {
		return wrongCount(s, len(p.Params))
	}
	params, err := x.evalArguments(ctx, s, p.Params)
	if errors.Is(err, errNeedsBlock) {
		return x.runInTransaction(ctx, func() error { return x.executeBy(ctx, s, run) })
	} else if err != nil {
		return err
	}
	inner := *x.req
	inner.SQL, inner.ParamTypes, inner.Params, inner.Prepared = prepared.SQL, prepared.ParamTypes, params, nil
	x.req, x.text = &inner, prepared.SQL
	return run(ctx, stmt)
}

func wrongCount(s *ast.Execute, want int) error {
	return dberr.New(dberr.SyntaxError, "wrong number of parameters for prepared statement \"%s\"", s.Name).
		WithDetail("Expected %d parameters but got %d.", want, len(s.Args))
}

// evalArguments evaluates EXECUTE's arguments, each as its parameter's type.
func (x *execution) evalArguments(ctx context.Context, s *ast.Execute, types []value.Type) ([]value.Value, error) {
	if len(types) == 0 {
		return nil, nil
	}
	p, _, err := x.view.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		return planner.Arguments(c, x.text, s.Args, types)
	})
	if err != nil {
		return nil, err
	}
	if p.Shape.Calls {
		return x.evalArgumentsWithCalls(ctx, p)
	}
	var row []value.Value
	inner := &execution{g: x.g, s: x.s, req: x.req, res: &rpcclient.Result{}, text: x.text, view: x.view, block: x.block}
	inner.view.x = inner
	inner.sink = collect(func(b *value.Batch) { row = b.Row(nil, 0) })
	if err := inner.runPlan(ctx, p, x.req.Params); err != nil {
		return nil, err
	}
	return row, nil
}

// evalArgumentsWithCalls runs the plan for EXECUTE's arguments if it calls routines. Their effects belong
// to the transaction of the prepared statement, so it needs a block.
func (x *execution) evalArgumentsWithCalls(ctx context.Context, p *physical.Prepared) ([]value.Value, error) {
	if x.block == nil {
		return nil, errNeedsBlock
	}
	r, params := x.routines(), x.req.Params
	r.c.Context = ctx
	n := &nestedStatement{res: interp.NewResult(0, nil), calls: true}
	err := r.runNested(x.text, n, func(ctx context.Context) error { return x.runPlan(ctx, p, params) })
	return n.arguments, err
}

// collect is a Sink for rows that the gateway consumes itself.
type collect func(*value.Batch)

func (collect) Columns([]rpcclient.Column) error { return nil }
func (f collect) Batch(b *value.Batch) error     { f(b); return nil }
func (collect) CopyOut(int, bool) error          { return errNoCopy }
func (collect) CopyOutData([]byte) error         { return errNoCopy }

var errNoCopy = dberr.New(dberr.FeatureNotSupported, "COPY is not allowed in this context")

// runDeallocate runs DEALLOCATE.
func (x *execution) runDeallocate(s *ast.Deallocate) error {
	if s.All {
		x.res.Session = append(x.res.Session, rpcclient.SessionAction{DeallocateAll: true})
		return x.setTag("DEALLOCATE ALL")
	}
	x.res.Session = append(x.res.Session, rpcclient.SessionAction{Deallocate: s.Name})
	return x.setTag("DEALLOCATE")
}

// runDeclare runs DECLARE. The frontend then runs the cursor's query as a portal.
func (x *execution) runDeclare(s *ast.DeclareCursor) error {
	switch {
	case x.block == nil && !s.Hold:
		return dberr.New(dberr.NoActiveTransaction, "DECLARE CURSOR can only be used in transaction blocks")
	case s.Scroll == ast.Yes && s.Query.Locking != nil:
		return dberr.New(dberr.FeatureNotSupported, "DECLARE SCROLL CURSOR ... FOR UPDATE is not supported")
	case s.Query.With.Writes():
		return dberr.New(dberr.FeatureNotSupported, "DECLARE CURSOR must not contain data-modifying statements in WITH")
	case s.Hold && s.Query.GroupRead() != nil: // Its receipt would cover rows that were never fetched.
		return unsupportedError("reading a consumer group through a cursor WITH HOLD")
	case s.Query.Into != nil:
		return dberr.New(dberr.InvalidCursorName, "cannot open SELECT INTO as cursor")
	}
	if b := x.block; b != nil {
		b.mu.Lock()
		b.cursor = x.text[s.Start:s.End]
		b.mu.Unlock()
	}
	x.res.Session = append(x.res.Session, rpcclient.SessionAction{
		Declare: &rpcclient.Cursor{Name: s.Name, SQL: x.text[s.Start:s.End], Hold: s.Hold},
	})
	return x.setTag("DECLARE CURSOR")
}

// mayRunAhead reports whether the statement may produce rows before its client has fetched them.
// That is true for the query of the most recently declared cursor, and for a portal that is fetched
// in parts, whose request is flagged Implicit although the block is explicit. Other statements can
// look the same. If one of those fails, the block keeps its locks until the client ends it.
func (x *execution) mayRunAhead() bool {
	b := x.block
	if b == nil {
		return false
	}
	x.s.mu.Lock()
	implicit := b.implicit
	x.s.mu.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	return !implicit && (x.req.Implicit || x.req.SQL == b.cursor)
}

// errAhead wraps an error in a query that may have run ahead of its client. It does not fail the
// block, because the client may never fetch that far. The frontend marks the block as failed when
// it delivers the error.
type errAhead struct{ error }

// Unwrap returns the underlying error.
func (e errAhead) Unwrap() error { return e.error }

// runFetch runs FETCH and MOVE. The cursors of DECLARE go forward only.
func (x *execution) runFetch(ctx context.Context, s *ast.Fetch) error {
	if c := x.block.routineCursors().Find(s.Cursor); c != nil {
		return x.fetchRoutineCursor(ctx, c, s)
	} else if x.nested != nil {
		return errNotRoutineCursor(s.Cursor)
	}
	n := s.Count
	forward := n >= 0
	switch s.Direction {
	case ast.FetchBackward:
		forward, n = n < 0, -n
	case ast.FetchRelative:
		forward = n == 1
	case ast.FetchAbsolute:
		forward = false
	}
	if !forward {
		return dberr.New(dberr.FeatureNotSupported, "cursors that go backwards are not supported").
			WithHint("Read the rows again with another cursor.")
	}
	if n == ast.FetchAll {
		n = -1
	}
	x.res.Session = append(x.res.Session, rpcclient.SessionAction{
		Fetch: &rpcclient.Fetch{Name: s.Cursor, Count: n, Move: s.Move},
	})
	tag := "FETCH"
	if s.Move {
		tag = "MOVE"
	}
	return x.setTag(tag)
}

// closeCursor runs CLOSE.
func (x *execution) closeCursor(s *ast.CloseCursor) error {
	switch cursors := x.block.routineCursors(); {
	case s.All:
		if cursors.CloseSince(0); x.nested == nil {
			x.res.Session = append(x.res.Session, rpcclient.SessionAction{CloseAll: true})
		}
		return x.setTag("CLOSE CURSOR ALL")
	case cursors.Close(s.Name):
		return x.setTag("CLOSE CURSOR")
	case x.nested != nil:
		return errNotRoutineCursor(s.Name)
	}
	x.res.Session = append(x.res.Session, rpcclient.SessionAction{CloseCursor: s.Name})
	return x.setTag("CLOSE CURSOR")
}
