package plan

import "nodedb.internal/services/schema/catalog"

// Size returns how many bytes a shard keeps, as one row of an int8: keys and values of all
// versions, before compression.
type Size struct {
	// Collection is 0 for all that the shard has; Index is 0 for a collection's rows.
	Collection, Index catalog.ID
}

func (*Size) Kind() Kind { return KindSize }

func (*Size) About() About { return About{Class: Reads, Open: true}.scanning(Access{}) }
