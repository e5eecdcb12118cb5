package plan

import "nodedb.internal/services/schema/catalog"

// Size returns the number of bytes that a shard stores, as one row with one int8 column. It counts
// the keys and values of all versions, before compression.
type Size struct {
	// A Collection of 0 selects all data in the shard. An Index of 0 selects the collection's rows.
	Collection, Index catalog.ID
}

func (*Size) Kind() Kind { return KindSize }

func (*Size) About() About { return About{Class: Reads, Open: true}.withScan(Access{}) }
