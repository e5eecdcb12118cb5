// Package kv is the gateway's half of the key-value engine.
package kv

import (
	"nodedb.internal/services/schema/catalog"
)

// Engine implements engine.Engine for key-value collections.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.KeyValue }
