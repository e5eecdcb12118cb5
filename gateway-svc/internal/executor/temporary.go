package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// ON COMMIT actions run between a session's transactions, before the next one begins. That is
// enough because no other session sees the tables, and it works even if a gateway dies right after
// a commit.

// onCommitTables indexes the tables of a snapshot that have an ON COMMIT action by their schema.
type onCommitTables struct {
	snap   *catalog.Snapshot
	tables map[string][]*catalog.Collection
}

// tablesWithOnCommit returns the session's tables that have the given ON COMMIT action. It returns nil inside a
// block.
func (x *execution) tablesWithOnCommit(what catalog.OnCommit) (names []ast.Name) {
	schema := x.view.TempSchema()
	if schema == "" {
		return nil
	}
	if status, _ := x.s.statusAfter(nil); status != rpcclient.Idle {
		return nil
	}
	f := x.g.onCommitTables.Load()
	if f == nil || f.snap != x.view.snap {
		f = &onCommitTables{x.view.snap, map[string][]*catalog.Collection{}}
		for _, c := range f.snap.Collections() {
			if c.OnCommit != catalog.PreserveRows {
				f.tables[c.Schema] = append(f.tables[c.Schema], c)
			}
		}
		x.g.onCommitTables.Store(f)
	}
	for _, c := range f.tables[schema] {
		if c.OnCommit == what {
			names = append(names, ast.Name{At: -1, Schema: schema, Name: c.Name})
		}
	}
	return names
}

// runOnCommitDrop performs ON COMMIT DROP.
func (x *execution) runOnCommitDrop(ctx context.Context) error {
	if names := x.tablesWithOnCommit(catalog.DropTable); names != nil {
		return x.runInternal(ctx, &ast.Drop{Type: "TABLE", Names: names, IfExists: true, Cascade: true})
	}
	return nil
}

// onCommit performs all ON COMMIT actions.
func (x *execution) onCommit(ctx context.Context) error {
	if x.view.TempSchema() == "" {
		return nil
	}
	if err := x.runOnCommitDrop(ctx); err != nil {
		return err
	}
	var tables []ast.Table
	for _, n := range x.tablesWithOnCommit(catalog.DeleteRows) {
		tables = append(tables, ast.Table{Name: n})
	}
	if tables == nil {
		return nil
	}
	return x.runInternal(ctx, &ast.Truncate{Tables: tables})
}

// cleanUpAfterBlock drops the ON COMMIT DROP tables right after a block, so that they do not obstruct
// other sessions. Before a chained transaction, it performs all ON COMMIT actions.
func (x *execution) cleanUpAfterBlock(ctx context.Context, chained bool) error {
	if !chained {
		_ = x.runOnCommitDrop(ctx) // The next statement tries again.
	} else if err := x.onCommit(ctx); err != nil {
		return dberr.Wrap(err, dberr.ObjectNotInPrerequisiteState, "the transaction ended normally, but the chained transaction could not be started")
	}
	return nil
}

// runInternal runs an internal statement in its own transaction, invisibly to the client.
func (x *execution) runInternal(ctx context.Context, stmt ast.Stmt) error {
	session := *x.req.Session
	session.Settings = map[string]string{"default_transaction_read_only": "off"}
	inner := &execution{g: x.g, s: x.s, req: &rpcclient.GatewayRequest{Session: &session}, res: &rpcclient.Result{}}
	inner.view.init(inner)
	err := inner.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		c.TempCleanup = true
		c.Autocommit = false // Delete the rows, so that the shared catalog does not change with every transaction.
		return planner.Plan(c, "", stmt, nil)
	})
	x.view.useSnapshot(x.g.deps.Catalog.Current())
	return err
}

// discardTemp drops all temporary objects of the session.
func (x *execution) discardTemp(ctx context.Context) error {
	if x.view.TempSchema() == "" {
		return nil
	}
	return x.runUncached(ctx, planner.DiscardTemp)
}
