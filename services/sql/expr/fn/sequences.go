package fn

import (
	"context"

	"nodedb.internal/services/sql/sequence"
)

// Sequences answers nextval() and its kin, by the OID of a sequence.
type Sequences interface {
	Next(ctx context.Context, oid uint32) (int64, error)
	// Current is the value that the session got last; Last that of any sequence.
	Current(oid uint32) (int64, error)
	Last() (int64, error)
	// Set lets v, if called, count as drawn; else it comes next.
	Set(ctx context.Context, oid uint32, v int64, called bool) error
	// Standing returns the value that was drawn last by anybody; ok is false if there is
	// none yet.
	Standing(ctx context.Context, oid uint32) (v int64, ok bool, err error)
}

// SequenceCatalog is implemented by a Catalog that knows sequences.
type SequenceCatalog interface {
	// SerialSequence names the sequence that belongs to a column, with its schema; empty
	// if there is none.
	SerialSequence(table uint32, column string) (string, error)
	SequenceOptions(oid uint32) (*sequence.Options, error)
}
