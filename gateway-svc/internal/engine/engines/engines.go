// Package engines is the gateway's registry of storage engines.
package engines

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/document"
	"nodedb.internal/gateway-svc/internal/engine/keyspace"
	"nodedb.internal/gateway-svc/internal/engine/kv"
	"nodedb.internal/gateway-svc/internal/engine/series"
	"nodedb.internal/gateway-svc/internal/engine/topic"
	"nodedb.internal/services/schema/catalog"
)

// all has one line per engine. The first is the default.
var all = []engine.Engine{
	document.Engine{},
	kv.Engine{},
	keyspace.Engine{},
	series.Engine{},
	topic.Engine{},
}

// Of returns the engine of a collection. Views and sequences get the engine of ordinary tables.
func Of(c *catalog.Collection) engine.Engine {
	for _, e := range all {
		if e.Name() == c.Engine {
			return e
		}
	}
	return all[0]
}
