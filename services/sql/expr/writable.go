package expr

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// isWritable asks the catalog whether a column of a relation, possibly a view, can be written. Column
// 0 means any column, and -1 asks whether rows can be deleted.
func isWritable(c *Ctx, relation value.Value, column int64) bool {
	views, ok := c.Catalog.(interface {
		Writable(oid uint32, column int) bool
	})
	return !ok || views.Writable(uint32(relation.Int()), int(column))
}

// relationIsUpdatable implements pg_relation_is_updatable. The result has one bit each for INSERT, UPDATE and
// DELETE.
func relationIsUpdatable(c *Ctx, relation, _ value.Value) (value.Value, error) {
	switch {
	case isWritable(c, relation, 0):
		return fn.Int4(8 | 4 | 16), nil
	case isWritable(c, relation, -1):
		return fn.Int4(16), nil
	}
	return fn.Int4(0), nil
}

func columnUpdatable(c *Ctx, args []value.Value) (value.Value, error) {
	return value.NewBool(args[1].Int() > 0 && isWritable(c, args[0], args[1].Int())), nil
}
