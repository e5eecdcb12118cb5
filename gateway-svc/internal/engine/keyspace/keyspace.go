// Package keyspace is the gateway's half of the keyspace engine.
package keyspace

import (
	"nodedb.internal/services/schema/catalog"
)

// Engine implements engine.Engine for keyspaces.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.Keyspace }
