package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// dispatch runs a statement other than those of transactions.
func (x *execution) dispatch(ctx context.Context, stmt sql.Stmt) error {
	if s := sql.TableAs(stmt); s != nil {
		return x.tableAs(ctx, s)
	}
	switch s := stmt.(type) {
	case *sql.SetVar:
		return x.set(s)
	case *sql.SetTransaction:
		return x.setTransaction(s)
	case *sql.SetConstraints:
		return x.setConstraints(ctx, s)
	case *sql.Show:
		return x.show(s)
	case *sql.Reset:
		return x.reset(s)
	case *sql.Discard:
		return x.discard(ctx, s)
	case *sql.Prepare:
		return x.prepare(ctx, s)
	case *sql.Execute:
		return x.execute(ctx, s)
	case *sql.Deallocate:
		return x.deallocate(s)
	case *sql.DeclareCursor:
		return x.declare(s)
	case *sql.Fetch:
		return x.fetch(s)
	case *sql.CloseCursor:
		return x.closeCursor(s)
	case *sql.Unlisten:
		return x.unlisten(s)
	case *sql.Listen:
		return x.listen(s)
	case *sql.Notify:
		return x.notify(s)
	case *sql.Vacuum:
		return x.vacuum(ctx, s)
	case *sql.CreateIndex:
		if s.Concurrently {
			if err := x.alone("CREATE INDEX CONCURRENTLY"); err != nil {
				return err
			}
		}
	case *sql.Drop:
		if s.Concurrently {
			if err := x.alone("DROP INDEX CONCURRENTLY"); err != nil {
				return err
			}
		}
	case *sql.Analyze:
		return x.analyze(ctx, "ANALYZE", s.Tables)
	case *sql.Checkpoint:
		return x.checkpoint()
	case *sql.LockTable:
		return x.lockTables(ctx, s)
	case *sql.AlterSequence:
		return x.alterSequence(ctx, s)
	case *sql.CreateTableAs:
		return x.materialize(ctx, s)
	case *sql.Refresh:
		return x.refresh(ctx, s)
	case *sql.Truncate:
		return x.truncate(ctx, s)
	case *sql.Copy:
		return x.copy(ctx, s)
	case *sql.ShowObjects:
		return x.showObjects(ctx, s)
	case *sql.Describe:
		return x.describeTable(ctx, s)
	case *sql.Audit:
		return x.setAudit(ctx, s)
	case *sql.ShowAudit:
		return x.showAudit(ctx, s)
	case *sql.CheckCatalog:
		return x.checkCatalog(ctx)
	case *sql.ShowQuarantine:
		return x.showQuarantine(ctx)
	case *sql.Backup:
		return x.backup(ctx, s)
	case *sql.CreateSchema:
		if len(s.Elements) > 0 {
			return x.createSchema(ctx, s)
		}
	case *sql.CreateKey:
		return x.createKey(ctx, s)
	case *sql.DropKey:
		return x.dropKey(ctx, s)
	case *sql.Deny:
		return x.deny(ctx, s)
	case *sql.CreateLoginRule:
		return x.createLoginRule(ctx, s)
	case *sql.DropLoginRule:
		return x.dropLoginRule(ctx, s)
	case *sql.Unsupported:
		return unsupported(s.Name)
	case *sql.Do:
		return unsupported("DO")
	case *sql.Call:
		return unsupported("CALL")
	}
	return x.planned(ctx, stmt)
}

// truncate runs TRUNCATE. Its plan is not kept: in a block it is another one.
func (x *execution) truncate(ctx context.Context, s *sql.Truncate) error {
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
