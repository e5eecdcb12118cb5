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

// preparedTxns are the transactions that this shard has prepared, with their intents: it prepares
// them, learns how they ended, and carries that out.
type preparedTxns struct {
	s *Shard
	// prepares counts Prepares ever evaluated, intentCount the prepared transactions, both with the
	// committed areas: a read that finds none before and after it fixed its view needs no mutex.
	prepares    atomic.Uint64
	intentCount atomic.Int64

	// Shard.mu guards all below.
	byID    map[plan.TxnID]*prepared
	intents mvcc.Layer // Version.Number is prepared.number
	serial  uint64     // the last such number
}

// intent is one undecided write, or, without a value, a lock alone.
type intent struct {
	prefix    []byte
	val       []byte
	versioned bool
	lock      plan.LockMode // that is held on it; entries of indexes have none
}

// prepared is a transaction that this shard has promised to commit or to abort
// as its anchor says. Guarded by Shard.mu.
type prepared struct {
	id        plan.TxnID
	anchor    uint16
	minCommit uint64
	number    uint64 // of its intents in preparedTxns.intents
	writes    []intent
	vshards   []uint16
	tx        *txn // owner of the locks
	applied   bool
	since     time.Time

	outcome wire.Outcome // Committed or Aborted once known here
	commit  uint64
	ending  uint64 // entry that ends it, 0 while undecided here
	asking  bool
	// told: its outcome is durable elsewhere and all its writes are versions in memory, so that
	// a read at a timestamp can take them from here.
	told bool
}

// concerns tells whether a transaction may have written to a collection, or locked rows of it: a
// copy that replaces it has none of these locks. What lies in an area that a former leader made is
// not known. Caller holds Shard.mu.
func (p *prepared) concerns(id catalog.ID) bool {
	if a := p.tx.area; a != nil && (a.colls[id] || len(a.colls) == 0) {
		return true
	}
	return slices.ContainsFunc(p.writes, func(w intent) bool { return mvcc.CollectionOf(w.prefix) == id })
}

// vshards returns the vshards that tx wrote to, in order; where it only locked
// rows, the first of the shard. Caller holds Shard.mu.
func (tx *txn) vshards() []uint16 {
	if len(tx.touched) == 0 && len(tx.Locks()) > 0 {
		tx.touch(tx.shard.opts.First)
	}
	return slices.Sorted(maps.Keys(tx.touched))
}

// prepare makes what this shard has of a transaction durable as intents.
func (pt *preparedTxns) prepare(ctx context.Context, req *wire.ExecuteRequest, op *plan.Prepare) (*wire.ExecuteReply, error) {
	s := pt.s
	if s.group.Sole() { // else the participants are far apart
		s.opts.Log.Expect()
	}
	for {
		fresh, err := s.fetch(ctx)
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
	if err := s.lead.check(req); err != nil {
		return nil, nil, false, err
	}
	if p := pt.byID[op.Txn]; p != nil { // asked again
		if !p.applied {
			cmd = s.proposer.allSettled()
		}
		return &wire.ExecuteReply{MinCommit: p.minCommit, Marks: p.vshards}, cmd, false, nil
	}
	tx := s.txns.byID[op.Txn]
	running := 0 // beside this request
	if req.Prepare != nil {
		running = 1 // it is the statement itself
	}
	if tx == nil || tx.lost || tx.Statements != op.Statements || tx.busy > running {
		return nil, nil, false, errNotWhole()
	}
	minCommit, ok := s.stamps.assign(fresh)
	if !ok {
		return nil, nil, true, nil
	}
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	if err := s.floors.validate(tx); err != nil {
		return nil, s.proposer.settled(e.dep), false, err
	}
	defer s.lead.restartOnPanic()
	ent, err := s.proposer.open()
	if err != nil {
		return nil, nil, false, err
	}
	if a := tx.area; a != nil {
		s.areas.writeOut(tx, ent)
		s.proposer.setQuiet(ent, areaKey(s.id, a.number), appendArea(nil, areaPrepared, a.id, 0, a.limits))
	}
	pt.serial++
	p := &prepared{
		id: tx.ID, anchor: op.Anchor, minCommit: minCommit, number: pt.serial,
		writes: tx.writes(), vshards: tx.vshards(), tx: tx, since: now(),
	}
	modes := tx.Modes()
	for i := range p.writes {
		w := &p.writes[i]
		w.lock = modes[string(w.prefix)]
	}
	for _, l := range tx.Locks() { // what was locked and not written
		prefix := []byte(l.Key())
		if wrote, err := e.wrote(tx, prefix); err != nil {
			return nil, nil, false, err
		} else if !wrote {
			p.writes = append(p.writes, intent{prefix: prefix, lock: modes[l.Key()]})
		}
	}
	byVShard := map[uint16][]intent{}
	for _, w := range p.writes {
		v := home(w, p.vshards)
		byVShard[v] = append(byVShard[v], w)
	}
	for _, vs := range p.vshards {
		s.proposer.setQuiet(ent, markKey(s.id, vs, p.id), appendMark(nil, p.anchor, minCommit, byVShard[vs]))
	}
	s.txns.leave(tx)
	pt.add(p)
	ent.then = append(ent.then, func() { p.applied = true })
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return &wire.ExecuteReply{MinCommit: minCommit, Marks: p.vshards}, cmd, false, nil
}

// home returns the vshard whose mark holds an intent: the row's, or the first
// where nothing was written.
func home(w intent, vshards []uint16) uint16 {
	if w.val == nil {
		return vshards[0]
	}
	return mvcc.Version{Value: w.val}.VShard()
}

// add makes a prepared transaction known: its locks stay, its intents
// are there for readers. Caller holds Shard.mu.
func (pt *preparedTxns) add(p *prepared) {
	pt.prepares.Add(1)
	pt.byID[p.id] = p
	for _, w := range p.writes {
		if w.val != nil {
			pt.intents.Put(w.prefix, mvcc.Version{Value: w.val, Number: p.number})
		}
	}
	pt.intentCount.Add(1)
}

// forget forgets a prepared transaction whose outcome is on its way into
// the log, and hands its locks on. Its intents stay for readers until the
// entry is applied. Caller holds Shard.mu.
func (pt *preparedTxns) forget(p *prepared, ent *proposal) {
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

// endRun forgets all: the next run reads their marks. Caller holds Shard.mu.
func (pt *preparedTxns) endRun() {
	pt.intents.Clear()
	pt.byID = map[plan.TxnID]*prepared{}
	pt.intentCount.Store(0)
}

// adopt takes over the transactions that were loaded, with their locks. Caller holds Shard.mu.
func (pt *preparedTxns) adopt(l *loaded) {
	for _, p := range l.prepared {
		pt.serial++
		p.number = pt.serial
		p.tx = newTxn(pt.s, locktable.Identity{ID: p.id})
		for _, w := range p.writes {
			if w.lock != plan.NoLock { // as before: so they do not conflict
				pt.s.locks.Acquire(&p.tx.Owner, w.prefix, w.lock)
			}
		}
		pt.add(p)
		p.outcome = wire.NoOutcome
	}
}
