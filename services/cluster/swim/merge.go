package swim

import "nodedb.internal/services/rpc/wire"

// State is how a member seems to be.
type State = wire.SwimState

// The states. Unknown is of those of whom nothing was ever said.
const (
	Unknown = State(0)
	Alive   = wire.SwimAlive
	Suspect = wire.SwimSuspect
	Dead    = wire.SwimDead
	Left    = wire.SwimLeft
)

// verdict is what comes of an update.
type verdict uint8

const (
	ignore  verdict = iota
	take            // it becomes what is known
	confirm         // it says again that a suspect is suspect
)

// merge compares what is said of a member with what is known of it. What is said
// is never Unknown.
func merge(known State, knownInc wire.Incarnation, said State, saidInc wire.Incarnation) verdict {
	order := saidInc.Compare(knownInc)
	switch {
	case known == Unknown:
		return take
	case known == Left && saidInc.Epoch <= knownInc.Epoch:
		return ignore // it does not come back in this life
	case order > 0:
		return take
	case order < 0 || said < known:
		return ignore
	case said > known:
		return take
	case said == Suspect:
		return confirm
	}
	return ignore
}
