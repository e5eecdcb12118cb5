package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// dispatch runs a statement other than those of transactions.
func (x *execution) dispatch(ctx context.Context, stmt ast.Stmt) error {
	if s := ast.TableAs(stmt); s != nil {
		return x.tableAs(ctx, s)
	}
	switch s := stmt.(type) {
	case *ast.SetVar:
		return x.set(s)
	case *ast.SetTransaction:
		return x.setTransaction(s)
	case *ast.SetConstraints:
		return x.setConstraints(ctx, s)
	case *ast.Show:
		return x.show(s)
	case *ast.Reset:
		return x.reset(s)
	case *ast.Discard:
		return x.discard(ctx, s)
	case *ast.Prepare:
		return x.prepare(ctx, s)
	case *ast.Execute:
		return x.execute(ctx, s)
	case *ast.Deallocate:
		return x.deallocate(s)
	case *ast.DeclareCursor:
		return x.declare(s)
	case *ast.Fetch:
		return x.fetch(s)
	case *ast.CloseCursor:
		return x.closeCursor(s)
	case *ast.Unlisten:
		return x.unlisten(s)
	case *ast.Listen:
		return x.listen(s)
	case *ast.Notify:
		return x.notify(s)
	case *ast.Vacuum:
		return x.vacuum(ctx, s)
	case *ast.CreateIndex:
		if s.Concurrently {
			if err := x.alone("CREATE INDEX CONCURRENTLY"); err != nil {
				return err
			}
		}
	case *ast.Drop:
		if s.Concurrently {
			if err := x.alone("DROP INDEX CONCURRENTLY"); err != nil {
				return err
			}
		}
	case *ast.Analyze:
		return x.analyze(ctx, "ANALYZE", s.Tables)
	case *ast.Checkpoint:
		return x.checkpoint()
	case *ast.LockTable:
		return x.lockTables(ctx, s)
	case *ast.AlterSequence:
		return x.alterSequence(ctx, s)
	case *ast.CreateTableAs:
		return x.materialize(ctx, s)
	case *ast.Refresh:
		return x.refresh(ctx, s)
	case *ast.Truncate:
		return x.truncate(ctx, s)
	case *ast.Copy:
		return x.copy(ctx, s)
	case *ast.ShowObjects:
		return x.showObjects(ctx, s)
	case *ast.Describe:
		return x.describeTable(ctx, s)
	case *ast.Audit:
		return x.setAudit(ctx, s)
	case *ast.ShowAudit:
		return x.showAudit(ctx, s)
	case *ast.CheckCatalog:
		return x.checkCatalog(ctx)
	case *ast.ShowQuarantine:
		return x.showQuarantine(ctx)
	case *ast.Backup:
		return x.backup(ctx, s)
	case *ast.CreateSchema:
		if len(s.Elements) > 0 {
			return x.createSchema(ctx, s)
		}
	case *ast.CreateKey:
		return x.createKey(ctx, s)
	case *ast.DropKey:
		return x.dropKey(ctx, s)
	case *ast.Deny:
		return x.deny(ctx, s)
	case *ast.CreateLoginRule:
		return x.createLoginRule(ctx, s)
	case *ast.DropLoginRule:
		return x.dropLoginRule(ctx, s)
	case *ast.Unsupported:
		return unsupported(s.Name)
	case *ast.Do:
		return unsupported("DO")
	case *ast.Call:
		return unsupported("CALL")
	}
	return x.planned(ctx, stmt)
}

// truncate runs TRUNCATE. Its plan is not kept: in a block it is another one.
func (x *execution) truncate(ctx context.Context, s *ast.Truncate) error {
	held := map[catalog.ID]func(){}
	defer func() {
		for _, release := range held {
			release()
		}
	}()
	var p *physical.Prepared
	err := x.attempts(ctx, func() (_ *physical.Prepared, err error) {
		p, err = x.view.plan(ctx, x.text, s, nil)
		if err == nil && s.RestartIdentity {
			err = x.holdBack(ctx, p, held)
		}
		return p, err
	}, nil)
	if err != nil || !s.RestartIdentity || x.block == nil {
		return err
	}
	return x.block.restart(x.view.snap, p.Root.(*physical.Truncate).Colls)
}

// alone refuses in a transaction block, that of a script too, what PostgreSQL refuses there.
func (x *execution) alone(what string) error {
	if x.block != nil {
		return dberr.New(dberr.ActiveTransaction, "%s cannot run inside a transaction block", what)
	}
	return nil
}

func unsupported(what string) error {
	return dberr.New(dberr.FeatureNotSupported, "%s is not supported", what)
}

func (x *execution) tagged(tag string) error {
	x.res.Tag = tag
	return nil
}
