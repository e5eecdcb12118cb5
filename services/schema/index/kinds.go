package index

import (
	"nodedb.internal/services/schema/index/btree"
	"nodedb.internal/services/schema/index/gin"
	"nodedb.internal/services/schema/index/hnsw"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/index/search"
)

// Kinds lists the kinds of indexes. The first is the default, and also defines the order of primary
// keys.
var Kinds = []kind.Kind{
	btree.Kind{},
	gin.Kind{},
	hnsw.Kind{},
	search.Kind{},
}
