package raftgroup

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/cluster/raftlog"
)

// roster is who belongs to the group, for readers that cannot wait for a
// future of raft's.
type roster struct {
	index   uint64 // of its entry
	servers []raft.Server
	voters  []string
	sole    bool // this member is the only voter
}

func newRoster(index uint64, c raft.Configuration, node string) *roster {
	v := &roster{index: index, servers: c.Servers}
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			v.voters = append(v.voters, string(s.ID))
		}
	}
	v.sole = len(v.voters) == 1 && v.voters[0] == node
	return v
}

// entries is the log as raft sees it. It follows the configuration: one counts
// from when it is stored, before it is committed, so that what has been applied
// says too little.
type entries struct {
	*raftlog.Group
	node  string
	store *snapshots
	// committed is told of entries that were committed as they were stored; may be nil.
	committed func([]*raft.Log)
	// final is the last of them. Raft counts them a little later, and a replica that gets a
	// vote in between may read.
	final atomic.Uint64
	// stored is told where the log ends after each write.
	stored func(last uint64)

	now atomic.Pointer[roster]

	mu     sync.Mutex
	before *roster // guarded by mu; the one that now replaced

	starting atomic.Bool
	read     map[uint64]*roster // by NewRaft, which is alone
}

var _ raft.LogStore = (*entries)(nil)

func newEntries(log *raftlog.Group, store *snapshots, node string) *entries {
	e := &entries{Group: log, node: node, store: store, before: &roster{}, read: map[uint64]*roster{}}
	if m := store.newest(); m != nil {
		e.before = newRoster(m.ConfigurationIndex, raft.DecodeConfiguration(m.Configuration), node)
	}
	e.now.Store(e.before)
	e.starting.Store(true)
	store.received = e.replace
	return e
}

// GetLog implements raft.LogStore.
func (e *entries) GetLog(index uint64, l *raft.Log) error {
	err := e.Group.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) && e.standIn(index, l) {
		return nil
	}
	if err == nil && l.Type == raft.LogConfiguration && e.starting.Load() {
		e.read[index] = newRoster(index, raft.DecodeConfiguration(l.Data), e.node)
	}
	return err
}

// standIn makes l the last entry of a received state, which the log never had. Raft asks for its
// term when the entries behind it come twice; without it they are refused, and the state is sent
// again. It is never sent itself: that takes the term of the one before.
func (e *entries) standIn(index uint64, l *raft.Log) bool {
	m := e.store.newest()
	if m == nil || m.Index != index || index < 2 ||
		e.Group.GetLog(index+1, new(raft.Log)) != nil || !errors.Is(e.Group.GetLog(index-1, new(raft.Log)), raft.ErrLogNotFound) {
		return false
	}
	*l = raft.Log{Index: index, Term: m.Term, Type: raft.LogNoop}
	return true
}

// begin takes the configurations that NewRaft has read. No message has reached
// raft yet.
func (e *entries) begin() {
	e.starting.Store(false)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, i := range slices.Sorted(maps.Keys(e.read)) {
		if c := e.now.Load(); i > c.index {
			e.before = c
			e.now.Store(e.read[i])
		}
	}
	e.read = nil
}

// StoreLog implements raft.LogStore.
func (e *entries) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. A configuration counts before it is
// stored: raft uses it right after, and until then quorums of both meet.
func (e *entries) StoreLogs(ls []*raft.Log) error {
	for _, l := range ls {
		if l.Type == raft.LogConfiguration {
			e.replace(l.Index, raft.DecodeConfiguration(l.Data))
		}
	}
	err := e.Group.StoreLogs(ls)
	if err != nil {
		e.revert(ls[0].Index)
	} else if e.now.Load().sole {
		e.final.Store(ls[len(ls)-1].Index)
		if e.committed != nil {
			e.committed(ls)
		}
	}
	if err == nil {
		e.stored(ls[len(ls)-1].Index)
	}
	return err
}

func (e *entries) replace(index uint64, c raft.Configuration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.before = e.now.Load()
	e.now.Store(newRoster(index, c, e.node))
}

// revert forgets a configuration whose entry is at first or behind it. The one
// before it is committed: raft has one change at a time.
func (e *entries) revert(first uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.now.Load().index >= first {
		e.now.Store(e.before)
	}
}

// DeleteRange implements raft.LogStore. Entries behind the snapshot go because
// they were not the leader's; others, because they are not needed any more. The one at the
// snapshot's index stays while there are some behind it: if these are not the next
// leader's, it is where the logs part, and raft looks for that in the log only.
func (e *entries) DeleteRange(first, last uint64) error {
	m := e.store.newest()
	if m == nil || last > m.Index {
		e.revert(first)
	} else if end, err := e.LastIndex(); err != nil {
		return err
	} else if last == m.Index && last < end {
		last--
	}
	return e.Group.DeleteRange(first, last)
}
