package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// applyDumpMarker checks whether the constraint k is a dump marker (see
// catalog.Collection.DumpMarker). If so, it turns the new table into the kind of collection that
// was dumped, and returns true.
func (b *binder) applyDumpMarker(c *tableBuilder, k *ast.Constraint) (bool, error) {
	coll := c.coll
	if c.stmt.Collection || !coll.SetDumpMarker(k.Name) {
		return false, nil
	}
	x, err := b.bindStorable(b.rowScope(coll, clauseCheck), k.Expr, "check constraint")
	if err != nil {
		return true, err
	}
	key := &ast.Constraint{At: k.At, Kind: ast.PrimaryKey}
	expr.Columns(x, func(col *expr.Column) { key.Columns = append(key.Columns, coll.Column(uint32(col.Index)).Name) })
	if engines.Of(coll).ReadDumpMarker(coll, key.Columns) {
		return true, nil
	}
	has := func(id uint32, name string, kind value.Kind) bool {
		col := coll.Column(id)
		return col != nil && col.Name == name && col.Type.Kind == kind
	}
	if coll.Schemaless && !(has(1, "id", value.Text) && has(2, "doc", value.JSONB) && slices.Equal(key.Columns, []string{"id"})) {
		return true, b.errorf(k.Pos(), dberr.InvalidTableDefinition, "the first two columns of a schemaless collection must be id text (the primary key) and doc jsonb")
	}
	return true, b.primaryKey(c, key)
}

// repeatedPrimaryKey recognizes the ADD PRIMARY KEY that a dump contains for a collection which
// already got that key from its dump marker. Such a clause can only change the name of the key.
func (b *binder) repeatedPrimaryKey(c *catalog.Collection, k *ast.Constraint) (actions []catalog.Action, again bool) {
	if ids, _ := b.keyColumns(c, k); c.DumpMarker() == "" || k.Name == "" || !slices.Equal(ids, c.PrimaryKey) {
		return nil, false
	}
	if k.Name != c.PrimaryKeyName {
		actions = []catalog.Action{{RenameIndex: &catalog.Rename{ID: uint32(c.PrimaryKeyID), To: k.Name}}}
	}
	return actions, true
}
