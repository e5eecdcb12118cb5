package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func (b *binder) createComposite(q *ast.CreateComposite) (*catalog.Type, error) {
	t, err := b.newType(&q.Name, catalog.Composite)
	for i := 0; i < len(q.Fields) && err == nil; i++ {
		if t.AsTable().ColumnNamed(q.Fields[i].Name) != nil {
			return nil, b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" specified more than once", q.Fields[i].Name)
		}
		err = b.addField(t, &q.Fields[i])
	}
	return t, err
}

func (b *binder) addField(t *catalog.Type, d *ast.ColumnDef) error {
	if len(t.Columns) == maxColumns {
		return b.errorf(-1, dberr.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	col, err := b.memberType(d, uint32(len(t.Columns)+1))
	t.Columns = append(t.Columns, col)
	return err
}

// memberType is like columnType for a field of a type, which cannot be serial.
func (b *binder) memberType(d *ast.ColumnDef, id uint32) (catalog.Column, error) {
	if _, err := b.typeName(d.Type); err != nil {
		return catalog.Column{}, err
	}
	col, err := b.columnType(d)
	col.ID = id
	return col, err
}

func dropField(t *catalog.Type, name string) {
	t.Columns = slices.DeleteFunc(t.Columns, func(c catalog.Column) bool { return c.Name == name })
	for i := range t.Columns {
		t.Columns[i].ID = uint32(i + 1)
	}
}

func (b *binder) fieldExists(t *catalog.Type, name string) error {
	return b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists", name, t.Name)
}

// alterField plans an ATTRIBUTE clause of ALTER TYPE. The catalog rejects the change if the type is
// in use, because stored values contain the names and types of their fields.
func (b *binder) alterField(p *physical.Prepared, t *catalog.Type, a *ast.AlterAction) error {
	switch col := t.AsTable().ColumnNamed(a.Name); {
	case t.Form != catalog.Composite:
		return b.noRelation(&ast.Name{Name: t.Name})
	case a.Kind == ast.AddColumn && col != nil:
		return b.fieldExists(t, a.Name)
	case a.Kind == ast.AddColumn:
		return b.addField(t, a.Column)
	case col == nil && a.IfExists:
		addNotice(p, dberr.SuccessfulCompletion, "column \"%s\" of relation \"%s\" does not exist, skipping", a.Name, t.Name)
	case col == nil:
		return b.noColumn(t.AsTable(), a.Name, -1)
	case a.Kind == ast.DropColumn:
		dropField(t, a.Name)
	default:
		to, err := b.memberType(a.Column, col.ID)
		to.Comment = col.Comment
		*col = to
		return err
	}
	return nil
}
