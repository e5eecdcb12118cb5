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

// Reads at a follower. The newest state can be read at any replica that has applied
// what the leader had committed when the read came (raftgroup.Group.Follow). What is
// undecided only the leader can judge: while there is any, it is asked.

// standing is what a replica's state says of undecided transactions, and of those
// that are not all versions yet. The state machine keeps it; readers look at the counts.
type standing struct {
	open map[string]struct{} // keys of marks and areas
	// changes is odd while an entry is applied that changes open or a floor. A view
	// that was fixed between two equal even ones has what they stand for.
	changes atomic.Uint64
	count   atomic.Int64 // of open
	refused atomic.Int64 // when a reader was last sent to the leader for them, in Unix ns
}

// askAgain is how long a follower with undecided transactions sends readers to the leader
// at once, before one of them looks again whether they are decided.
const askAgain = 10 * time.Millisecond

// begin notes that the standing changes until end.
func (st *standing) begin() {
	if st.changes.Load()%2 == 0 {
		st.changes.Add(1)
	}
}

func (st *standing) end() {
	st.count.Store(int64(len(st.open)))
	if st.changes.Load()%2 == 1 {
		st.changes.Add(1)
	}
}

// note follows a write of a key of the shard's own, without its header; set is false where
// it is deleted.
func (rd *reads) note(kind mvcc.System, key, val []byte, set bool) {
	switch kind {
	case mvcc.SysMark, mvcc.SysArea: // whose keys differ in length
		rd.standing.begin()
		if set {
			rd.standing.open[string(key)] = struct{}{}
		} else {
			delete(rd.standing.open, string(key))
		}
	case mvcc.SysFloor:
		rd.standing.begin()
		rd.s.floors.applied(catalog.ID(binary.BigEndian.Uint32(key)), binary.BigEndian.Uint32(val))
	}
}

// stand reads the standing from the state, as a replica begins or has received it.
func (rd *reads) stand() error {
	rd.standing.begin()
	defer rd.standing.end()
	rd.standing.open = map[string]struct{}{}
	for _, kind := range [...]mvcc.System{mvcc.SysMark, mvcc.SysArea, mvcc.SysFloor} {
		err := rd.s.eachSystem(kind, func(key, val []byte) error {
			rd.note(kind, key, val, true)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// follows tells whether a follower may serve a read: one of the newest, outside of
// transactions.
func (rd *reads) follows(req *wire.ExecuteRequest, ts uint64) bool {
	s := rd.s
	if ts != 0 || req.Txn.ID != (plan.TxnID{}) ||
		rd.standing.count.Load() > 0 && time.Now().UnixNano() < rd.standing.refused.Load()+int64(askAgain) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.lead.ready && !s.lead.ended && s.lead.leader != "" && s.lead.leader != s.opts.Node
}

// followed returns the newest view at a follower. An error that names the leader says
// that it has to be asked.
func (rd *reads) followed(ctx context.Context, req *wire.ExecuteRequest, table plan.Table) (*mvcc.View, error) {
	s := rd.s
	if err := s.group.Follow(ctx); err != nil {
		return nil, err
	}
	n := rd.standing.changes.Load()
	if n%2 == 1 || rd.standing.count.Load() > 0 {
		rd.standing.refused.Store(time.Now().UnixNano())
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
	case rd.standing.changes.Load() != n:
		err = s.lead.errNotLeader()
	default:
		err = s.floors.check(table.ID, table.Version)
	}
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return view, nil
}
