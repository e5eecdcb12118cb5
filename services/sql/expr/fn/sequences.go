package fn

import (
	"context"

	"nodedb.internal/services/sql/sequence"
)

// Sequences implements nextval() and related functions. Sequences are identified by OID.
type Sequences interface {
	Next(ctx context.Context, oid uint32) (int64, error)
	// Current implements currval, and Last implements lastval.
	Current(oid uint32) (int64, error)
	Last() (int64, error)
	// Set implements setval. If called is true, v counts as already used. Otherwise v is the next
	// value.
	Set(ctx context.Context, oid uint32, v int64, called bool) error
	// LastAllocated returns the last value allocated by any session. ok is false if none has been
	// allocated yet.
	LastAllocated(ctx context.Context, oid uint32) (v int64, ok bool, err error)
}

// SequenceCatalog is implemented by a Catalog that knows sequences.
type SequenceCatalog interface {
	// SerialSequence returns the schema-qualified name of the sequence that a column owns, or "" if
	// there is none.
	SerialSequence(table uint32, column string) (string, error)
	SequenceOptions(oid uint32) (*sequence.Options, error)
}
