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

// roster is the group's membership, cached for readers that cannot wait for a raft future.
type roster struct {
	index   uint64 // index of the configuration entry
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

// entries is the raft.LogStore of a group. It also tracks the current configuration. A
// configuration takes effect when it is stored, before it is committed, so it cannot be derived
// from the applied entries.
type entries struct {
	*raftlog.Group
	node  string
	store *snapshots
	// committed receives entries that were committed by being stored, which happens on a sole voter.
	// It may be nil.
	committed func([]*raft.Log)
	// final is the index of the last such entry. Raft advances its commit index slightly later, and
	// a replica that becomes a voter in between may already serve reads.
	final atomic.Uint64
	// stored is called with the last index after each write.
	stored func(last uint64)

	now atomic.Pointer[roster]

	mu     sync.Mutex
	before *roster // guarded by mu; the configuration that preceded now

	starting atomic.Bool
	read     map[uint64]*roster // configurations read by NewRaft, which needs no lock
}

var _ raft.LogStore = (*entries)(nil)

func newEntries(log *raftlog.Group, store *snapshots, node string) *entries {
	e := &entries{Group: log, node: node, store: store, before: &roster{}, read: map[uint64]*roster{}}
	if m := store.newest(); m != nil {
		e.before = newRoster(m.ConfigurationIndex, raft.DecodeConfiguration(m.Configuration), node)
	}
	e.now.Store(e.before)
	e.starting.Store(true)
	store.received = e.replaceConfiguration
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

// standIn fills l with a placeholder for the last entry of a received snapshot, which the log never
// contained. Raft looks up that entry's term when the entries after it arrive twice. Without the
// placeholder it would reject them, and the leader would send the snapshot again. The placeholder
// is never replicated, because sending it would require the term of the preceding entry, which is
// missing.
func (e *entries) standIn(index uint64, l *raft.Log) bool {
	m := e.store.newest()
	if m == nil || m.Index != index || index < 2 ||
		e.Group.GetLog(index+1, new(raft.Log)) != nil || !errors.Is(e.Group.GetLog(index-1, new(raft.Log)), raft.ErrLogNotFound) {
		return false
	}
	*l = raft.Log{Index: index, Term: m.Term, Type: raft.LogNoop}
	return true
}

// adoptConfigurations adopts the configurations that NewRaft has read. It runs before raft receives any message.
func (e *entries) adoptConfigurations() {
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

// StoreLogs implements raft.LogStore. It adopts a new configuration before storing it. That is safe
// because raft uses the configuration immediately afterwards, and until then the quorums of the old
// and new configurations overlap.
func (e *entries) StoreLogs(ls []*raft.Log) error {
	for _, l := range ls {
		if l.Type == raft.LogConfiguration {
			e.replaceConfiguration(l.Index, raft.DecodeConfiguration(l.Data))
		}
	}
	err := e.Group.StoreLogs(ls)
	if err != nil {
		e.revertConfiguration(ls[0].Index)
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

func (e *entries) replaceConfiguration(index uint64, c raft.Configuration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.before = e.now.Load()
	e.now.Store(newRoster(index, c, e.node))
}

// revertConfiguration discards the current configuration if its entry is at or after first. The previous
// configuration is committed, because raft allows only one change at a time.
func (e *entries) revertConfiguration(first uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.now.Load().index >= first {
		e.now.Store(e.before)
	}
}

// DeleteRange implements raft.LogStore. Raft deletes entries after the snapshot because they
// conflict with the leader's log, and earlier entries because they are no longer needed. The entry
// at the snapshot's index is kept while later entries exist. If those conflict with the next
// leader's log, it is the point where the logs diverge, and raft looks for that point only in the
// log.
func (e *entries) DeleteRange(first, last uint64) error {
	m := e.store.newest()
	if m == nil || last > m.Index {
		e.revertConfiguration(first)
	} else if end, err := e.LastIndex(); err != nil {
		return err
	} else if last == m.Index && last < end {
		last--
	}
	return e.Group.DeleteRange(first, last)
}
