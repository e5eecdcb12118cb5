package wire

// Effect is what may be left of a statement whose gateway goes away under it.
type Effect uint8

// The effects, each less than the one before. They are sent by number.
const (
	// AnyEffect may be one that nobody can find out about.
	AnyEffect Effect = iota
	// KeyedEffect is a commit, which any gateway finds by the request's key.
	KeyedEffect
	// NoEffect is that of a read, and of what is lost with its transaction block.
	NoEffect
)

// Exceeds tells whether e is more than other.
func (e Effect) Exceeds(other Effect) bool { return e < other }
