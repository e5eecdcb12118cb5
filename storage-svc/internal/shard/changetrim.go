package shard

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
)

// serveTrim executes plan.TrimChanges.
func (cl *changeLogs) serveTrim(ctx context.Context, req *wire.ExecuteRequest, op *plan.TrimChanges) (*wire.ExecuteReply, error) {
	if err := checkLogs(op.Log); err != nil {
		return nil, err
	}
	trimmed, _, err := cl.trim(ctx, req, op.Log, op.UpTo)
	if err != nil {
		return nil, err
	}
	reply := cl.s.newReply()
	reply.CommitTS = trimmed
	return reply, nil
}

// trim removes a log's records up to a timestamp, or up to the resolved timestamp if that is lower. It
// returns the timestamp of the log's trim point, and whether it removed anything.
func (cl *changeLogs) trim(ctx context.Context, req *wire.ExecuteRequest, log catalog.ID, upTo uint64) (trimmed uint64, removed bool, err error) {
	s := cl.s
	s.mu.Lock()
	upTo = min(upTo, s.stamps.maxRead) // No record is above maxRead, and a later timestamp may not be issued yet.
	s.mu.Unlock()
	var cmd *command
	run := s.lead.currentRun()
	err = cl.whenResolved(ctx, req, []catalog.ID{log}, upTo, func(resolved uint64) (err error) {
		trimmed, cmd, err = cl.queueTrim(log, resolved)
		return err
	})
	switch {
	case err != nil:
		return 0, false, err
	case cmd == nil: // A deposed leader would not know all records.
		return trimmed, false, s.lead.confirmLeadership(ctx, run)
	}
	return trimmed, true, s.proposer.waitFor(ctx, cmd, false)
}

// queueTrim queues the removal of a log's records up to a resolved timestamp. It returns no command if
// there are none. Caller holds Shard.mu.
func (cl *changeLogs) queueTrim(log catalog.ID, resolved uint64) (trimmed uint64, cmd *command, err error) {
	s := cl.s
	store, err := s.db.NewIter(nil)
	if err != nil {
		return 0, nil, err
	}
	defer store.Close() // The functions that use it report its errors.
	point, err := readTrimPoint(store, s.id, log)
	if err != nil {
		return 0, nil, err
	}
	last, err := lastPosition(store, s.id, log, change.Beginning, change.End(resolved))
	if err != nil || last == change.Beginning {
		return point.Timestamp(), nil, err
	}
	if !store.First() {
		return 0, nil, store.Error()
	}
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return 0, nil, err
	}
	// The range starts at the first record, because overlapping range deletes slow down reads.
	s.proposer.deleteRange(ent, store.Key(), mvcc.ChangeKey(s.id, log, change.End(last.Timestamp())))
	point = max(point, last)
	before := len(ent.data)
	ent.data = entry.AppendSet(ent.data, mvcc.ChangeKey(s.id, log, change.Beginning), append(mvcc.AppendShared(nil, s.opts.First), point...))
	s.proposer.countGrowth(ent, before)
	cl.recordWrite(ent, log, 0) // The next trim waits for this one, so the trim point never goes back.
	ent.then = append(ent.then, cl.recordShrinking)
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return point.Timestamp(), cmd, nil
}
