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

// raft's timers. Groups beat slowly, since waking up for them is most of what many
// groups at rest cost: death of a process is found out elsewhere, once for all of its
// groups, and how far is committed is told when it changes (raftnet).
const (
	heartbeat        = 8 * time.Second
	lease            = heartbeat - heartbeat/8 // answers come within 5.6 s (raftnet.beatEvery)
	commitTimeout    = heartbeat
	maxAppendEntries = 256
	defaultTrailing  = 8 << 20
)

// Group is one running member of a Raft group.
type Group struct {
	cfg     Config
	logger  *slog.Logger
	raft    *raft.Raft
	net     *raftnet.Network // its own, if it was given none
	trans   *raftnet.Transport
	machine *machine
	store   *snapshots
	entries *entries
	queue   *queue

	gate    sync.RWMutex // held for writing to close
	closing bool         // guarded by gate

	snapMu sync.Mutex // one Snapshot at a time

	view    atomic.Pointer[Leadership]
	watcher *watcher
	trimmer *trimmer

	stopOnce sync.Once
	stopping chan struct{} // closed when Shutdown begins
	stopped  chan struct{} // closed when Shutdown has ended
	stopErr  error
}

// Start runs the group. A group without state is bootstrapped with cfg.Voters.
// It returns once raft runs, which is before somebody leads: see WaitLeading.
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
	g.machine = &machine{fsm: g.cfg.FSM, store: g.store, applyDone: g.applied}
	g.store.configAt = g.machine.configAt
	if g.cfg.Founded {
		if err := g.found(context.Background()); err != nil {
			return err
		}
	}
	if err := g.recover(context.Background()); err != nil {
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
	if g.trans, err = net.Group(g.cfg.ID, g.store.room); err != nil {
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
		g.leave()
		return err
	}
	g.entries.begin()
	g.queue = newQueue(g)
	go g.trimmer.run()
	g.watcher = newWatcher(g, notify)
	g.trans.Attach(peer{g})
	if g.sole() {
		g.trans.Campaign()
	}
	return nil
}

// applied is called when the FSM has applied entries.
func (g *Group) applied() {
	g.trimmer.look()
	if g.view.Load().Leading && !g.sole() {
		g.trans.Announce()
	}
}

// leave takes the group off the network.
func (g *Group) leave() {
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
	// Snapshots are driven by bytes, through Snapshot.
	c.SnapshotInterval = 24 * time.Hour
	c.SnapshotThreshold = math.MaxUint64
	c.Logger = raftLogger(g.logger)
	return c
}

// recover compares the state with the log, before raft sees either.
func (g *Group) recover(ctx context.Context) error {
	index, term, err := g.cfg.FSM.Persisted(ctx)
	if err != nil {
		return err
	}
	if meta := g.store.newest(); meta != nil && meta.Spool != "" {
		// A crash came between the receipt of a state and the end of its restore, however
		// far the state says that it got.
		if err := g.restore(meta); err != nil {
			return err
		}
		if index, term, err = g.cfg.FSM.Persisted(ctx); err != nil {
			return err
		}
		if err := g.store.release(position{index, term}); err != nil {
			return err
		}
	}
	if err := g.consistent(position{index, term}); err != nil {
		return err
	}
	g.machine.deliver(position{index, term})
	return g.configurations(index)
}

// restore gives the FSM a state that was received.
func (g *Group) restore(meta *metadata) error {
	rc, err := g.store.openSpool(meta)
	if err != nil {
		return err
	}
	defer rc.Close()
	return g.cfg.FSM.Restore(rc)
}

// configurations finds those in the log up to an index that is applied: no FSM
// is told of them again.
func (g *Group) configurations(applied uint64) error {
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
			g.machine.configure(configuration{l.Index, l.Data})
		}
	}
	return nil
}

// consistent reports state and log that cannot belong together.
func (g *Group) consistent(state position) error {
	id := g.cfg.ID
	var snap uint64
	if meta := g.store.newest(); meta != nil {
		snap = meta.Index
		if state.index < meta.FSMIndex {
			return dberr.New(dberr.DataCorrupted,
				"the state of group %d stands at index %d, before its snapshot's %d: applied entries are lost", id, state.index, meta.FSMIndex)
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
			"the log of group %d starts at index %d, but its state stands at %d: entries between are lost", id, first, state.index)
	}
	if max(last, snap) < state.index {
		return dberr.New(dberr.DataCorrupted,
			"the log of group %d ends at index %d, but its state stands at %d: log entries are lost", id, max(last, snap), state.index)
	}
	if state.index < first || state.index > last || state.index == 0 {
		return nil
	}
	var l raft.Log
	if err := g.cfg.Log.GetLog(state.index, &l); err != nil {
		if err == raft.ErrLogNotFound {
			return nil // in a gap that a snapshot left
		}
		return err
	}
	if state.term != 0 && l.Term != state.term {
		return dberr.New(dberr.DataCorrupted,
			"the state of group %d stands at index %d of term %d, but the log has term %d there", id, state.index, state.term, l.Term)
	}
	return nil
}

// bootstrap stores the first configuration. Unlike raft's own it can be
// repeated: a crash may leave the term without the entry.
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

// currentTerm is raft's key of it.
var currentTerm = []byte("CurrentTerm")

// firstConfiguration returns raft's encoding of cfg.Voters.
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

// found begins the log behind a state that stands at index 1 already; see
// Config.Founded. It does nothing the second time.
func (g *Group) found(ctx context.Context) error {
	last, err := g.cfg.Log.LastIndex()
	if err != nil || last > 0 || g.store.newest() != nil {
		return err
	}
	switch index, term, err := g.cfg.FSM.Persisted(ctx); {
	case err != nil:
		return err
	case index != 1 || term != 1:
		return dberr.New(dberr.Internal, "the state of group %d stands at index %d of term %d, not at its beginning", g.cfg.ID, index, term)
	}
	if err := g.cfg.Log.SetUint64(currentTerm, 1); err != nil {
		return err
	}
	return g.store.save(&metadata{
		Format: snapshotFormat, Index: 1, Term: 1, Configuration: g.firstConfiguration(), ConfigurationIndex: 1, FSMIndex: 1, FSMTerm: 1,
	})
}

// sole reports whether this member is the only voter.
func (g *Group) sole() bool { return g.entries.now.Load().sole }

// Propose appends data to the log. Data must not be changed any more. It may
// block while the log is busy; it never waits for the entry to be applied.
func (g *Group) Propose(data []byte) *Future { return g.propose(data, nil) }

// ProposeThen is Propose for who learns from the FSM what is applied. It calls then with
// the outcome, a moment after it is known, from a goroutine that must not be held up. An
// error says that nothing was proposed and then is never called.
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
	return g.enqueue(func() raft.Future { return g.raft.Apply(data, 0) }, then)
}

// Barrier returns when everything that was proposed before is applied.
func (g *Group) Barrier(ctx context.Context) error {
	_, _, err := g.enqueue(func() raft.Future { return g.raft.Barrier(0) }, nil).Wait(ctx)
	return err
}

// AppliedIndex returns the index of the last entry that the FSM has applied.
func (g *Group) AppliedIndex() uint64 { return g.machine.applied.Load() }

// CommitIndex returns the index up to which entries are known as committed. Of a sole
// voter later ones may have been answered: no reader may go by it.
func (g *Group) CommitIndex() uint64 { return g.raft.CommitIndex() }

// LogBytes returns the size of the group's entries in the log.
func (g *Group) LogBytes() int64 { return g.cfg.Log.Bytes() }

// Raft is for what this package does not wrap: members and transfers.
func (g *Group) Raft() *raft.Raft { return g.raft }

// Snapshot makes the state durable (FSM.Persisted), records it, and truncates
// the log up to it, but for TrailingBytes if there are followers.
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
	if !g.sole() {
		rc.TrailingLogs = g.cfg.Log.Tail(g.cfg.TrailingBytes)
	}
	if err := g.raft.ReloadConfig(rc); err != nil {
		return err
	}
	defer g.store.serve(ctx)()
	switch err := g.raft.Snapshot().Error(); {
	case err == nil, err == raft.ErrNothingNewToSnapshot:
		return nil
	case g.failed() != nil:
		return g.failed()
	case err == raft.ErrRaftShutdown:
		return dberr.Wrap(err, dberr.Draining, "group %d is stopping", g.cfg.ID)
	default:
		return fmt.Errorf("snapshot of group %d: %w", g.cfg.ID, err)
	}
}

// Shutdown hands the lead over if it can, refuses new proposals, waits for those
// in flight, and stops raft.
// Proposals that are still in flight at the end of ctx fail as unknown. The log
// stays open. Later calls return what the first one returned.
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
	if g.failed() != nil {
		// Nothing in flight can end well, and raft's goroutine may be gone.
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
	g.queue.abandon()
	g.watcher.stop()
	g.leave()
	return err
}
