package shard

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// preparedTxns holds the transactions that this shard has prepared, with their intents. It prepares
// them, learns their outcomes and resolves them.
//
// # The commit protocol at a shard
//
// The gateway coordinates a transaction. Each shard takes part as follows:
//
//  1. Statements. The leader evaluates each write statement into the transaction's write buffer
//     and takes row locks (statement.run). Both exist only in its memory and are lost together.
//     Statements are numbered, so the shard notices if it has lost one.
//
//  2. Prepare, at every participant except the primary shard (tryPrepare). The leader checks that
//     it has all statements and that none used an outdated schema version. It chooses minCommit
//     above every timestamp at which it has served a read, and logs prepare records with the
//     writes (now called intents) and the locks. From then on the transaction survives a leader
//     change, and this shard may no longer abort it.
//
//  3. Commit, at the primary shard (openTxns.commit). The leader makes the same checks, fetches a
//     timestamp that is above every minCommit, and logs its own writes and the commit record in
//     one entry. That entry is the commit point. A transaction that wrote to one shard needs only
//     this step. For an abort, and for a serializable transaction, whose primary shard prepares
//     too, records.decide writes the record instead.
//
//  4. Resolve, at the prepared participants (applyOutcome). One entry turns the intents into row
//     versions at the commit timestamp, or discards them, and deletes the prepare records. The
//     locks are released as soon as that entry is queued.
//
//  5. Recovery. If no Resolve arrives, the participant asks the primary shard: when a reader finds
//     an intent, when a writer waits for its lock, or after one second. The primary shard aborts a
//     transaction that was inquired about and is not renewed within Config.RecoverAfter.
//
// The protocol relies on these invariants:
//
//   - A transaction has at most one outcome, because the first commit record wins. A record is
//     removed only after Config.RecordsFor, and after the participants that it lists have
//     acknowledged it.
//   - A transaction commits at or above minCommit. A read below minCommit can therefore ignore the
//     intents, and any other read must learn the outcome first (reads.view).
//   - A participant records the commit timestamp before it releases the locks, so the next writer
//     of a row gets a higher timestamp.
//   - A leader reports a commit as lost only after a quorum has confirmed its leadership, because a
//     newer leader might have committed it.
type preparedTxns struct {
	s *Shard
	// prepares counts all Prepares ever evaluated, and intentCount the currently prepared
	// transactions. Both include committed spill areas. If they show no such transaction before and
	// after a read pins its view, the read need not pin it under the mutex.
	prepares    atomic.Uint64
	intentCount atomic.Int64

	// Shard.mu guards the fields below.
	byID    map[plan.TxnID]*prepared
	intents mvcc.Layer // Version.Number is prepared.number
	serial  uint64     // the last prepared.number that was assigned
}

// intent is one write of a prepared transaction. If it has no value, it is only a lock.
type intent struct {
	prefix    []byte
	val       []byte
	versioned bool
	lock      plan.LockMode // the lock held on the row; index entries have none
}

// prepared is a transaction that this shard has promised to commit or abort as its primary shard
// decides. Guarded by Shard.mu.
type prepared struct {
	id        plan.TxnID
	anchor    uint16
	minCommit uint64
	number    uint64 // identifies its intents in preparedTxns.intents
	writes    []intent
	logs      []catalog.ID // the change logs of writes
	vshards   []uint16
	tx        *txn // owner of the locks
	applied   bool
	since     time.Time

	outcome wire.Outcome // Committed or Aborted once known here
	commit  uint64
	ending  uint64 // the entry that resolves it, or 0 while it is undecided here
	asking  bool
	// endedArea is the spill area that it had when it was decided, or nil.
	endedArea *area
	// readableFromIntents is true if the outcome is durable at the primary shard and all writes are versioned and
	// in memory. A read at a timestamp can then use the intents directly.
	readableFromIntents bool
}

// touchesCollection reports whether the transaction may have written or locked rows of a collection. Locks
// count because a copy that replaces the collection would not have them. The contents of an area
// that a former leader created are unknown, so such an area always counts. Caller holds Shard.mu.
func (p *prepared) touchesCollection(id catalog.ID) bool {
	if a := p.tx.area; a != nil && (a.colls[id] || len(a.colls) == 0) {
		return true
	}
	return slices.ContainsFunc(p.writes, func(w intent) bool { return mvcc.CollectionOf(w.prefix) == id })
}

// vshards returns the vshards that tx has written to, in order. If it has only locked rows, the
// result is the shard's first vshard. Caller holds Shard.mu.
func (tx *txn) vshards() []uint16 {
	if len(tx.touched) == 0 && len(tx.Locks()) > 0 {
		tx.touchVShard(tx.shard.opts.First)
	}
	return slices.Sorted(maps.Keys(tx.touched))
}

// prepare makes a transaction's writes and locks at this shard durable as intents.
func (pt *preparedTxns) prepare(ctx context.Context, req *wire.ExecuteRequest, op *plan.Prepare) (*wire.ExecuteReply, error) {
	s := pt.s
	if s.group.IsOnlyVoter() { // With replication, the participants do not arrive together.
		s.opts.Log.Expect()
	}
	for {
		fresh, err := s.fetchTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		reply, cmd, again, err := pt.tryPrepare(req, op, fresh)
		if again {
			continue
		}
		if waitErr := s.proposer.waitFor(ctx, cmd, true); waitErr != nil {
			return nil, waitErr
		}
		if err == nil {
			reply.Applied, reply.Term = s.proposer.appliedIndex.Load(), s.proposer.appliedTerm.Load()
		}
		return reply, err
	}
}

func (pt *preparedTxns) tryPrepare(req *wire.ExecuteRequest, op *plan.Prepare, fresh uint64) (reply *wire.ExecuteReply, cmd *command, again bool, err error) {
	s := pt.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, false, err
	}
	if p := pt.byID[op.Txn]; p != nil { // This is a repeated request.
		if !p.applied {
			cmd = s.proposer.whenAllApplied()
		}
		return &wire.ExecuteReply{MinCommit: p.minCommit, PreparedVShards: p.vshards}, cmd, false, nil
	}
	tx := s.txns.byID[op.Txn]
	running := 0 // the number of statements that may be running
	if req.Prepare != nil {
		running = 1 // The statement itself carries the Prepare.
	}
	if tx == nil || tx.lost || tx.Statements != op.Statements || tx.busy > running {
		return nil, nil, false, errTxnLost()
	}
	minCommit, ok := s.stamps.assign(fresh)
	if !ok {
		return nil, nil, true, nil
	}
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	if err := s.floors.validateTxn(tx); err != nil {
		return nil, s.proposer.whenApplied(e.dep), false, err
	}
	defer s.lead.restartOnPanic()
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return nil, nil, false, err
	}
	if a := tx.area; a != nil {
		s.areas.writeOut(tx, ent)
		s.proposer.setQuiet(ent, areaKey(s.id, a.number), appendArea(nil, areaPrepared, a.id, 0, a.limits))
	}
	pt.serial++
	p := &prepared{
		id: tx.ID, anchor: op.Primary, minCommit: minCommit, number: pt.serial,
		writes: tx.writes(), vshards: tx.vshards(), tx: tx, since: now(),
	}
	modes := tx.Modes()
	for i := range p.writes {
		w := &p.writes[i]
		w.lock = modes[string(w.prefix)]
	}
	for _, l := range tx.Locks() { // Add the rows that were locked but not written.
		prefix := []byte(l.Key())
		if wrote, err := e.hasWritten(tx, prefix); err != nil {
			return nil, nil, false, err
		} else if !wrote {
			p.writes = append(p.writes, intent{prefix: prefix, lock: modes[l.Key()]})
		}
	}
	byVShard := map[uint16][]intent{}
	for _, w := range p.writes {
		v := intentVShard(w, p.vshards)
		byVShard[v] = append(byVShard[v], w)
	}
	for _, vs := range p.vshards {
		s.proposer.setQuiet(ent, markKey(s.id, vs, p.id), appendMark(nil, p.anchor, minCommit, byVShard[vs]))
	}
	s.txns.removeFromOpen(tx)
	if tx.indexBytes > 0 {
		s.recountIndexBytes()
	}
	pt.add(p)
	ent.then = append(ent.then, func() { p.applied = true })
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return &wire.ExecuteReply{MinCommit: minCommit, PreparedVShards: p.vshards}, cmd, false, nil
}

// intentVShard returns the vshard whose prepare record holds an intent. That is the row's vshard, or the
// first one for an intent that is only a lock.
func intentVShard(w intent, vshards []uint16) uint16 {
	if w.val == nil {
		return vshards[0]
	}
	return mvcc.Version{Value: w.val}.VShard()
}

// add registers a prepared transaction and makes its intents visible to readers. The transaction
// keeps its locks. Caller holds Shard.mu.
func (pt *preparedTxns) add(p *prepared) {
	pt.prepares.Add(1)
	pt.byID[p.id] = p
	p.logs = logsOf(p.writes)
	for _, w := range p.writes {
		if w.val != nil {
			pt.intents.Put(w.prefix, mvcc.Version{Value: w.val, Number: p.number})
		}
	}
	pt.intentCount.Add(1)
}

// releaseResolved releases the locks of a prepared transaction whose resolution is in ent. The transaction
// and its intents stay visible to readers until that entry is applied. Caller holds Shard.mu.
func (pt *preparedTxns) releaseResolved(p *prepared, ent *proposal) {
	pt.s.locks.Release(&p.tx.Owner)
	p.ending = ent.number
	ent.then = append(ent.then, func() {
		if pt.byID[p.id] != p {
			return
		}
		delete(pt.byID, p.id)
		for _, w := range p.writes {
			if w.val != nil {
				pt.intents.DeleteNumber(w.prefix, p.number)
			}
		}
		pt.intentCount.Add(-1)
	})
}

// endRun forgets all prepared transactions. The next leader epoch reloads them from their prepare
// records. Caller holds Shard.mu.
func (pt *preparedTxns) endRun() {
	pt.intents.Clear()
	pt.byID = map[plan.TxnID]*prepared{}
	pt.intentCount.Store(0)
}

// adopt installs the loaded transactions and reacquires their locks. Caller holds Shard.mu.
func (pt *preparedTxns) adopt(l *loaded) {
	for _, p := range l.prepared {
		pt.serial++
		p.number = pt.serial
		p.tx = newTxn(pt.s, locktable.Identity{ID: p.id})
		for _, w := range p.writes {
			if w.lock != plan.NoLock { // The modes are the original ones, so they cannot conflict.
				pt.s.locks.Acquire(&p.tx.Owner, w.prefix, w.lock)
			}
		}
		pt.add(p)
		p.outcome = wire.NoOutcome
	}
}
