package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// dispatch runs a statement in the current block. It does not run BEGIN, COMMIT and the like.
func (x *execution) dispatch(ctx context.Context, stmt ast.Stmt) error {
	return handlerOf(stmt).runStatement(ctx, x, stmt)
}

// runSelect runs a query, or creates a table from it if it has an INTO clause.
func (x *execution) runSelect(ctx context.Context, s *ast.Select) error {
	if t := ast.TableAs(s); t != nil {
		return x.tableAs(ctx, t)
	}
	return x.runPlanned(ctx, s)
}

func (x *execution) runCreateTableAs(ctx context.Context, s *ast.CreateTableAs) error {
	if s.Streaming {
		return x.defineTasks(ctx, func() error { return x.createMaterializedView(ctx, s) })
	} else if s.Materialized {
		return x.createMaterializedView(ctx, s)
	}
	return x.tableAs(ctx, s)
}

func (x *execution) runCreateIndex(ctx context.Context, s *ast.CreateIndex) error {
	if s.Concurrently {
		if err := x.requireNoBlock("CREATE INDEX CONCURRENTLY"); err != nil {
			return err
		}
	}
	return x.runPlanned(ctx, s)
}

func (x *execution) runDrop(ctx context.Context, s *ast.Drop) error {
	if s.Concurrently {
		if err := x.requireNoBlock("DROP INDEX CONCURRENTLY"); err != nil {
			return err
		}
	}
	return x.runPlanned(ctx, s)
}

func (x *execution) runCreateSchema(ctx context.Context, s *ast.CreateSchema) error {
	if len(s.Elements) > 0 {
		return x.createSchema(ctx, s)
	}
	return x.runPlanned(ctx, s)
}

// errNeedsBlock means that an autocommit statement has several steps that need one transaction block, such as
// a TRUNCATE that restarts sequences and fires triggers.
var errNeedsBlock = errors.New("the statement must run in a transaction block")

// runTruncate runs TRUNCATE. Its plan is not cached, because it differs inside and outside a
// transaction block.
func (x *execution) runTruncate(ctx context.Context, s *ast.Truncate) error {
	held := map[catalog.ID]func(){}
	defer func() {
		for _, release := range held {
			release()
		}
	}()
	var p *physical.Prepared
	err := x.planAndRun(ctx, func() (_ *physical.Prepared, err error) {
		p, err = x.view.planStatement(ctx, x.text, s, nil)
		switch {
		case err != nil:
			return nil, err
		case replacesTables(p):
			return p, x.prepareReplacement(p.Root.(*physical.Truncate), s.RestartIdentity)
		case !s.RestartIdentity:
			return p, nil
		case !p.Shape.Nests:
			return p, x.suspendRestartedSequences(ctx, p, held)
		case x.block == nil:
			return nil, errNeedsBlock
		}
		return p, x.block.restartSequences(x.view.snap, p.Root.(*physical.Truncate).Colls) // The AFTER triggers may use them.
	}, nil)
	if errors.Is(err, errNeedsBlock) {
		return x.runInTransaction(ctx, func() error { return x.runTruncate(ctx, s) })
	}
	if err != nil || !s.RestartIdentity || x.block == nil || p.Shape.Nests || replacesTables(p) {
		return err
	}
	return x.block.restartSequences(x.view.snap, p.Root.(*physical.Truncate).Colls)
}

// requireNoBlock rejects a command that PostgreSQL does not allow in a transaction block, including the
// implicit block of a multi-statement query.
func (x *execution) requireNoBlock(what string) error {
	if x.nested != nil {
		return dberr.New(dberr.ActiveTransaction, "%s cannot be executed from a function", what)
	}
	if x.block != nil {
		return dberr.New(dberr.ActiveTransaction, "%s cannot run inside a transaction block", what)
	}
	return nil
}

func unsupportedError(what string) error {
	return dberr.New(dberr.FeatureNotSupported, "%s is not supported", what)
}

func (x *execution) setTag(tag string) error {
	x.res.Tag = tag
	return nil
}
