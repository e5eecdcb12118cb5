package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// addColumn plans ADD COLUMN. A default that is not immutable is stored in Column.Fill, to be
// evaluated when the plan runs.
func (b *binder) addColumn(p *physical.Prepared, c *catalog.Collection, a *ast.AlterAction, next *uint32) ([]catalog.Action, error) {
	d := a.Column
	if c.Schemaless {
		return nil, b.unsupportedError(d.Pos(), "columns cannot be added to a schemaless collection: it already accepts any field")
	}
	if c.ColumnNamed(d.Name) != nil {
		if a.IfNotExists {
			addNotice(p, dberr.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists, skipping", d.Name, c.Name)
			return nil, nil
		}
		return nil, b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists", d.Name, c.Name)
	}
	if IsSystemColumn(d.Name) {
		return nil, b.errorf(-1, dberr.DuplicateColumn, "column name \"%s\" conflicts with a system column name", d.Name)
	}
	col, err := b.columnType(d)
	if err != nil {
		return nil, err
	}
	col.ID = *next
	*next++
	more := *c
	more.Columns, more.Checks = append(slices.Clone(c.Columns), col), slices.Clone(c.Checks)
	out := []catalog.Action{{AddColumn: &col}}
	for _, k := range d.Constraints {
		switch k.Kind {
		case ast.CheckConstraint:
			var check catalog.Check
			check, err = b.bindCheck(&more, pendingCheck{k.Name, k.Expr}, more.HasConstraint)
			out, more.Checks = append(out, catalog.Action{AddCheck: &check}), append(more.Checks, check)
		case ast.PrimaryKey:
			var key []catalog.Action
			k.Columns = []string{d.Name}
			key, err = b.addConstraint(&more, &k)
			out = append(out, key...)
		case ast.UniqueConstraint, ast.ForeignKey: // see planColumnKeys
		default:
			err = b.columnConstraint(&tableBuilder{coll: &more}, d, &col, &k)
		}
		if err != nil {
			return nil, err
		}
	}
	err = b.storedColumn(&more, d, &col)
	given := cmp.Or(col.Default, b.domainDefault(&col))
	if err != nil || given == nil || col.Generated != nil {
		return out, err
	}
	e, err := decodeStored(given)
	if err == nil {
		e, err = b.expandForJob(e)
	}
	if err != nil {
		return nil, err
	}
	if expr.VolatilityOf(e) == expr.Immutable {
		col.Missing, err = Missing(&expr.Ctx{}, e)
	} else {
		col.Fill = &catalog.Fill{Bound: expr.Append(nil, e)}
	}
	return out, err
}

// Missing evaluates the default of a new column, and encodes it as the value that all existing rows
// have in that column.
func Missing(c *expr.Ctx, e expr.Expr) ([]byte, error) {
	f, err := expr.Compile(e)
	if err != nil {
		return nil, err
	}
	v, err := f(c, nil, 0)
	if err != nil || v.IsNull() {
		return nil, err
	}
	return value.AppendTuple(nil, []uint32{1}, []value.Value{v}), nil
}
