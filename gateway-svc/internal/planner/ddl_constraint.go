package planner

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
)

type pendingCheck struct {
	name string
	x    ast.Expr
}

func (b *binder) columnConstraint(c *tableBuilder, d *ast.ColumnDef, col *catalog.Column, k *ast.Constraint) error {
	switch k.Kind {
	case ast.NotNullConstraint, ast.IdentityConstraint:
		for i := range d.Constraints {
			if d.Constraints[i].Kind == ast.NullConstraint {
				return b.errorf(max(k.Pos(), d.Constraints[i].Pos()), dberr.SyntaxError, "conflicting NULL/NOT NULL declarations for column \"%s\" of table \"%s\"", d.Name, c.coll.Name)
			}
		}
		if k.Kind == ast.IdentityConstraint {
			return b.defineIdentity(c.coll.Name, col, k)
		}
		col.NotNull = true
	case ast.NullConstraint, ast.DefaultConstraint, ast.GeneratedConstraint:
		// Constraints with expressions are bound later, when all columns are known.
	case ast.CheckConstraint:
		c.checks = append(c.checks, pendingCheck{k.Name, k.Expr})
	case ast.PrimaryKey, ast.UniqueConstraint, ast.ForeignKey:
		k := *k
		k.Columns = []string{d.Name}
		return b.tableConstraint(c, &k)
	default:
		return b.tableConstraint(c, k)
	}
	return nil
}

func (b *binder) tableConstraint(c *tableBuilder, k *ast.Constraint) error {
	switch k.Kind {
	case ast.CheckConstraint:
		if is, err := b.applyDumpMarker(c, k); is {
			return err
		}
		c.checks = append(c.checks, pendingCheck{k.Name, k.Expr})
		return nil
	case ast.PrimaryKey:
		return b.primaryKey(c, k)
	case ast.UniqueConstraint:
		c.uniques = append(c.uniques, *k)
		return nil
	case ast.ForeignKey:
		c.foreignKeys = append(c.foreignKeys, *k)
		return nil
	}
	return b.refuseConstraint(k)
}

// refuseConstraint returns the error for a kind of constraint that NodeDB does not support.
func (b *binder) refuseConstraint(k *ast.Constraint) error {
	if k.Kind == ast.ExcludeConstraint {
		return b.unsupportedError(k.Pos(), "EXCLUDE constraints are not supported")
	}
	return b.unsupportedError(k.Pos(), "constraint is not supported")
}

func (b *binder) primaryKey(c *tableBuilder, k *ast.Constraint) error {
	if len(c.coll.PrimaryKey) > 0 {
		return b.errorf(k.Pos(), dberr.InvalidTableDefinition, "multiple primary keys for table \"%s\" are not allowed", c.coll.Name)
	}
	if k.UsingIndex != "" || len(k.Include) > 0 {
		return b.unsupportedError(k.Pos(), "this form of PRIMARY KEY is not supported")
	}
	ids, err := b.keyColumns(c.coll, k)
	if err != nil {
		return err
	}
	c.coll.PrimaryKey, c.keyName, c.keyAt = ids, k.Name, k.Pos()
	return nil
}

var keyWords = map[ast.ConstraintKind]string{ast.PrimaryKey: "primary key", ast.UniqueConstraint: "unique"}

// keyColumns resolves the columns of a key.
func (b *binder) keyColumns(coll *catalog.Collection, k *ast.Constraint) ([]uint32, error) {
	var ids []uint32
	for _, n := range k.Columns {
		col := coll.ColumnNamed(n)
		if col == nil {
			return nil, b.errorf(k.Pos(), dberr.UndefinedColumn, "column \"%s\" named in key does not exist", n)
		}
		for _, id := range ids {
			if id == col.ID {
				return nil, b.errorf(k.Pos(), dberr.DuplicateColumn, "column \"%s\" appears twice in %s constraint", n, keyWords[k.Kind])
			}
		}
		if err := index.Define(&catalog.Index{Parts: []catalog.IndexPart{{Column: col.ID, Type: col.Type}}}); err != nil {
			return nil, err
		}
		ids = append(ids, col.ID)
	}
	return ids, nil
}

// bindChecks binds the CHECK constraints and names those that have no name.
func (b *binder) bindChecks(c *tableBuilder) error {
	for _, k := range c.checks {
		if k.name == "" {
			continue
		}
		if c.names[k.name] {
			return b.errorf(-1, dberr.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists", k.name, c.coll.Name)
		}
		c.names[k.name] = true
	}
	for _, k := range c.checks {
		check, err := b.bindCheck(c.coll, k, func(n string) bool { return c.names[n] })
		if err != nil {
			return err
		}
		c.names[check.Name] = true
		c.coll.Checks = append(c.coll.Checks, check)
	}
	return nil
}

func (b *binder) bindCheck(coll *catalog.Collection, k pendingCheck, taken func(string) bool) (catalog.Check, error) {
	s := b.rowScope(coll, clauseCheck)
	x, err := b.bindStorable(s, k.x, "check constraint")
	if err != nil {
		return catalog.Check{}, err
	}
	if x, err = b.coerceToBool(x, "CHECK", startOffset(k.x)); err != nil {
		return catalog.Check{}, err
	}
	if callsVolatileBuiltin(x) {
		return catalog.Check{}, b.unsupportedError(startOffset(k.x), "volatile functions are not supported in check constraints")
	}
	if x, err = expr.Fold(x); err != nil {
		return catalog.Check{}, err
	}
	name := k.name
	if name == "" {
		name = chooseName(coll.Name, onlyColumn(coll, x), "check", taken)
	}
	return catalog.Check{Name: name, Expr: *b.toStoredExpr(x, k.x)}, nil
}

// callsVolatileBuiltin reports whether x is volatile for another reason than a user-defined function.
// Those are volatile unless declared otherwise, so checks must accept them.
func callsVolatileBuiltin(x expr.Expr) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		c, ok := x.(*expr.Call)
		found = found || ok && c.Invoke == nil && expr.Lookup(c.Func).Volatility == expr.Volatile
		return !found
	})
	return found
}

// onlyColumn returns the name of the column that x refers to, or "" unless there is exactly one.
func onlyColumn(coll *catalog.Collection, x expr.Expr) string {
	name := ""
	several := false
	expr.Columns(x, func(c *expr.Column) {
		if col := coll.Column(uint32(c.Index)); col != nil {
			several = several || name != "" && name != col.Name
			name = col.Name
		}
	})
	if several {
		return ""
	}
	return name
}

const maxName = 63

// objectName generates the name of a constraint or index as PostgreSQL does. If the name is too
// long, the longer of table and column is truncated.
func objectName(table, column, label string) string {
	room := maxName - len(label) - 1
	if column != "" {
		room--
	}
	for len(table)+len(column) > room {
		if len(table) > len(column) {
			table = table[:len(table)-1]
		} else {
			column = column[:len(column)-1]
		}
	}
	table, column = strings.ToValidUTF8(table, ""), strings.ToValidUTF8(column, "") // drop a character that was cut in two
	if column != "" {
		return table + "_" + column + "_" + label
	}
	return table + "_" + label
}

// chooseName returns the first free name that objectName generates. The number that makes a name
// free is part of the label, so the other parts are shortened to leave room for it.
func chooseName(table, column, label string, taken func(string) bool) string {
	name := objectName(table, column, label)
	for i := 1; taken(name); i++ {
		name = objectName(table, column, label+itoa(i))
	}
	return name
}

// numberedName returns name if it is free, and otherwise appends the lowest number that makes it free.
func numberedName(name string, taken func(string) bool) string {
	if !taken(name) {
		return name
	}
	for i := 1; ; i++ {
		if n := name + itoa(i); !taken(n) {
			return n
		}
	}
}
