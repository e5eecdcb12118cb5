package wire

// Idempotency identifies one evaluation of a statement, so that its outcome can be looked up if the
// response is lost (see docs/internals/decisions/021). An idempotency session runs one statement at
// a time, and starts none while the previous outcome may still be requested. Shards therefore
// remember only the last outcome of each session.
type Idempotency struct {
	Session [16]byte
	// Sequence packs three counters, from the most significant bits: the statement number, starting
	// at 1 (32 bits); the try, which a frontend increments when it retries at another gateway (16
	// bits); and the evaluation, which the gateway increments (16 bits).
	Sequence uint64
}

const (
	evaluationBits = 16
	tryBits        = 16
)

// Given reports whether the key is set.
func (k Idempotency) Given() bool { return k.Sequence != 0 }

// First returns the lowest sequence number of the key's statement, with the try and evaluation
// counters at zero.
func (k Idempotency) First() uint64 {
	return k.Sequence &^ (1<<(tryBits+evaluationBits) - 1)
}

// Tried reports whether this is a retry, in which case the earlier outcome must be resolved before
// the statement is evaluated.
func (k Idempotency) Tried() bool { return (k.Sequence-k.First())>>evaluationBits > 0 }

// Statement returns the key of the session's next statement.
func (k Idempotency) Statement() Idempotency {
	return Idempotency{k.Session, k.First() + 1<<(tryBits+evaluationBits)}
}

// Try returns the key for a retry of the same statement.
func (k Idempotency) Try() Idempotency {
	return Idempotency{k.Session, (k.Sequence>>evaluationBits + 1) << evaluationBits}
}

// Evaluation returns the key with its evaluation counter incremented.
func (k Idempotency) Evaluation() Idempotency { return Idempotency{k.Session, k.Sequence + 1} }
