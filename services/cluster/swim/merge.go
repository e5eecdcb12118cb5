package swim

import "nodedb.internal/services/rpc/wire"

// State is the liveness of a member.
type State = wire.SwimState

// These are the states. Unknown means that there has been no update about the member.
const (
	Unknown = State(0)
	Alive   = wire.SwimAlive
	Suspect = wire.SwimSuspect
	Dead    = wire.SwimDead
	Left    = wire.SwimLeft
)

// verdict is the action to take for an update.
type verdict uint8

const (
	ignore  verdict = iota
	take            // the update replaces the known state
	confirm         // the update confirms an existing suspicion
)

// compareUpdate compares an update with the known state of a member. The state said is never Unknown.
func compareUpdate(known State, knownInc wire.Incarnation, said State, saidInc wire.Incarnation) verdict {
	order := saidInc.Compare(knownInc)
	switch {
	case known == Unknown:
		return take
	case known == Left && saidInc.Epoch <= knownInc.Epoch:
		return ignore // Left is final for the epoch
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
