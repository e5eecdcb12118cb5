package index

import (
	"nodedb.internal/services/schema/index/btree"
	"nodedb.internal/services/schema/index/hnsw"
	"nodedb.internal/services/schema/index/kind"
)

// Kinds lists the kinds of indexes. The first is the default, and also defines the order of primary
// keys.
var Kinds = []kind.Kind{
	btree.Kind{},
	hnsw.Kind{},
}
