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

// ON COMMIT is carried out between a session's transactions, before its next one begins: nobody
// else sees the tables, and so it holds even where a gateway dies just behind a commit.

// fleeting are the tables of a snapshot that have an ON COMMIT, by their schemas.
type fleeting struct {
	snap   *catalog.Snapshot
	tables map[string][]*catalog.Collection
}

// due returns the session's tables to which the end of its last transaction does that; none
// within a block.
func (x *execution) due(what catalog.OnCommit) (names []ast.Name) {
	schema := x.view.TempSchema()
	if schema == "" {
		return nil
	}
	if status, _ := x.s.status(nil); status != rpcclient.Idle {
		return nil
	}
	f := x.g.fleeting.Load()
	if f == nil || f.snap != x.view.snap {
		f = &fleeting{x.view.snap, map[string][]*catalog.Collection{}}
		for _, c := range f.snap.Collections() {
			if c.OnCommit != catalog.PreserveRows {
				f.tables[c.Schema] = append(f.tables[c.Schema], c)
			}
		}
		x.g.fleeting.Store(f)
	}
	for _, c := range f.tables[schema] {
		if c.OnCommit == what {
			names = append(names, ast.Name{At: -1, Schema: schema, Name: c.Name})
		}
	}
	return names
}

// dropFleeting carries out ON COMMIT DROP.
func (x *execution) dropFleeting(ctx context.Context) error {
	if names := x.due(catalog.DropTable); names != nil {
		return x.aside(ctx, &ast.Drop{Type: "TABLE", Names: names, IfExists: true, Cascade: true})
	}
	return nil
}

// onCommit carries out all that ON COMMIT asks for.
func (x *execution) onCommit(ctx context.Context) error {
	if x.view.TempSchema() == "" {
		return nil
	}
	if err := x.dropFleeting(ctx); err != nil {
		return err
	}
	var tables []ast.Table
	for _, n := range x.due(catalog.DeleteRows) {
		tables = append(tables, ast.Table{Name: n})
	}
	if tables == nil {
		return nil
	}
	return x.aside(ctx, &ast.Truncate{Tables: tables})
}

// behindBlock drops at once what has ended with a block, so that it is in nobody's way.
func (x *execution) behindBlock(ctx context.Context, chained bool) error {
	if !chained {
		_ = x.dropFleeting(ctx) // the next statement tries again
	} else if err := x.onCommit(ctx); err != nil {
		return dberr.Wrap(err, dberr.ObjectNotInPrerequisiteState, "the transaction has ended as it should, but no other one was begun")
	}
	return nil
}

// aside runs a statement of which the client hears nothing, in a transaction of its own.
func (x *execution) aside(ctx context.Context, stmt ast.Stmt) error {
	session := *x.req.Session
	session.Settings = map[string]string{"default_transaction_read_only": "off"}
	inner := &execution{g: x.g, s: x.s, req: &rpcclient.GatewayRequest{Session: &session}, res: &rpcclient.Result{}}
	inner.view.init(inner)
	err := inner.carryOut(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		c.Tidying = true
		c.Alone = false // rows are deleted: the catalog of all is not to change with each transaction
		return planner.Plan(c, "", stmt, nil)
	})
	x.view.see(x.g.deps.Catalog.Current())
	return err
}

// discardTemp drops all that is temporary in the session.
func (x *execution) discardTemp(ctx context.Context) error {
	if x.view.TempSchema() == "" {
		return nil
	}
	return x.carryOut(ctx, planner.DiscardTemp)
}
