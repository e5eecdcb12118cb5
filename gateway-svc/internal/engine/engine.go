// Package engine defines what the gateway asks of a storage engine.
package engine

import (
	"nodedb.internal/services/schema/catalog"
)

// Engine is the gateway's half of a storage engine. Implementations have no state, and are safe for
// concurrent use.
type Engine interface {
	// Name is the engine's name in collection descriptors.
	Name() catalog.Engine
	Archiver
}
