package process

import "nodedb.internal/services/base/config"

// Service is a component that runs in a process.
type Service interface {
	// Name names the service in logs and errors.
	Name() string
	// Build wires up the service and registers its tasks with env.
	Build(env *Env) error
}

// Configurable is a Service with its own settings. Configure registers them before they are loaded,
// and Build runs afterwards.
type Configurable interface {
	Configure(set *config.Set)
}
