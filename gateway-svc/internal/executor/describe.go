package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/executor/backup"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
)

// Describe plans one statement without running it.
func (g *Gateway) Describe(ctx context.Context, req *rpcclient.DescribeRequest) (*rpcclient.Description, error) {
	if len(req.SQL) > g.cfg.Text {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the statement is %d bytes long, which exceeds the limit of %d bytes",
			len(req.SQL), g.cfg.Text)
	}
	s, err := g.enterSession(ctx, req.Session)
	if err != nil {
		return nil, err
	}
	defer g.leaveSession(ctx, s)
	ctx, end := s.registerStatement(ctx)
	defer end()
	var d *rpcclient.Description
	err = panics.Catch(func() (err error) {
		d, err = g.describe(ctx, s, req, false)
		return err
	})
	if err != nil {
		panics.Log(g.log, statementWork, err, "user", req.Session.User)
		return nil, explainCancellation(ctx, err)
	}
	return d, nil
}

// describe implements Describe for a session that is already registered. own is GatewayRequest.Own.
func (g *Gateway) describe(ctx context.Context, s *session, req *rpcclient.DescribeRequest, own bool) (*rpcclient.Description, error) {
	if err := g.catalogAt(ctx, req.Catalog); err != nil {
		return nil, err
	}
	x := &execution{g: g, s: s, text: req.SQL, res: &rpcclient.Result{}, meter: g.newMeter(ctx), req: &rpcclient.GatewayRequest{
		Session: req.Session, SQL: req.SQL, ParamTypes: req.ParamTypes, Prepared: req.Prepared, Own: own,
	}}
	defer x.meter.Close()
	x.view.init(x)
	if req.Session.Failed {
		s.failBlock()
	}
	s.mu.Lock()
	failed := s.block != nil && s.block.hasFailed()
	x.block = s.block
	s.mu.Unlock()
	if err := x.runOnCommitDrop(ctx); err != nil {
		return nil, err
	}
	if !failed {
		if e := g.deps.Plans.Get(x.view.planCacheKey(req.SQL, req.ParamTypes), x.view.snap); e != nil {
			return &rpcclient.Description{Params: e.Plan.Params, Columns: e.Plan.Columns}, nil
		}
	}
	stmt, err := sql.ParseOneWithin(req.SQL, x.meter)
	if err != nil {
		return nil, err
	}
	if _, exit := stmt.(*ast.Transaction); failed && stmt != nil && !exit {
		return nil, errInFailed
	}
	return handlerOf(stmt).describeStatement(ctx, x, stmt)
}

// describePlan plans a statement to learn its parameters and result columns.
func (x *execution) describePlan(ctx context.Context, stmt ast.Stmt) (*rpcclient.Description, error) {
	p, err := x.view.planFor(ctx, x.req.SQL, x.req.ParamTypes, stmt, nil)
	if err != nil {
		return nil, x.resolveTypeNames(err)
	}
	return &rpcclient.Description{Params: p.Params, Columns: p.Columns}, nil
}

func (x *execution) describeSelect(ctx context.Context, s *ast.Select) (*rpcclient.Description, error) {
	if t := ast.TableAs(s); t != nil {
		return x.describeTableAs(ctx, t)
	}
	return x.describePlan(ctx, s)
}

func (x *execution) describeCreateTableAs(ctx context.Context, s *ast.CreateTableAs) (*rpcclient.Description, error) {
	if s.Materialized { // A materialized view takes no parameters.
		return &rpcclient.Description{}, nil
	}
	return x.describeTableAs(ctx, s)
}

func (x *execution) describeBackup(_ context.Context, s *ast.Backup) (*rpcclient.Description, error) {
	return &rpcclient.Description{Params: backup.Params(s), Columns: backup.Columns(s)}, nil
}

// describeFetch names a cursor of DECLARE, because only the frontend knows its columns.
func (x *execution) describeFetch(_ context.Context, s *ast.Fetch) (*rpcclient.Description, error) {
	if s.Move {
		return &rpcclient.Description{}, nil
	}
	if c := x.block.routineCursors().Find(s.Cursor); c != nil {
		return &rpcclient.Description{Columns: cursorColumns(c)}, nil
	}
	return &rpcclient.Description{Cursor: s.Cursor}, nil
}

// describeExecute returns the columns of the prepared statement, or asks the frontend to send it.
func (x *execution) describeExecute(ctx context.Context, s *ast.Execute) (*rpcclient.Description, error) {
	prepared := x.req.Prepared
	if prepared == nil || prepared.Name != s.Name {
		return &rpcclient.Description{NeedsPrepared: s.Name}, nil
	}
	d, err := x.g.Describe(ctx, &rpcclient.DescribeRequest{Session: x.req.Session, SQL: prepared.SQL, ParamTypes: prepared.ParamTypes})
	if err != nil {
		return nil, err
	}
	return &rpcclient.Description{Columns: d.Columns}, nil
}
