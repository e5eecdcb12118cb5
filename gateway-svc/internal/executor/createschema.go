package executor

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// createSchema runs a CREATE SCHEMA that contains statements. They run as the schema's owner, with
// the new schema first in the search path.
func (x *execution) createSchema(ctx context.Context, s *ast.CreateSchema) error {
	elements := slices.Clone(s.Elements)
	slices.SortStableFunc(elements, func(a, b ast.Stmt) int { return elementOf(a).turn - elementOf(b).turn })
	return x.runInTransaction(ctx, func() error {
		p, err := x.view.planStatement(ctx, x.text, s, nil)
		if err != nil {
			return err
		}
		made := p.Changes[0].CreateSchema.Schema
		if err := x.runPlan(ctx, p, nil); err != nil {
			return err
		}
		path := x.view.sessionValue("search_path")
		defer x.view.storeSetting("search_path", path)
		x.view.storeSetting("search_path", new(sql.QuoteName(made.Name)+", "+x.view.getSetting("search_path")))
		for _, e := range elements {
			if err := x.createIn(ctx, &made, e); err != nil {
				return err
			}
		}
		return x.setTag(p.Command)
	})
}

func (x *execution) createIn(ctx context.Context, s *catalog.Schema, stmt ast.Stmt) error {
	name := elementOf(stmt).name
	_, grants := stmt.(*ast.Grant)
	switch {
	case grants:
		name = &ast.Name{}
	case name == nil:
		return dberr.New(dberr.FeatureNotSupported, "only sequences, tables, views, indexes and GRANT are supported within CREATE SCHEMA")
	case name.Schema != "" && name.Schema != s.Name:
		return dberr.New(dberr.InvalidSchemaDefinition, "CREATE specifies a schema (%s) different from the one being created (%s)", name.Schema, s.Name)
	}
	name.Schema = s.Name
	return x.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		c.User = s.Owner
		return planner.Plan(c, x.text, stmt, nil)
	})
}

// element describes a statement within CREATE SCHEMA: its execution order, and the name that must
// be in the new schema.
type element struct {
	turn int
	name *ast.Name
}

func elementOf(stmt ast.Stmt) element {
	switch s := stmt.(type) {
	case *ast.CreateSequence:
		return element{1, &s.Name}
	case *ast.CreateTable:
		return element{2, &s.Name}
	case *ast.CreateView:
		return element{3, &s.Name}
	case *ast.CreateIndex:
		return element{4, &s.Table}
	case *ast.Grant:
		return element{turn: 5}
	}
	return element{}
}
