package plan

// Bundle is all that one shard has to do for an INSERT, as one statement: new rows, then
// Claims, then PointGets that lock parents. It returns no rows; what is affected are the rows
// that it inserts.
//
// It fails with Spreads if a parent is not there, or its rows have more keys than the gateway
// has seen to. Within a transaction other shards work at the same time, so that it waits for
// no lock: WouldWait.
type Bundle struct {
	Ops []Op // at least one, at most MaxBundle
	// Keys is how many unique keys and parents the rows have, in whatever shard.
	Keys uint32
}

// MaxBundle is how many operations a Bundle may have.
const MaxBundle = 64

func (*Bundle) Kind() Kind   { return KindBundle }
func (*Bundle) About() About { return About{Class: Writes} }
