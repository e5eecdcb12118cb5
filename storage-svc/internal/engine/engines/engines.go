// Package engines registers the storage engines and finds the engine of a collection.
package engines

import (
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/document"
	"nodedb.internal/storage-svc/internal/engine/keyspace"
	"nodedb.internal/storage-svc/internal/engine/kv"
	"nodedb.internal/storage-svc/internal/engine/sequence"
	"nodedb.internal/storage-svc/internal/engine/series"
	"nodedb.internal/storage-svc/internal/engine/topic"
)

// all lists the engines. The first one also handles collections that no engine stores, such as
// views.
var all = []engine.Engine{
	document.Engine{},
	kv.Engine{},
	keyspace.Engine{},
	sequence.Engine{},
	series.Engine{},
	topic.Engine{},
}
