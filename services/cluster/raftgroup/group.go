package raftgroup

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftnet"
)

// These are raft's timeouts and limits. Heartbeats are infrequent because waking up for them is the
// main cost of a large number of idle groups. Package raftnet makes up for that: it handles the
// failure of a process once for all of its groups, and it announces the commit index whenever it
// changes.
const (
	heartbeat        = 8 * time.Second
	lease            = heartbeat - heartbeat/8 // responses arrive within 5.6 s (see raftnet.beatEvery)
	commitTimeout    = heartbeat
	maxAppendEntries = 256
	defaultTrailing  = 8 << 20
)

// Group is one running member of a Raft group.
type Group struct {
	cfg     Config
	logger  *slog.Logger
	raft    *raft.Raft
	net     *raftnet.Network // a private network, if Config.Network is nil
	trans   *raftnet.Transport
	machine *machine
	store   *snapshots
	entries *entries
	queue   *queue

	gate    sync.RWMutex // write-locked to close the group
	closing bool         // guarded by gate

	snapMu sync.Mutex // serializes calls to Snapshot

	view    atomic.Pointer[Leadership]
	watcher *watcher
	trimmer *trimmer

	stopOnce sync.Once
	stopping chan struct{} // closed when Shutdown begins
	stopped  chan struct{} // closed when Shutdown has ended
	stopErr  error
}

// Start starts the group, and bootstraps it with cfg.Voters if it has no state. It returns as soon
// as raft is running, before a leader is elected. Use WaitLeading to wait for leadership.
func Start(cfg Config) (*Group, error) {
	if cfg.Log == nil || cfg.FSM == nil || cfg.Node == "" {
		return nil, dberr.New(dberr.Internal, "a raft group needs a log, a state machine and a node")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.TrailingBytes == 0 {
		cfg.TrailingBytes = defaultTrailing
	}
	g := &Group{cfg: cfg, logger: cfg.Logger.With("group", cfg.ID), stopping: make(chan struct{}), stopped: make(chan struct{})}
	g.view.Store(&Leadership{})
	if err := g.start(); err != nil {
		return nil, fmt.Errorf("start raft group %d: %w", cfg.ID, err)
	}
	return g, nil
}

func (g *Group) start() error {
	var err error
	if g.store, err = openSnapshots(g.cfg.Log, g.cfg.FSM); err != nil {
		return err
	}
	g.trimmer = newTrimmer(g)
	g.machine = &machine{fsm: g.cfg.FSM, store: g.store, applyDone: g.onApplied}
	g.store.configAt = g.machine.configAt
	if g.cfg.Founded {
		if err := g.initFoundedLog(context.Background()); err != nil {
			return err
		}
	}
	if err := g.recoverState(context.Background()); err != nil {
		return err
	}
	if err := g.bootstrap(); err != nil {
		return err
	}
	net := g.cfg.Network
	if net == nil {
		g.net = raftnet.New(raftnet.Config{Node: g.cfg.Node, Logger: g.cfg.Logger})
		net = g.net
	}
	if g.trans, err = net.Group(g.cfg.ID, g.store.checkFreeSpace); err != nil {
		return err
	}
	g.entries = newEntries(g.cfg.Log, g.store, g.cfg.Node)
	g.entries.stored = g.trans.Stored
	if c, ok := g.cfg.FSM.(Committer); ok {
		g.entries.committed = c.Committed
	}
	notify := make(chan bool, 16)
	g.raft, err = raft.NewRaft(g.raftConfig(notify), g.machine, g.entries, stable{g.cfg.Log, g.stopping}, g.store, g.trans)
	if err != nil {
		g.leaveNetwork()
		return err
	}
	g.entries.adoptConfigurations()
	g.queue = newQueue(g)
	go g.trimmer.run()
	g.watcher = newWatcher(g, notify)
	g.trans.Attach(peer{g})
	if g.isSoleVoter() {
		g.trans.Campaign()
	}
	return nil
}

// onApplied is called when the FSM has applied entries.
func (g *Group) onApplied() {
	g.trimmer.wakeIfDue()
	if g.view.Load().Leading && !g.isSoleVoter() {
		g.trans.Announce()
	}
}

// leaveNetwork detaches the group from the network.
func (g *Group) leaveNetwork() {
	g.trans.Leave()
	if g.net != nil {
		g.net.Close()
	}
}

func (g *Group) raftConfig(notify chan<- bool) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(g.cfg.Node)
	c.HeartbeatTimeout = heartbeat
	c.ElectionTimeout = heartbeat
	c.LeaderLeaseTimeout = lease
	c.CommitTimeout = commitTimeout
	c.MaxAppendEntries = maxAppendEntries
	c.BatchApplyCh = true
	c.NoLegacyTelemetry = true
	c.NoSnapshotRestoreOnStart = true
	c.RestoreCommittedLogs = false
	c.ShutdownOnRemove = false
	c.NotifyCh = notify
	// Disable raft's automatic snapshots. The trimmer calls Snapshot based on the log's size in
	// bytes.
	c.SnapshotInterval = 24 * time.Hour
	c.SnapshotThreshold = math.MaxUint64
	c.Logger = raftLogger(g.logger)
	return c
}

// recoverState checks the FSM's state against the log before raft starts.
func (g *Group) recoverState(ctx context.Context) error {
	index, term, err := g.cfg.FSM.Persisted(ctx)
	if err != nil {
		return err
	}
	if meta := g.store.newest(); meta != nil && meta.Spool != "" {
		// The process crashed after it received a snapshot and before the restore was recorded as
		// finished. Restore it again, whatever position the FSM reports.
		if err := g.restoreSnapshot(meta); err != nil {
			return err
		}
		if index, term, err = g.cfg.FSM.Persisted(ctx); err != nil {
			return err
		}
		if err := g.store.releaseSpool(position{index, term}); err != nil {
			return err
		}
	}
	if err := g.checkConsistency(position{index, term}); err != nil {
		return err
	}
	g.machine.recordDelivered(position{index, term})
	return g.loadConfigurations(index)
}

// restoreSnapshot loads a received snapshot into the FSM.
func (g *Group) restoreSnapshot(meta *metadata) error {
	rc, err := g.store.openSpool(meta)
	if err != nil {
		return err
	}
	defer rc.Close()
	return g.cfg.FSM.Restore(rc)
}

// loadConfigurations reads the configuration entries up to the applied index from the log, because they
// will not be applied to the FSM again.
func (g *Group) loadConfigurations(applied uint64) error {
	first, err := g.cfg.Log.FirstIndex()
	if err != nil {
		return err
	}
	if meta := g.store.newest(); meta != nil {
		first = max(first, meta.Index+1)
	}
	for i := max(first, 1); i <= applied; i++ {
		var l raft.Log
		switch err := g.cfg.Log.GetLog(i, &l); {
		case err == raft.ErrLogNotFound:
		case err != nil:
			return err
		case l.Type == raft.LogConfiguration:
			g.machine.recordConfiguration(configuration{l.Index, l.Data})
		}
	}
	return nil
}

// checkConsistency returns an error if the FSM's position does not match the log.
func (g *Group) checkConsistency(state position) error {
	id := g.cfg.ID
	var snap uint64
	if meta := g.store.newest(); meta != nil {
		snap = meta.Index
		if state.index < meta.FSMIndex {
			return dberr.New(dberr.DataCorrupted,
				"the state of group %d is at index %d, before its snapshot at index %d: applied entries are lost", id, state.index, meta.FSMIndex)
		}
	}
	first, err := g.cfg.Log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := g.cfg.Log.LastIndex()
	if err != nil {
		return err
	}
	if first > max(state.index, snap)+1 {
		return dberr.New(dberr.DataCorrupted,
			"the log of group %d starts at index %d, but its state is at index %d: the entries in between are lost", id, first, state.index)
	}
	if max(last, snap) < state.index {
		return dberr.New(dberr.DataCorrupted,
			"the log of group %d ends at index %d, but its state is at index %d: log entries are lost", id, max(last, snap), state.index)
	}
	if state.index < first || state.index > last || state.index == 0 {
		return nil
	}
	var l raft.Log
	if err := g.cfg.Log.GetLog(state.index, &l); err != nil {
		if err == raft.ErrLogNotFound {
			return nil // the index is in a gap left by a snapshot
		}
		return err
	}
	if state.term != 0 && l.Term != state.term {
		return dberr.New(dberr.DataCorrupted,
			"the state of group %d is at index %d of term %d, but the log has term %d there", id, state.index, state.term, l.Term)
	}
	return nil
}

// bootstrap stores the initial configuration. Unlike raft's own bootstrap, which a crash can leave
// with a term but no entry, it is safe to repeat.
func (g *Group) bootstrap() error {
	if g.cfg.Join || g.store.newest() != nil {
		return nil
	}
	last, err := g.cfg.Log.LastIndex()
	if err != nil || last > 0 {
		return err
	}
	entry := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: g.firstConfiguration()}
	if err := g.cfg.Log.StoreLog(entry); err != nil {
		return err
	}
	return g.cfg.Log.SetUint64(currentTerm, 1)
}

// currentTerm is the stable store key under which raft keeps its term.
var currentTerm = []byte("CurrentTerm")

// firstConfiguration returns the initial configuration, cfg.Voters, in raft's encoding.
func (g *Group) firstConfiguration() []byte {
	voters := g.cfg.Voters
	if len(voters) == 0 {
		voters = []string{g.cfg.Node}
	}
	var c raft.Configuration
	for _, v := range voters {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(v), Address: raft.ServerAddress(v)})
	}
	return raft.EncodeConfiguration(c)
}

// initFoundedLog makes the log start after an FSM state that is already at index 1 (see Config.Founded). It
// is idempotent.
func (g *Group) initFoundedLog(ctx context.Context) error {
	last, err := g.cfg.Log.LastIndex()
	if err != nil || last > 0 || g.store.newest() != nil {
		return err
	}
	switch index, term, err := g.cfg.FSM.Persisted(ctx); {
	case err != nil:
		return err
	case index != 1 || term != 1:
		return dberr.New(dberr.Internal, "the state of group %d is at index %d of term %d, but a new group must be at index 1 of term 1", g.cfg.ID, index, term)
	}
	if err := g.cfg.Log.SetUint64(currentTerm, 1); err != nil {
		return err
	}
	return g.store.saveMetadata(&metadata{
		Format: snapshotFormat, Index: 1, Term: 1, Configuration: g.firstConfiguration(), ConfigurationIndex: 1, FSMIndex: 1, FSMTerm: 1,
	})
}

// isSoleVoter reports whether this member is the only voter.
func (g *Group) isSoleVoter() bool { return g.entries.now.Load().sole }

// Propose appends data to the log. The caller must not modify data afterwards. Propose may block
// while the log is busy, but it never waits for the entry to be applied.
func (g *Group) Propose(data []byte) *Future { return g.propose(data, nil) }

// ProposeThen is like Propose, for callers that learn about applied entries from the FSM. It calls
// then with the outcome shortly after the outcome is known. The callback must not block. If
// ProposeThen returns an error, nothing was proposed and then is never called.
func (g *Group) ProposeThen(data []byte, then func(resp any, err error)) error {
	return g.propose(data, then).err
}

func (g *Group) propose(data []byte, then func(resp any, err error)) *Future {
	if leading, _ := g.Leadership(); !leading {
		return failedFuture(g.notProposed(raft.ErrNotLeader))
	}
	if limit := g.cfg.Log.Log().MaxEntry(); len(data) > limit {
		return failedFuture(dberr.New(dberr.ProgramLimitExceeded, "a command of %d bytes exceeds the log's limit of %d", len(data), limit))
	}
	return g.startOperation(func() raft.Future { return g.raft.Apply(data, 0) }, then)
}

// Barrier waits until all earlier proposals have been applied.
func (g *Group) Barrier(ctx context.Context) error {
	_, _, err := g.startOperation(func() raft.Future { return g.raft.Barrier(0) }, nil).Wait(ctx)
	return err
}

// AppliedIndex returns the index of the last entry that the FSM has applied.
func (g *Group) AppliedIndex() uint64 { return g.machine.applied.Load() }

// CommitIndex returns the highest index that is known to be committed. A sole voter may already
// have acknowledged later entries, so reads must not rely on this index.
func (g *Group) CommitIndex() uint64 { return g.raft.CommitIndex() }

// LogBytes returns the size of the group's entries in the log.
func (g *Group) LogBytes() int64 { return g.cfg.Log.Bytes() }

// Raft returns the underlying raft instance, for operations that this package does not wrap.
func (g *Group) Raft() *raft.Raft { return g.raft }

// Snapshot makes the state durable with FSM.Persisted, records its position, and truncates the log
// up to that position. If there are other voters, it keeps TrailingBytes of the log.
func (g *Group) Snapshot(ctx context.Context) error {
	g.snapMu.Lock()
	defer g.snapMu.Unlock()
	g.gate.RLock()
	closing := g.closing
	g.gate.RUnlock()
	if closing {
		return dberr.New(dberr.Draining, "group %d is stopping", g.cfg.ID)
	}
	rc := g.raft.ReloadableConfig()
	rc.TrailingLogs = 0
	if !g.isSoleVoter() {
		rc.TrailingLogs = g.cfg.Log.Tail(g.cfg.TrailingBytes)
	}
	if err := g.raft.ReloadConfig(rc); err != nil {
		return err
	}
	defer g.store.useContext(ctx)()
	switch err := g.raft.Snapshot().Error(); {
	case err == nil, err == raft.ErrNothingNewToSnapshot:
		return nil
	case g.logFailure() != nil:
		return g.logFailure()
	case err == raft.ErrRaftShutdown:
		return dberr.Wrap(err, dberr.Draining, "group %d is stopping", g.cfg.ID)
	default:
		return fmt.Errorf("snapshot of group %d: %w", g.cfg.ID, err)
	}
}

// Shutdown transfers leadership if possible, rejects new proposals, waits for in-flight proposals,
// and stops raft. Proposals that are still in flight when ctx ends fail with an unknown outcome.
// The log stays open. Later calls return the result of the first call.
func (g *Group) Shutdown(ctx context.Context) error {
	g.stopOnce.Do(func() {
		g.stopErr = g.shutdown(ctx)
		close(g.stopped)
	})
	<-g.stopped
	return g.stopErr
}

func (g *Group) shutdown(ctx context.Context) error {
	g.HandOver(ctx)
	close(g.stopping)
	if g.logFailure() != nil {
		// No in-flight proposal can succeed, and raft's goroutine may already have exited.
		g.raft.Shutdown()
	}
	g.trimmer.stop(ctx)
	g.gate.Lock()
	g.closing = true
	g.queue.close()
	g.gate.Unlock()
	select {
	case <-g.queue.drained:
	case <-ctx.Done():
	case <-g.cfg.Log.Log().Failed():
	}
	done := make(chan struct{})
	stopping := g.raft.Shutdown()
	g.trans.Interrupt()
	go func() {
		_ = stopping.Error() // always nil
		close(done)
	}()
	var err error
	select {
	case <-done:
	case <-ctx.Done():
		err = dberr.Wrap(context.Cause(ctx), dberr.Internal, "raft of group %d did not stop in time", g.cfg.ID)
	}
	g.queue.failAbandoned()
	g.watcher.stop()
	g.leaveNetwork()
	return err
}
