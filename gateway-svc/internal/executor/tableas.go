package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// tableAs runs CREATE TABLE AS and SELECT INTO. It creates and fills the table in one transaction.
func (x *execution) tableAs(ctx context.Context, s *ast.CreateTableAs) error {
	query, ok := s.Query.(*ast.Select)
	if !ok {
		return x.tableAsPrepared(ctx, *s, s.Query.(*ast.Execute))
	}
	return x.runInTransaction(ctx, func() error {
		var table *physical.Prepared
		err := x.planAndRun(ctx, func() (_ *physical.Prepared, err error) {
			table, err = x.planTableAs(ctx, s)
			return table, err
		}, nil)
		if err != nil || s.WithNoData || len(table.Changes) == 0 {
			return err
		}
		made := &table.Changes[len(table.Changes)-1].CreateCollection.Collection
		return x.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) {
			return planner.FillTable(c, x.text, query, made, table.Params)
		})
	})
}

func (x *execution) planTableAs(ctx context.Context, s *ast.CreateTableAs) (*physical.Prepared, error) {
	types, err := x.view.paramTypes(x.req.ParamTypes)
	if err != nil {
		return nil, err
	}
	p, _, err := x.view.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) { return planner.TableAs(c, x.text, s, types) })
	return p, err
}

// describeTableAs returns the parameter types of the query.
func (x *execution) describeTableAs(ctx context.Context, s *ast.CreateTableAs) (*rpcclient.Description, error) {
	query, ok := s.Query.(*ast.Select)
	if !ok {
		return &rpcclient.Description{}, nil
	}
	types, err := x.view.paramTypes(x.req.ParamTypes)
	if err != nil {
		return nil, err
	}
	p, err := x.view.planStatement(ctx, x.text, query, types)
	if err != nil {
		return nil, err
	}
	return &rpcclient.Description{Params: p.Params}, nil
}

// tableAsPrepared runs CREATE TABLE AS EXECUTE.
func (x *execution) tableAsPrepared(ctx context.Context, s ast.CreateTableAs, e *ast.Execute) error {
	return x.executeBy(ctx, e, func(ctx context.Context, stmt ast.Stmt) error {
		if _, ok := stmt.(*ast.Select); !ok {
			return dberr.New(dberr.WrongObjectType, "prepared statement is not a SELECT")
		}
		s.Query = stmt
		return x.tableAs(ctx, &s)
	})
}

// runUncached runs the plan that f returns, with the request's parameters. The plan is not cached.
func (x *execution) runUncached(ctx context.Context, f func(*planner.Context) (*physical.Prepared, error)) error {
	return x.planAndRun(ctx, func() (*physical.Prepared, error) {
		p, _, err := x.view.planBy(ctx, f)
		return p, err
	}, x.req.Params)
}
