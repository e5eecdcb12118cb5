package plan

// Bundle combines all work of an INSERT in one shard into one statement: the new rows, then Claims,
// then PointGets that lock parent rows. It returns no rows, and reports the inserted rows as
// affected.
//
// It fails with Spreads if a parent row is missing, or if the rows have more keys than the gateway
// has accounted for. Within a transaction, other shards work concurrently, so it fails with
// WouldWait instead of waiting for a lock.
type Bundle struct {
	Ops []Op // at least one, at most MaxBundle
	// Keys is the number of unique keys and parent keys of the rows, across all shards.
	Keys uint32
}

// MaxBundle is how many operations a Bundle may have.
const MaxBundle = 64

func (*Bundle) Kind() Kind   { return KindBundle }
func (*Bundle) About() About { return About{Class: Writes} }
