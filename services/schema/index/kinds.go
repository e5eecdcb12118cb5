package index

import (
	"nodedb.internal/services/schema/index/btree"
	"nodedb.internal/services/schema/index/kind"
)

// Kinds are the kinds of indexes. The first one is the default, and the order that
// rows have by their primary key.
var Kinds = []kind.Kind{
	btree.Kind{},
}
