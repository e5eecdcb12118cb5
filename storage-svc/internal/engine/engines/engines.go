// Package engines lists the engines of storage, and finds the one that keeps a collection.
package engines

import (
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/document"
	"nodedb.internal/storage-svc/internal/engine/keyspace"
	"nodedb.internal/storage-svc/internal/engine/kv"
	"nodedb.internal/storage-svc/internal/engine/sequence"
	"nodedb.internal/storage-svc/internal/engine/series"
)

// all are the engines. The first one is asked about collections that none of them keeps, such as views.
var all = []engine.Engine{
	document.Engine{},
	kv.Engine{},
	keyspace.Engine{},
	sequence.Engine{},
	series.Engine{},
}
