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

// The last outcome of a session's keyed statements is stored as
//
//	form(1) uvarint(statement) uvarint(evaluation) uvarint(affected) [batch]
//
// with the two halves of the sequence, and the batch of RETURNING's rows, if it had
// any. The form is that of a statement that was carried out, or says that nothing
// up to the sequence is carried out any more.
const (
	carriedOut    = 1
	neverThatFar  = 2
	statementBits = 32 // of the sequence, above the evaluation's
)

// lastOutcome is what the leader has in memory of it. A keyed evaluation is
// carried out only if its sequence is above the last one's: docs/internals/decisions/021.
type lastOutcome struct {
	sequence uint64
	aborted  bool
	entry    uint64 // of this run, that it came with
	used     time.Time
}

// outcomes has how the last keyed statement of each session ended. Guarded by Shard.mu.
type outcomes struct {
	s    *Shard
	last map[[16]byte]lastOutcome // by session
}

// saved is an outcome as it is stored.
type saved struct {
	sequence uint64
	aborted  bool
	affected int64
	rows     *value.Batch
}

func outcomeKey(shard uint32, session [16]byte) []byte {
	return append(mvcc.AppendSystem(make([]byte, 0, 32), shard, mvcc.SysOutcome), session[:]...)
}

func (o *saved) append(dst []byte) []byte {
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
		return nil, dberr.New(dberr.DataCorrupted, "remembered outcome has an unknown form")
	}
	o := &saved{aborted: b[0] == neverThatFar}
	b = b[1:]
	var n [3]uint64
	for i := range n {
		v, w := binary.Uvarint(b)
		if w <= 0 || i < 2 && v >= 1<<statementBits {
			return nil, dberr.New(dberr.DataCorrupted, "remembered outcome is cut off")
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

// admit refuses an evaluation whose statement was settled, here, before it came.
// Caller holds Shard.mu, and goes on to remember under the same hold.
func (oc *outcomes) admit(k wire.Idempotency) error {
	if !k.Given() || oc.last[k.Session].sequence < k.Sequence {
		return nil
	}
	return errSettled()
}

func errSettled() error {
	return dberr.New(dberr.TooOld, "the statement was given up, or carried out, before it came")
}

// remember adds the outcome of a keyed statement to the entry that carries it
// out. Caller holds Shard.mu.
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
	ent.data = entry.AppendOutcome(ent.data, session, o.append(buf[:0]))
	oc.s.proposer.grown(ent, before)
}

// settle answers how a keyed statement ended here. If it did not, it never will:
// that is replicated before the answer.
func (oc *outcomes) settle(ctx context.Context, req *wire.ExecuteRequest, op *plan.Settle, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := oc.s
	ended, cmd, err := oc.trySettle(req, op)
	if err != nil {
		return nil, err
	}
	if err := s.proposer.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	reply := s.reply()
	reply.Outcome = wire.Aborted
	if !ended {
		return reply, nil
	}
	b, err := mvcc.GetSystem(s.db, outcomeKey(s.id, op.Session))
	if err != nil {
		return nil, err
	}
	if b == nil { // it was old
		return nil, dberr.New(dberr.StatementCompletionUnknown, "the statement was carried out, and its answer was forgotten meanwhile")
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

// trySettle reports whether the statement was carried out, once the command is
// done.
func (oc *outcomes) trySettle(req *wire.ExecuteRequest, op *plan.Settle) (ended bool, cmd *command, err error) {
	s := oc.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.check(req); err != nil {
		return false, nil, err
	}
	switch last, ok := oc.last[op.Session]; {
	case ok && last.sequence > op.Last:
		return false, nil, errSettled() // whoever asks has been answered
	case ok && last.sequence >= op.First && !last.aborted:
		return true, s.proposer.settled(last.entry), nil
	case ok && last.sequence == op.Last:
		return false, s.proposer.settled(last.entry), nil
	}
	ent, err := s.proposer.open()
	if err != nil {
		return false, nil, err
	}
	oc.set(ent, op.Session, &saved{sequence: op.Last, aborted: true})
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return false, cmd, nil
}

// forgetSessions removes the outcomes of sessions that were not heard of for
// RecordsFor.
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
			if ent, err = s.proposer.open(); err != nil {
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
