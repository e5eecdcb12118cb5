package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// This file implements follower reads. Any replica can read the newest state once it has applied
// everything that the leader had committed when the read arrived (raftgroup.Group.Follow). Only the
// leader can handle undecided transactions, so a follower redirects reads to it while there are
// any.

// undecidedState tracks the stored transactions that are undecided, or committed but not yet converted
// into versions. The state machine maintains it, and readers use only the atomic counters.
type undecidedState struct {
	open map[string]struct{} // keys of prepare records and spill areas
	// changes is a sequence lock. It is odd while an entry is being applied that changes open or a
	// minimum schema version. A view that was pinned between two reads of the same even value is
	// consistent with both.
	changes atomic.Uint64
	count   atomic.Int64 // len(open)
	refused atomic.Int64 // when a read was last redirected because of them, in Unix ns
}

// askAgain is how long a follower with undecided transactions redirects reads immediately, before
// it lets one read check again whether they are decided.
const askAgain = 10 * time.Millisecond

// begin marks the start of a change, which lasts until end is called.
func (st *undecidedState) begin() {
	if st.changes.Load()%2 == 0 {
		st.changes.Add(1)
	}
}

func (st *undecidedState) end() {
	st.count.Store(int64(len(st.open)))
	if st.changes.Load()%2 == 1 {
		st.changes.Add(1)
	}
}

// trackSystemWrite tracks a write to a system key, which is given without its header. set is false for a
// delete.
func (rd *reads) trackSystemWrite(kind mvcc.System, key, val []byte, set bool) {
	switch kind {
	case mvcc.SysPrepare, mvcc.SysSpillArea: // Their keys differ in length, so they cannot collide.
		rd.undecided.begin()
		if set {
			rd.undecided.open[string(key)] = struct{}{}
		} else {
			delete(rd.undecided.open, string(key))
		}
	case mvcc.SysMinVersion:
		rd.undecided.begin()
		rd.s.floors.recordApplied(catalog.ID(binary.BigEndian.Uint32(key)), binary.BigEndian.Uint32(val))
	}
}

// loadUndecided loads the undecided transactions and minimum schema versions from the store. It runs when a
// replica starts or has installed a Raft snapshot.
func (rd *reads) loadUndecided() error {
	rd.undecided.begin()
	defer rd.undecided.end()
	rd.undecided.open = map[string]struct{}{}
	for _, kind := range [...]mvcc.System{mvcc.SysPrepare, mvcc.SysSpillArea, mvcc.SysMinVersion} {
		err := rd.s.eachSystem(kind, func(key, val []byte) error {
			rd.trackSystemWrite(kind, key, val, true)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// canReadAsFollower reports whether this replica may serve a read as a follower. Only reads of the newest
// state outside a transaction qualify.
func (rd *reads) canReadAsFollower(req *wire.ExecuteRequest, ts uint64) bool {
	s := rd.s
	if ts != 0 || req.Txn.ID != (plan.TxnID{}) ||
		rd.undecided.count.Load() > 0 && time.Now().UnixNano() < rd.undecided.refused.Load()+int64(askAgain) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.lead.ready && !s.lead.ended && s.lead.leader != "" && s.lead.leader != s.opts.Node
}

// followerView returns a view of the newest state on a follower. If the error names the leader, the
// client must retry there.
func (rd *reads) followerView(ctx context.Context, req *wire.ExecuteRequest, table plan.Table) (*mvcc.View, error) {
	s := rd.s
	if err := s.group.Follow(ctx); err != nil {
		return nil, err
	}
	n := rd.undecided.changes.Load()
	if n%2 == 1 || rd.undecided.count.Load() > 0 {
		rd.undecided.refused.Store(time.Now().UnixNano())
		s.mu.Lock()
		defer s.mu.Unlock()
		return nil, s.lead.errNotLeader()
	}
	view := mvcc.NewView(s.db, mvcc.Newest)
	if err := view.Pin(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	switch {
	case req.Epoch != s.lead.epoch:
		err = dberr.New(dberr.ShardMoved, "shard %d is at epoch %d, not %d", s.id, s.lead.epoch, req.Epoch)
	case rd.undecided.changes.Load() != n:
		err = s.lead.errNotLeader()
	default:
		err = s.floors.checkPlanVersion(table.ID, table.Version)
	}
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return view, nil
}
