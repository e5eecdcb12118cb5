package process

import "nodedb.internal/services/base/config"

// Service is a part that a process is made of.
type Service interface {
	// Name names the service in logs and errors.
	Name() string
	// Build connects the parts of the service and tells env what runs when.
	Build(env *Env) error
}

// Configurable is a Service with settings of its own. Configure registers them;
// it runs before they are loaded, Build after.
type Configurable interface {
	Configure(set *config.Set)
}
