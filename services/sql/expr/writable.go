package expr

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// writable asks a catalog that knows views whether a column can be written. 0 stands for any, and
// -1 for whether rows can be deleted.
func writable(c *Ctx, relation value.Value, column int64) bool {
	views, ok := c.Catalog.(interface {
		Writable(oid uint32, column int) bool
	})
	return !ok || views.Writable(uint32(relation.Int()), int(column))
}

// updatable has a bit for each of insert, update and delete.
func updatable(c *Ctx, relation, _ value.Value) (value.Value, error) {
	switch {
	case writable(c, relation, 0):
		return fn.Int4(8 | 4 | 16), nil
	case writable(c, relation, -1):
		return fn.Int4(16), nil
	}
	return fn.Int4(0), nil
}

func columnUpdatable(c *Ctx, args []value.Value) (value.Value, error) {
	return value.NewBool(args[1].Int() > 0 && writable(c, args[0], args[1].Int())), nil
}
