package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
)

// PostgreSQL executes the clauses of one ALTER TABLE in these passes, regardless of the order in
// which they are written.
const (
	dropPass = iota
	typePass
	columnPass
	constraintPass
	defaultPass
	identityOptionsPass // It follows ADD GENERATED, which is in defaultPass.
)

// sortByPass returns the clauses of an ALTER TABLE on c, sorted by pass.
func sortByPass(c *catalog.Collection, clauses []ast.AlterAction) []*ast.AlterAction {
	all := make([]*ast.AlterAction, len(clauses))
	for i := range clauses {
		all[i] = &clauses[i]
	}
	slices.SortStableFunc(all, func(a, b *ast.AlterAction) int { return alterPassOf(c, a) - alterPassOf(c, b) })
	return all
}

func alterPassOf(c *catalog.Collection, a *ast.AlterAction) int {
	switch a.Kind {
	case ast.DropColumn, ast.DropConstraint, ast.DropIdentity:
		return dropPass
	case ast.DropDefault, ast.DropNotNull, ast.DropExpression:
		if c.ColumnNamed(a.Name) != nil { // otherwise the same statement may add the column
			return dropPass
		}
	case ast.SetIdentity:
		return identityOptionsPass
	case ast.SetType:
		return typePass
	case ast.AddColumn:
		return columnPass
	case ast.SetNotNull:
		return constraintPass
	case ast.AddConstraint:
		if a.Constraint.Kind != ast.ForeignKey {
			return constraintPass
		}
	}
	return defaultPass
}

// applyToCopy applies actions to c, the statement's private copy of a table, so that later clauses see
// their effects.
func applyToCopy(c *catalog.Collection, actions []catalog.Action) {
	c.Columns, c.Indexes = slices.Clone(c.Columns), slices.Clone(c.Indexes)
	c.Checks, c.ForeignKeys = slices.Clone(c.Checks), slices.Clone(c.ForeignKeys)
	for _, a := range actions {
		switch {
		case a.AddColumn != nil:
			c.Columns = append(c.Columns, *a.AddColumn)
		case a.DropColumn != 0:
			goes := func(columns []uint32) bool { return slices.Contains(columns, a.DropColumn) }
			c.Columns = slices.DeleteFunc(c.Columns, func(k catalog.Column) bool { return k.ID == a.DropColumn })
			c.Indexes = slices.DeleteFunc(c.Indexes, func(k catalog.Index) bool { return goes(indexColumns(&k)) })
			c.Checks = slices.DeleteFunc(c.Checks, func(k catalog.Check) bool { return goes(columnsOf(&k.Expr)) })
			c.ForeignKeys = slices.DeleteFunc(c.ForeignKeys, func(k catalog.ForeignKey) bool { return goes(k.Columns) })
		case a.AddPrimaryKey != nil:
			c.HiddenKey, c.PrimaryKey, c.PrimaryKeyName = false, a.AddPrimaryKey.Columns, a.AddPrimaryKey.Name
		case a.AddCheck != nil:
			c.Checks = append(c.Checks, *a.AddCheck)
		case a.DropCheck != "":
			c.Checks = slices.DeleteFunc(c.Checks, func(k catalog.Check) bool { return k.Name == a.DropCheck })
		case a.DropForeignKey != "":
			c.ForeignKeys = slices.DeleteFunc(c.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == a.DropForeignKey })
		case a.DropIndex != 0:
			c.Indexes = slices.DeleteFunc(c.Indexes, func(k catalog.Index) bool { return k.ID == a.DropIndex })
		case a.SetNotNull != 0:
			c.Column(a.SetNotNull).NotNull = true
		case a.DropNotNull != 0:
			c.Column(a.DropNotNull).NotNull = false
		case a.DropExpression != 0:
			c.Column(a.DropExpression).Generated = nil
		case a.SetType != nil:
			col := c.Column(a.SetType.Column)
			col.Type, col.Domain = a.SetType.Type, a.SetType.Domain
		case a.SetDefault != nil:
			col := c.Column(a.SetDefault.Column)
			col.Default, col.Sequence = a.SetDefault.Default, 0
		case a.SetIdentity != nil && a.SetIdentity.Identity == catalog.NoIdentity:
			col := c.Column(a.SetIdentity.Column)
			col.Identity, col.Sequence = catalog.NoIdentity, 0
		case a.SetIdentity != nil:
			c.Column(a.SetIdentity.Column).Identity = a.SetIdentity.Identity
		}
	}
}
