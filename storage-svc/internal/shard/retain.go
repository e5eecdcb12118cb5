package shard

import (
	"context"
	"encoding/binary"
	"time"

	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// record is a commit record that is old enough to be removed.
type record struct {
	key  []byte
	tell []plan.Outcome // the outcomes that its participants must acknowledge first
}

// listExpired lists the records that were written before timestamp limit.
func (rc *records) listExpired(limit uint64) (rs []record, err error) {
	err = rc.s.eachSystem(mvcc.SysRecord, func(key, val []byte) error {
		commit, at, participants, err := decodeRecord(val)
		if err != nil || at >= limit || rc.hasUncommittedDDL(plan.TxnID(key[2:])) {
			return err
		}
		anchor, id := binary.BigEndian.Uint16(key), plan.TxnID(key[2:])
		r := record{key: recordKey(rc.s.id, anchor, id)}
		for _, p := range participants {
			r.tell = append(r.tell, plan.Outcome{Txn: id, Primary: anchor, Commit: commit, PreparedVShards: []uint16{p}})
		}
		rs = append(rs, r)
		return nil
	})
	return rs, err
}

// removeExpired removes records that are older than Config.RecordsFor. A committed transaction's record is
// removed only after its participants have acknowledged the outcome.
func (rc *records) removeExpired(ctx context.Context) error {
	s := rc.s
	s.mu.Lock()
	ready := s.lead.ready
	s.mu.Unlock()
	if !ready {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, time.Second)
	fresh, err := s.fetchTimestamp(wait)
	cancel()
	if err != nil {
		return err
	}
	age := uint64(s.cfg.RecordsFor.Microseconds()) * tso.Step
	if fresh <= age {
		return nil
	}
	limit := fresh - age
	aged, err := rc.listExpired(limit)
	if err != nil {
		return err
	}
	var old [][]byte
	silent := map[uint16]bool{} // vshards whose shards do not respond
	for _, r := range aged {
		if rc.notifyParticipants(ctx, r.tell, silent) {
			old = append(old, r.key)
		}
	}
	const portion = 1000
	for len(old) > 0 {
		n := min(portion, len(old))
		if err := s.proposer.removeSystem(ctx, old[:n]); err != nil {
			return err
		}
		old = old[n:]
	}
	return nil
}

// notifyParticipants sends an outcome to participants, and reports whether all of them have acknowledged it.
func (rc *records) notifyParticipants(ctx context.Context, os []plan.Outcome, silent map[uint16]bool) bool {
	for _, o := range os {
		if silent[o.PreparedVShards[0]] {
			return false
		}
		ask, cancel := context.WithTimeout(ctx, time.Second)
		err := rc.s.opts.Peers.Resolve(ask, o)
		cancel()
		if err != nil {
			silent[o.PreparedVShards[0]] = true
			return false
		}
	}
	return true
}

// hasUncommittedDDL reports whether the catalog has uncommitted DDL that waits for the outcome of a
// transaction.
func (rc *records) hasUncommittedDDL(id plan.TxnID) bool {
	return catalog.Drafts.Get(rc.s.opts.Catalog.Current(), catalog.DraftID(id).Key()) != nil
}
