package engines

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
)

// Runtime is a stateful engine within one process.
type Runtime struct {
	Name catalog.Engine
	engine.Runtime
}

// Stores reports whether c belongs to this engine and may have data in the shard that begins at a vshard.
func (r Runtime) Stores(c *catalog.Collection, firstVShard uint16) bool {
	return c.Engine == r.Name && r.Runtime.Stores(c, firstVShard)
}

// NewRuntimes returns a Runtime for each stateful engine. All shards of a process share them.
func NewRuntimes(cfg engine.Config) (runtimes []Runtime) {
	for _, e := range all {
		if s, ok := e.(engine.Stateful); ok {
			runtimes = append(runtimes, Runtime{s.Name(), s.NewRuntime(cfg)})
		}
	}
	return runtimes
}

// Stateful returns the engine of a collection if it keeps state at leaders, and nil otherwise.
func Stateful(c *catalog.Collection) engine.Stateful {
	s, _ := engineByName(c.Engine).(engine.Stateful)
	return s
}
