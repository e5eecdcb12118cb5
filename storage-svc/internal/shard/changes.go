package shard

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
)

// changeLogs serves this shard's part of the change logs. Guarded by Shard.mu.
//
// # The resolved timestamp
//
// Records are stored in the order of their commit timestamps, but they do not arrive in that order. A
// reader may therefore only be given the records up to a timestamp at or below which nothing can be
// added any more. For a read up to the timestamp T, the leader establishes that as follows:
//
//  1. It confirms its leadership. Any later leader then starts from a timestamp above T.
//  2. It raises maxRead to T. Every write and every Prepare that follows gets a higher timestamp.
//  3. It waits for the entries in flight that have records at or below T.
//  4. It lowers T below the minCommit of each prepared transaction that has written to the logs, and
//     below the commit timestamp of each spill area that is not yet converted. Their records are
//     not in place, and waiting for them could take long.
//
// The last check of step 3, step 4 and the pinning of the iterator share one hold of Shard.mu. Open
// transactions hold nothing back, because they get their timestamps later.
type changeLogs struct {
	s       *Shard
	waiters map[catalog.ID]map[*logWaiter]struct{}
	sizes   logSizes
}

// logWrites summarizes what one entry does to change logs.
type logWrites struct {
	logs []catalog.ID
	// lowest is the lowest commit timestamp of its records. A trim counts as a record at timestamp 0.
	lowest  uint64
	records int
	bytes   logBytes
}

// addChange adds the record that a transaction wrote at prefix to e. Caller holds Shard.mu.
func (pr *proposer) addChange(e *proposal, prefix, val []byte, commit uint64) {
	if !(mvcc.Version{Value: val}).Exists() {
		return
	}
	before := len(e.data)
	pr.key = mvcc.AppendCommittedChange(pr.key[:0], prefix, val, commit)
	e.data = entry.AppendSet(e.data, pr.key, val)
	pr.countGrowth(e, before)
	w := pr.s.changes.recordWrite(e, mvcc.CollectionOf(prefix), commit)
	w.records++
	w.bytes.addRecord(pr.key, val)
}

// recordWrite notes that e changes a log at a timestamp. Caller holds Shard.mu.
func (cl *changeLogs) recordWrite(e *proposal, log catalog.ID, ts uint64) *logWrites {
	w := e.logWrites
	if w == nil {
		w = &logWrites{lowest: ts}
		e.logWrites = w
		e.then = append(e.then, func() {
			cl.s.metrics.logs.records.Add(float64(w.records))
			cl.wakeWaiters(w.logs)
			cl.recordGrowth(w.bytes)
		})
	}
	if w.lowest = min(w.lowest, ts); !slices.Contains(w.logs, log) {
		w.logs = append(w.logs, log)
	}
	return w
}

// logsOf returns the logs to which intents belong, or nil if they belong to none.
func logsOf(writes []intent) (logs []catalog.ID) {
	for _, w := range writes {
		if mvcc.IsChange(w.prefix) && !slices.Contains(logs, mvcc.CollectionOf(w.prefix)) {
			logs = append(logs, mvcc.CollectionOf(w.prefix))
		}
	}
	return logs
}

// mayWriteLog reports whether an area may have records of a log. The contents of an area that a former
// leader created are unknown.
func (a *area) mayWriteLog(log catalog.ID) bool { return len(a.colls) == 0 || a.colls[log] }

// mayWriteLog reports whether the transaction may have records of a log. Caller holds Shard.mu.
func (p *prepared) mayWriteLog(log catalog.ID) bool {
	a := cmp.Or(p.tx.area, p.endedArea)
	return slices.Contains(p.logs, log) || a != nil && a.mayWriteLog(log)
}

// resolvable returns the highest timestamp that no prepared transaction and no spill area holds back
// in any of the logs. Caller holds Shard.mu.
func (cl *changeLogs) resolvable(logs ...catalog.ID) uint64 {
	ts := uint64(math.MaxUint64)
	for _, p := range cl.s.prepared.byID {
		// For a decided transaction, a reader waits for the entry with its outcome instead.
		if p.ending == 0 && p.minCommit <= ts && slices.ContainsFunc(logs, p.mayWriteLog) {
			ts = p.minCommit - 1
		}
	}
	for _, a := range cl.s.areas.committed {
		if a.commit <= ts && slices.ContainsFunc(logs, a.mayWriteLog) {
			ts = a.commit - 1
		}
	}
	return ts
}

// pendingEntry returns the number of the last unapplied entry that a reader of the logs up to ts must
// wait for, or 0 if there is none. Caller holds Shard.mu.
func (cl *changeLogs) pendingEntry(logs []catalog.ID, ts uint64) (number uint64) {
	wanted := func(log catalog.ID) bool { return slices.Contains(logs, log) }
	for _, entries := range [...][]*proposal{cl.s.proposer.proposed, cl.s.proposer.queue} {
		for _, e := range entries {
			if w := e.logWrites; w != nil && w.lowest <= ts && slices.ContainsFunc(w.logs, wanted) {
				number = e.number
			}
		}
	}
	// An abort counts too. If its entry is lost, the next leader may still commit the transaction.
	for _, p := range cl.s.prepared.byID {
		if p.ending > number && p.minCommit <= ts && slices.ContainsFunc(logs, p.mayWriteLog) {
			number = p.ending
		}
	}
	return number
}

// whenResolved calls use under Shard.mu with the resolved timestamp of the logs, which is at most upTo.
// The store then has all their records up to it. upTo must be an issued timestamp.
func (cl *changeLogs) whenResolved(ctx context.Context, req *wire.ExecuteRequest, logs []catalog.ID, upTo uint64, use func(resolved uint64) error) error {
	s := cl.s
	try := func() (*command, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if err := s.lead.checkRequest(req); err != nil {
			return nil, err
		}
		s.stamps.recordRead(upTo)
		resolved := min(upTo, cl.resolvable(logs...))
		if c := s.proposer.whenApplied(cl.pendingEntry(logs, resolved)); c != nil {
			return c, nil
		}
		return nil, use(resolved)
	}
	for {
		pending, err := try()
		if pending == nil {
			return err
		}
		if err := s.proposer.waitFor(ctx, pending, false); err != nil {
			return err
		}
	}
}

// checkLogs rejects a request for too many logs, or for the system keys, which have the ID 0.
func checkLogs(logs ...catalog.ID) error {
	if len(logs) > plan.MaxLogs || slices.Contains(logs, 0) {
		return dberr.New(dberr.ProtocolViolation, "a request must name at most %d change logs, and none with the ID 0", plan.MaxLogs)
	}
	return nil
}

// read executes plan.ReadChanges.
func (cl *changeLogs) read(ctx context.Context, req *wire.ExecuteRequest, op *plan.ReadChanges) (*wire.ExecuteReply, error) {
	s := cl.s
	if err := checkLogs(op.Logs...); err != nil {
		return nil, err
	}
	if err := s.reads.checkIssued(ctx, op.UpTo); err != nil {
		return nil, err
	}
	if err := s.group.Confirm(ctx); err != nil {
		return nil, err
	}
	var store *pebble.Iterator
	var page change.Page
	err := cl.whenResolved(ctx, req, op.Logs, op.UpTo, func(resolved uint64) (err error) {
		for _, t := range op.Tables {
			if err := s.floors.checkPlanVersion(t.ID, t.Version); err != nil {
				return err
			}
		}
		page.Resolved = resolved
		store, err = s.db.NewIter(nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer store.Close() // readPage reports the iterator's errors.
	if page.Resolved < op.UpTo {
		s.metrics.logs.heldReads.Inc()
	}
	page.Catalog = s.opts.Catalog.Current().Version
	reply := s.newReply()
	if reply.Data, err = readPage(store, s.id, op, &page); err != nil {
		return nil, err
	}
	return reply, nil
}

// endRun wakes all waiters, which then find that the leader epoch has ended. Caller holds Shard.mu.
func (cl *changeLogs) endRun() {
	cl.wakeAllWaiters()
	cl.forgetSizes()
}
