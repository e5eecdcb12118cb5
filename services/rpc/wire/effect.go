package wire

// Effect describes what a statement may leave behind if its gateway fails while running it.
type Effect uint8

// These are the effects, from strongest to weakest. Their numbers are part of the wire format.
const (
	// AnyEffect may include changes whose outcome cannot be determined afterwards.
	AnyEffect Effect = iota
	// KeyedEffect is a commit whose outcome any gateway can look up by the request's idempotency
	// key.
	KeyedEffect
	// NoEffect applies to reads, and to changes that are lost with their transaction block.
	NoEffect
)

// Exceeds reports whether e is more than other.
func (e Effect) Exceeds(other Effect) bool { return e < other }
