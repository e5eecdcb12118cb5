package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// plannable reports whether a statement is planned, rather than answered by the
// gateway itself.
func plannable(stmt ast.Stmt) bool {
	switch stmt.(type) {
	case *ast.Select, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Explain:
		return true
	}
	return false
}

// Describe plans one statement without running it.
func (g *Gateway) Describe(ctx context.Context, req *rpcclient.DescribeRequest) (*rpcclient.Description, error) {
	if len(req.SQL) > g.cfg.Text {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the statement is %d bytes long, at most %d are possible",
			len(req.SQL), g.cfg.Text)
	}
	s, err := g.enter(ctx, req.Session)
	if err != nil {
		return nil, err
	}
	defer g.leave(ctx, s)
	ctx, end := s.run(ctx)
	defer end()
	d, err := g.describe(ctx, s, req, false)
	if err != nil {
		return nil, canceled(ctx, err)
	}
	return d, nil
}

// describe is Describe for a session that has entered. own is GatewayRequest.Own.
func (g *Gateway) describe(ctx context.Context, s *session, req *rpcclient.DescribeRequest, own bool) (*rpcclient.Description, error) {
	if err := g.catalogAt(ctx, req.Catalog); err != nil {
		return nil, err
	}
	x := &execution{g: g, s: s, text: req.SQL, res: &rpcclient.Result{}, req: &rpcclient.GatewayRequest{
		Session: req.Session, SQL: req.SQL, ParamTypes: req.ParamTypes, Prepared: req.Prepared, Own: own,
	}}
	x.view.init(x)
	if req.Session.Failed {
		s.fail()
	}
	s.mu.Lock()
	failed := s.block != nil && s.block.failed()
	x.block = s.block
	s.mu.Unlock()
	if err := x.dropFleeting(ctx); err != nil {
		return nil, err
	}
	if !failed {
		if e := g.deps.Plans.Get(x.view.key(req.SQL, req.ParamTypes), x.view.snap); e != nil {
			return &rpcclient.Description{Params: e.Plan.Params, Columns: e.Plan.Columns}, nil
		}
	}
	stmt, err := sql.ParseOne(req.SQL)
	if err != nil {
		return nil, err
	}
	if _, exit := stmt.(*ast.Transaction); failed && stmt != nil && !exit {
		return nil, errInFailed
	}
	if t := ast.TableAs(stmt); t != nil {
		return x.describeTableAs(ctx, t)
	}
	d := &rpcclient.Description{Empty: stmt == nil}
	switch t := stmt.(type) {
	case nil:
	case *ast.Show:
		d.Columns = showColumns(t)
	case *ast.ShowObjects:
		d.Columns = objectColumns(t)
	case *ast.CreateKey:
		d.Columns = keyColumns
	case *ast.Describe:
		d.Columns = describeColumns
	case *ast.ShowAudit:
		d.Columns = auditColumns(t)
	case *ast.CheckCatalog:
		d.Columns = repairColumns
	case *ast.ShowQuarantine:
		d.Columns = quarantineColumns
	case *ast.Backup:
		d.Params, d.Columns = backupParams(t), backupColumns(t)
	case *ast.Fetch:
		if !t.Move {
			d.Cursor = t.Cursor
		}
	case *ast.Execute:
		if req.Prepared == nil || req.Prepared.Name != t.Name {
			d.NeedsPrepared = t.Name
			return d, nil
		}
		inner := *req
		inner.SQL, inner.ParamTypes, inner.Prepared = req.Prepared.SQL, req.Prepared.ParamTypes, nil
		if d, err = g.Describe(ctx, &inner); err != nil {
			return nil, err
		}
		return &rpcclient.Description{Columns: d.Columns}, nil
	default:
		if !plannable(stmt) {
			return d, nil
		}
		p, err := x.view.planFor(ctx, req.SQL, req.ParamTypes, stmt, nil)
		if err != nil {
			return nil, x.revealed(err)
		}
		d.Params, d.Columns = p.Params, p.Columns
	}
	return d, nil
}
