package shard

import (
	"context"
	"encoding/binary"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
)

// The outcome of the last statement of an idempotency session is stored as
//
//	form(1) uvarint(statement) uvarint(evaluation) uvarint(affected) [batch]
//
// statement and evaluation are the two halves of the key's sequence number, and batch holds the
// RETURNING rows, if any. form says either that the statement was executed, or that nothing up to
// this sequence number will be executed any more.
const (
	carriedOut    = 1
	neverThatFar  = 2
	statementBits = 32 // The statement number is the upper half of the sequence number.
)

// lastOutcome is the leader's in-memory summary of a stored outcome. A request with an idempotency
// key is executed only if its sequence number is above that of the last outcome
// (docs/internals/decisions/021).
type lastOutcome struct {
	sequence uint64
	aborted  bool
	entry    uint64 // the entry of this leader epoch that wrote it
	used     time.Time
}

// outcomes holds the last outcome of each idempotency session. Guarded by Shard.mu.
type outcomes struct {
	s    *Shard
	last map[[16]byte]lastOutcome // by session
}

// saved is the stored form of an outcome.
type saved struct {
	sequence uint64
	aborted  bool
	affected int64
	rows     *value.Batch
}

func outcomeKey(shard uint32, session [16]byte) []byte {
	return append(mvcc.AppendSystem(make([]byte, 0, 32), shard, mvcc.SysOutcome), session[:]...)
}

func (o *saved) appendEncoded(dst []byte) []byte {
	form := byte(carriedOut)
	if o.aborted {
		form = neverThatFar
	}
	dst = append(dst, form)
	for _, n := range [...]uint64{o.sequence >> statementBits, o.sequence & (1<<statementBits - 1), uint64(o.affected)} {
		dst = binary.AppendUvarint(dst, n)
	}
	if o.rows != nil {
		dst = value.AppendBatch(dst, o.rows)
	}
	return dst
}

func decodeOutcome(b []byte) (*saved, error) {
	if len(b) == 0 || b[0] != carriedOut && b[0] != neverThatFar {
		return nil, dberr.New(dberr.DataCorrupted, "stored outcome has an unknown form")
	}
	o := &saved{aborted: b[0] == neverThatFar}
	b = b[1:]
	var n [3]uint64
	for i := range n {
		v, w := binary.Uvarint(b)
		if w <= 0 || i < 2 && v >= 1<<statementBits {
			return nil, dberr.New(dberr.DataCorrupted, "stored outcome is truncated")
		}
		n[i], b = v, b[w:]
	}
	o.sequence, o.affected = n[0]<<statementBits|n[1], int64(n[2])
	if len(b) > 0 {
		var err error
		if o.rows, _, err = value.DecodeBatch(b); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// rejectDuplicate rejects a request whose idempotency key already has an outcome at this shard. Caller holds
// Shard.mu, and must call remember before releasing it.
func (oc *outcomes) rejectDuplicate(k wire.Idempotency) error {
	if !k.Given() || oc.last[k.Session].sequence < k.Sequence {
		return nil
	}
	return errSettled()
}

func errSettled() error {
	return dberr.New(dberr.TooOld, "the statement was already executed or canceled when this request arrived")
}

// remember adds a statement's outcome to the entry that holds its writes, if the statement has an
// idempotency key. Caller holds Shard.mu.
func (oc *outcomes) remember(ent *proposal, k wire.Idempotency, reply *wire.ExecuteReply, rows *value.Batch) {
	if !k.Given() {
		return
	}
	o := saved{sequence: k.Sequence, affected: reply.Affected, rows: rows}
	oc.set(ent, k.Session, &o)
}

func (oc *outcomes) set(ent *proposal, session [16]byte, o *saved) {
	oc.last[session] = lastOutcome{
		sequence: o.sequence, aborted: o.aborted, entry: ent.number, used: now(),
	}
	var buf [32]byte
	before := len(ent.data)
	ent.data = entry.AppendOutcome(ent.data, session, o.appendEncoded(buf[:0]))
	oc.s.proposer.countGrowth(ent, before)
}

// resolveOutcome reports whether the statement with an idempotency key was executed at this shard. If it
// was not, settle first replicates an outcome that prevents it from ever being executed.
func (oc *outcomes) resolveOutcome(ctx context.Context, req *wire.ExecuteRequest, op *plan.Settle, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := oc.s
	ended, cmd, err := oc.tryResolveOutcome(req, op)
	if err != nil {
		return nil, err
	}
	if err := s.proposer.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	reply := s.newReply()
	reply.Outcome = wire.Aborted
	if !ended {
		return reply, nil
	}
	b, err := mvcc.GetSystem(s.db, outcomeKey(s.id, op.Session))
	if err != nil {
		return nil, err
	}
	if b == nil { // The outcome has just expired.
		return nil, dberr.New(dberr.StatementCompletionUnknown, "the statement was executed, but its result has expired")
	}
	o, err := decodeOutcome(b)
	if err != nil {
		return nil, err
	}
	if o.sequence > op.Last {
		return nil, errSettled()
	}
	reply.Outcome, reply.Affected = wire.Committed, o.affected
	if o.rows != nil && o.rows.N > 0 && sink != nil {
		if err := sink(o.rows); err != nil {
			return nil, err
		}
	}
	return reply, nil
}

// tryResolveOutcome reports whether the statement was executed. The result is valid once the command has
// completed.
func (oc *outcomes) tryResolveOutcome(req *wire.ExecuteRequest, op *plan.Settle) (ended bool, cmd *command, err error) {
	s := oc.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return false, nil, err
	}
	switch last, ok := oc.last[op.Session]; {
	case ok && last.sequence > op.Last:
		return false, nil, errSettled() // The session has moved on, so this request is stale.
	case ok && last.sequence >= op.First && !last.aborted:
		return true, s.proposer.whenApplied(last.entry), nil
	case ok && last.sequence == op.Last:
		return false, s.proposer.whenApplied(last.entry), nil
	}
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return false, nil, err
	}
	oc.set(ent, op.Session, &saved{sequence: op.Last, aborted: true})
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return false, cmd, nil
}

// forgetSessions removes the outcomes of sessions that have been inactive for Config.RecordsFor.
func (oc *outcomes) forgetSessions(ctx context.Context, t time.Time) error {
	for {
		cmd, err := oc.tryForgetSessions(t)
		if cmd == nil || err != nil {
			return err
		}
		if err := oc.s.proposer.waitFor(ctx, cmd, true); err != nil {
			return err
		}
	}
}

func (oc *outcomes) tryForgetSessions(t time.Time) (*command, error) {
	s := oc.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready {
		return nil, nil
	}
	var ent *proposal
	const portion = 1000
	n := 0
	for session, o := range oc.last {
		if t.Sub(o.used) <= s.cfg.RecordsFor {
			continue
		}
		if ent == nil {
			var err error
			if ent, err = s.proposer.currentProposal(); err != nil {
				return nil, err
			}
		}
		s.proposer.setQuiet(ent, outcomeKey(s.id, session), nil)
		delete(oc.last, session)
		if n++; n == portion {
			break
		}
	}
	if ent == nil {
		return nil, nil
	}
	cmd := newCommand()
	s.proposer.submit(ent, cmd)
	return cmd, nil
}
