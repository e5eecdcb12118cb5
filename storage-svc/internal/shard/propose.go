package shard

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

const (
	maxCommands  = 1024      // commands in one entry
	softEntry    = 256 << 10 // size in bytes above which an entry accepts no more commands
	maxInFlight  = 2         // entries proposed and not yet applied
	maxQueued    = 128 << 20 // bytes of queued entries above which writes are rejected
	unversionedT = 0         // the timestamp of unversioned keys
)

// proposer batches the writes of commands into log entries, proposes these to Raft, and completes
// the commands when the entries are applied.
type proposer struct {
	s *Shard

	appliedIndex atomic.Uint64
	appliedTerm  atomic.Uint64
	// committedIndex is the index of the last entry whose commands were acknowledged before it was
	// applied.
	committedIndex atomic.Uint64
	wake           chan struct{}
	inFlight       sync.WaitGroup

	// proposing is held from when an entry leaves the queue until Raft has accepted it. An entry
	// proposed under it therefore follows all entries of earlier leader epochs. It is locked before
	// Shard.mu.
	proposing sync.Mutex

	// Shard.mu guards the fields below.
	number   uint64      // number of the last entry of this leader epoch
	queue    []*proposal // evaluated but not proposed; the last one accepts commands
	proposed []*proposal // proposed but not applied
	queued   int64       // size of queue in bytes
	pending  mvcc.Layer  // the writes of the queued and in-flight entries
	key      []byte
	// writeStamp is the last one that was assigned; see writestamp.go.
	writeStamp uint64
	// lastLen is the approximate length of the longest recent entry. It is the initial capacity of
	// the next one.
	lastLen int
	// lingering wakes the proposer for an entry that no command waits for.
	lingering *time.Timer
}

// proposal is a log entry from the evaluation of its commands until it is applied. Guarded by
// Shard.mu until it is proposed.
type proposal struct {
	run      state.LeaderEpoch
	number   uint64
	epoch    uint64 // set when it is proposed
	minTS    uint64 // lowest timestamp of the writes that readers must wait for, or 0
	data     []byte // space for the header, followed by the operations
	maxTS    uint64
	keys     [][]byte // the prefixes that it added to proposer.pending
	cmds     []*command
	then     []func() // called under Shard.mu once the entry is applied
	closed   bool     // The entry accepts no more commands.
	lingers  bool     // see proposer.proposeSoon
	answered int      // commands acknowledged before the entry was applied
	parts    int      // parts for which Raft has not returned a result
	orphan   bool     // Its leader epoch ended while it was in flight.
	cause    error    // Raft's error, for an orphan whose outcome is unknown

	logWrites *logWrites // nil unless it changes a change log
}

// command is a request's wait for an entry.
type command struct {
	done    chan error // receives exactly one value
	durable bool       // It may complete once the entry is durable, before it is applied.
}

func newCommand() *command { return &command{done: make(chan error, 1)} }

// write is one key that a command writes.
type write struct {
	prefix []byte
	val    []byte // the encoded value; for a system key the raw value, or nil to delete it
}

// currentProposal returns the entry to which the next command is added. Caller holds Shard.mu.
func (pr *proposer) currentProposal() (*proposal, error) {
	s := pr.s
	if n := len(pr.queue); n > 0 {
		e := pr.queue[n-1]
		if !e.closed && len(e.cmds) < maxCommands && len(e.data) < softEntry {
			return e, nil
		}
	}
	if err := pr.checkQueueSize(); err != nil {
		return nil, err
	}
	pr.number++
	e := &proposal{run: s.lead.run, number: pr.number, data: make([]byte, entry.HeaderLen, max(256, pr.lastLen))}
	pr.queue = append(pr.queue, e)
	return e, nil
}

// checkQueueSize rejects a write while the queue is full. Caller holds Shard.mu.
func (pr *proposer) checkQueueSize() error {
	if pr.queued > maxQueued {
		pr.s.metrics.Full.Add(1)
		return dberr.New(dberr.Overloaded, "shard %d has %d MB of writes waiting", pr.s.id, pr.queued>>20)
	}
	return nil
}

// openSeparate queues a separate entry for an operation that must come first in its entry. No other
// commands are batched with it. Caller holds Shard.mu.
func (pr *proposer) openSeparate(op func(dst []byte) []byte) *proposal {
	pr.number++
	e := &proposal{run: pr.s.lead.run, number: pr.number, data: op(make([]byte, entry.HeaderLen, 256)), closed: true}
	pr.queued += int64(len(e.data) - entry.HeaderLen)
	pr.queue = append(pr.queue, e)
	return e
}

// setQuiet adds a write of a system key to e without making it visible among the pending writes. A
// nil val deletes the key. Caller holds Shard.mu.
func (pr *proposer) setQuiet(e *proposal, prefix, val []byte) {
	pr.key = mvcc.AppendBare(pr.key[:0], prefix)
	before := len(e.data)
	if val == nil {
		e.data = entry.AppendDelete(e.data, pr.key)
	} else {
		e.data = entry.AppendSet(e.data, pr.key, val)
	}
	pr.countGrowth(e, before)
}

// addKeyWrite adds a versioned or unversioned write of a collection's key to e. ts is the commit timestamp.
// Caller holds Shard.mu.
func (pr *proposer) addKeyWrite(e *proposal, prefix, val []byte, ts uint64, versioned bool) {
	if mvcc.IsChange(prefix) {
		pr.addChange(e, prefix, val, ts)
		return
	}
	if mvcc.Shared(val) {
		pr.setStamped(e, prefix, val)
		return
	}
	v := mvcc.Version{TS: ts, Value: val, Number: e.number}
	if !versioned {
		v.TS = unversionedT
	}
	pr.key = mvcc.AppendVersion(pr.key[:0], prefix, v.TS)
	before := len(e.data)
	if !versioned && !v.Exists() {
		e.data = entry.AppendDelete(e.data, pr.key)
	} else {
		e.data = entry.AppendSet(e.data, pr.key, val)
	}
	pr.countGrowth(e, before)
	pr.addPending(e, prefix, v)
}

// setSystem adds a write of a system key to e. A nil val deletes the key. Caller holds Shard.mu.
func (pr *proposer) setSystem(e *proposal, prefix, val []byte) {
	pr.key = mvcc.AppendBare(pr.key[:0], prefix)
	v := mvcc.Version{Number: e.number}
	before := len(e.data)
	if val == nil {
		e.data = entry.AppendDelete(e.data, pr.key)
		v.Value = mvcc.AppendTombstone(nil, 0)
	} else {
		e.data = entry.AppendSet(e.data, pr.key, val)
		v.Value = mvcc.AppendValue(make([]byte, 0, 3+len(val)), 0, val)
	}
	pr.countGrowth(e, before)
	pr.addPending(e, prefix, v)
}

// deleteRange adds a deletion of the keys in [lower, upper) to e. Caller holds Shard.mu.
func (pr *proposer) deleteRange(e *proposal, lower, upper []byte) {
	before := len(e.data)
	e.data = entry.AppendDeleteRange(e.data, lower, upper)
	pr.countGrowth(e, before)
}

// addPending makes v visible at prefix among the pending writes until e is applied. Caller holds
// Shard.mu.
func (pr *proposer) addPending(e *proposal, prefix []byte, v mvcc.Version) {
	pr.pending.Put(prefix, v)
	e.keys = append(e.keys, prefix)
}

// countGrowth updates the queue size after e.data has grown from the length before. Caller holds
// Shard.mu.
func (pr *proposer) countGrowth(e *proposal, before int) { pr.queued += int64(len(e.data) - before) }

// recordTimestamp records that e has writes at timestamp ts. Caller holds Shard.mu.
func (pr *proposer) recordTimestamp(e *proposal, ts uint64) {
	if e.minTS == 0 || ts < e.minTS {
		e.minTS = ts
	}
	e.maxTS = max(e.maxTS, ts)
	pr.s.stamps.recordRead(ts)
}

// submit makes c wait for e. The entry is proposed when the caller calls waitFor. Caller holds
// Shard.mu.
func (pr *proposer) submit(e *proposal, c *command) { e.cmds = append(e.cmds, c) }

// wakeLoop wakes the proposer.
func (pr *proposer) wakeLoop() {
	select {
	case pr.wake <- struct{}{}:
	default:
	}
}

// lingerFor is how long an entry without waiters is held back, so that other commands can share its
// sync.
const lingerFor = 10 * time.Millisecond

// proposeSoon schedules e to be proposed soon. A command that waits for it proposes it earlier. Caller
// holds Shard.mu.
func (pr *proposer) proposeSoon(e *proposal) {
	switch {
	case e.lingers:
	case len(pr.queue) > 1: // The entries before it are full.
		pr.wakeLoop()
	case pr.lingering == nil:
		pr.lingering = time.AfterFunc(lingerFor, pr.wakeLoop)
	default:
		pr.lingering.Reset(lingerFor)
	}
	e.lingers = true
}

// whenApplied returns a command that completes when the pending entry with this number is applied, or
// nil if it already is. Caller holds Shard.mu.
func (pr *proposer) whenApplied(number uint64) *command {
	for _, es := range [...][]*proposal{pr.proposed, pr.queue} {
		for _, e := range es {
			if e.number > number {
				return nil
			}
			if e.number == number {
				c := newCommand()
				pr.submit(e, c)
				return c
			}
		}
	}
	return nil
}

// whenAllApplied returns a command that completes when all current entries are applied, or nil if they
// already are. Caller holds Shard.mu.
func (pr *proposer) whenAllApplied() *command { return pr.whenApplied(pr.number) }

// waitFor proposes the queued entries and waits for a command. If ctx ends first and wrote is true,
// the error says that the outcome is unknown.
func (pr *proposer) waitFor(ctx context.Context, c *command, wrote bool) error {
	if c == nil {
		return nil
	}
	pr.proposeQueued()
	select {
	case err := <-c.done:
		return err
	case <-ctx.Done():
		if wrote {
			return dberr.Wrap(ctx.Err(), dberr.StatementCompletionUnknown,
				"the deadline passed while the write was being replicated")
		}
		return ctx.Err()
	}
}

// proposeLoop is the proposer's background loop. It proposes, in order and a few at a time, the entries
// that no waiting request has proposed itself.
func (pr *proposer) proposeLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-pr.wake:
		}
		pr.proposing.Lock()
		pr.proposeAll()
		pr.proposing.Unlock()
	}
}

// proposeQueued proposes the queued entries in the caller's goroutine. If another goroutine is already
// proposing, it wakes the background loop instead.
func (pr *proposer) proposeQueued() {
	if !pr.proposing.TryLock() {
		pr.wakeLoop()
		return
	}
	pr.proposeAll()
	pr.proposing.Unlock()
}

// proposeAll passes queued entries to Raft for as long as takeEntry allows. Caller holds
// pr.proposing.
func (pr *proposer) proposeAll() {
	for e := pr.takeEntry(); e != nil; e = pr.takeEntry() {
		parts := e.header().Proposals(e.data, pr.s.opts.Log.Log().MaxEntry())
		e.parts = len(parts)
		for _, data := range parts {
			err := pr.s.group.ProposeThen(data, func(resp any, err error) { pr.handleRaftResult(e, resp, err) })
			if err != nil {
				go pr.handleRaftResult(e, nil, err) // This must not run while pr.proposing is held.
				break
			}
		}
	}
}

// takeEntry moves the first queued entry to the entries in flight. It returns nil if no entry
// should be proposed now.
func (pr *proposer) takeEntry() *proposal {
	s := pr.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(pr.queue) == 0 || len(pr.proposed) >= maxInFlight {
		return nil
	}
	e := pr.queue[0]
	if n := len(pr.proposed); n > 0 && len(pr.queue) == 1 && !e.closed && len(e.cmds) < len(pr.proposed[n-1].cmds) {
		return nil // Wait for more commands, so that entries grow with the load.
	}
	pr.queue[0] = nil
	pr.queue = pr.queue[1:]
	pr.queued -= int64(len(e.data) - entry.HeaderLen)
	pr.proposed = append(pr.proposed, e)
	pr.inFlight.Add(1)
	e.epoch = s.lead.epoch
	pr.lastLen = min(max(len(e.data), pr.lastLen-pr.lastLen/8), softEntry)
	e.header().Append(e.data[:0])
	return e
}

func (e *proposal) header() entry.Header {
	return entry.Header{Run: e.run, Number: e.number, Epoch: e.epoch, MaxTS: e.maxTS}
}

// proposeSeparately proposes an operation in a separate entry and waits for it. It fails if the leader
// epoch in which the caller read the state has ended.
func (pr *proposer) proposeSeparately(ctx context.Context, run state.LeaderEpoch, op func([]byte) []byte) error {
	s := pr.s
	s.mu.Lock()
	if !s.lead.ready || s.lead.run != run {
		defer s.mu.Unlock()
		return s.lead.errNotLeader()
	}
	cmd := newCommand()
	pr.submit(pr.openSeparate(op), cmd)
	s.mu.Unlock()
	return pr.waitFor(ctx, cmd, true)
}

// removeSystem deletes system keys through the log.
func (pr *proposer) removeSystem(ctx context.Context, keys [][]byte) error {
	s := pr.s
	cmd := newCommand()
	err := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.lead.ready {
			return s.lead.errNotLeader()
		}
		ent, err := pr.currentProposal()
		if err != nil {
			return err
		}
		for _, k := range keys {
			pr.setSystem(ent, k, nil)
		}
		pr.submit(ent, cmd)
		return nil
	}()
	if err != nil {
		return err
	}
	if err := pr.waitFor(ctx, cmd, true); err != nil {
		return dberr.Wrap(err, dberr.CodeOf(err), "remove old outcomes")
	}
	return nil
}
