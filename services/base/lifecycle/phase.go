package lifecycle

// Phase is a step of startup. Phases pass in order.
type Phase uint8

// These are the startup phases. Each comment describes the state after the phase has passed.
const (
	Boot           Phase = iota // configuration read, directory locked, health endpoints up
	WALRecovery                 // the log is validated and replayed into memory
	CatalogOpen                 // the system catalog's file is open
	InternalBind                // other processes can reach this one
	MetadataReplay              // the metadata group has applied what was committed
	RegistryWarmup              // registries are filled from the catalog
	SanityCheck                 // catalog and registries agree
	ShardReplay                 // shards have applied what was committed
	ClientBind                  // client ports are open but reply that the server is starting
	WarmPeers                   // connections to other processes are up
	HealthLoop                  // the failure detector and timers run
	GatewayEnable               // statements are served
	Failed                      // terminal: a gate failed
	phaseCount     = int(Failed)
)

var phaseNames = [...]string{
	"Boot", "WALRecovery", "CatalogOpen", "InternalBind", "MetadataReplay", "RegistryWarmup",
	"SanityCheck", "ShardReplay", "ClientBind", "WarmPeers", "HealthLoop", "GatewayEnable", "Failed",
}

// String returns the phase's name.
func (p Phase) String() string {
	if int(p) >= len(phaseNames) {
		return "Phase?"
	}
	return phaseNames[p]
}

// Drain is a step of shutdown. Phases run in order.
type Drain uint8

// The phases of shutdown, and what stops in each.
const (
	DrainingListeners    Drain = iota // client ports close, and running requests finish
	DrainingControlPlane              // background loops, health, peers
	DrainingDataPlane                 // shards, the metadata group
	DrainingEventPlane                // change events, jobs
	PersistingWatermarks              // state stores are flushed, cursors are written
	WALFsync                          // the log is synced and closed; never skipped
	Closed                            // locks and files are released
	drainCount           = int(Closed) + 1
)

var drainNames = [...]string{
	"DrainingListeners", "DrainingControlPlane", "DrainingDataPlane", "DrainingEventPlane",
	"PersistingWatermarks", "WALFsync", "Closed",
}

// String returns the phase's name.
func (d Drain) String() string {
	if int(d) >= len(drainNames) {
		return "Drain?"
	}
	return drainNames[d]
}

// DrainOf returns the default shutdown phase for a task that starts after startup phase p.
func DrainOf(p Phase) Drain {
	switch p {
	case ClientBind:
		return DrainingListeners
	case GatewayEnable, HealthLoop, WarmPeers, SanityCheck, RegistryWarmup:
		return DrainingControlPlane
	case ShardReplay, MetadataReplay, InternalBind:
		return DrainingDataPlane
	case CatalogOpen:
		return DrainingEventPlane
	case WALRecovery:
		return WALFsync
	}
	return Closed
}
