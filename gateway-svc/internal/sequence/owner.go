package sequence

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Owner returns the column that OWNED BY names, using find to look up its table. It returns the
// zero ColumnRef for NONE, and nil if the option is absent.
func (c Change) Owner(find func(*ast.Name) (*catalog.Collection, error)) (*catalog.ColumnRef, error) {
	o := c["owned by"]
	switch {
	case o == nil:
		return nil, nil
	case o.Owned.Schema == "" && o.Owned.Name == "none":
		return &catalog.ColumnRef{}, nil
	case o.Owned.Schema == "":
		return nil, dberr.New(dberr.SyntaxError, "invalid OWNED BY option").
			WithHint("Specify OWNED BY table.column or OWNED BY NONE.")
	}
	t, err := find(&ast.Name{At: o.Owned.At, Schema: o.Owned.Catalog, Name: o.Owned.Schema})
	if err != nil {
		return nil, err
	}
	if t.IsSequence() {
		return nil, dberr.New(dberr.WrongObjectType, "sequence cannot be owned by relation \"%s\"", t.Name).
			WithDetail("This operation is not supported for sequences.")
	}
	col := t.ColumnNamed(o.Owned.Name)
	if col == nil {
		return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", o.Owned.Name, t.Name)
	}
	return &catalog.ColumnRef{Collection: t.ID, Column: col.ID}, nil
}
