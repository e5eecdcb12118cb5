package wire

// Idempotency names one evaluation of a statement, so that its outcome can be
// asked for when its answer was lost: docs/internals/decisions/021. A session asks for one
// statement after the other, and begins none while the outcome of the last one may
// still be asked for: so shards remember only that.
type Idempotency struct {
	Session [16]byte
	// Sequence is, from the top, the number of the statement (32 bits), from 1 on,
	// of the try (16), in which a frontend asks another gateway, and of the
	// evaluation (16), which the gateway counts.
	Sequence uint64
}

const (
	evaluationBits = 16
	tryBits        = 16
)

// Given reports whether there is a key.
func (k Idempotency) Given() bool { return k.Sequence != 0 }

// First is the lowest number of the statement.
func (k Idempotency) First() uint64 {
	return k.Sequence &^ (1<<(tryBits+evaluationBits) - 1)
}

// Tried reports whether the statement was asked for before, perhaps elsewhere:
// its outcome is to be found before it is evaluated.
func (k Idempotency) Tried() bool { return (k.Sequence-k.First())>>evaluationBits > 0 }

// Statement returns the key of the session's next statement.
func (k Idempotency) Statement() Idempotency {
	return Idempotency{k.Session, k.First() + 1<<(tryBits+evaluationBits)}
}

// Try returns the key with which to ask again for the same statement.
func (k Idempotency) Try() Idempotency {
	return Idempotency{k.Session, (k.Sequence>>evaluationBits + 1) << evaluationBits}
}

// Evaluation returns the key of another evaluation of the same try.
func (k Idempotency) Evaluation() Idempotency { return Idempotency{k.Session, k.Sequence + 1} }
