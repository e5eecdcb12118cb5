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
	maxCommands  = 1024      // in one entry
	softEntry    = 256 << 10 // bytes after which an entry takes no more commands
	maxInFlight  = 2         // entries proposed and not yet applied
	maxQueued    = 128 << 20 // bytes of entries that wait; then writers are refused
	unversionedT = 0         // timestamp of what keeps no versions
)

// proposer takes what commands write, collects it in entries, and sees these through the log until
// their commands are answered.
type proposer struct {
	s *Shard

	appliedIndex atomic.Uint64
	appliedTerm  atomic.Uint64
	// committedIndex is that of the last entry that was answered before it was applied.
	committedIndex atomic.Uint64
	wake           chan struct{}
	inFlight       sync.WaitGroup

	// proposing is held from when an entry leaves the queue until raft has it: a
	// barrier under it comes after every entry of the runs before. It is taken before Shard.mu.
	proposing sync.Mutex

	// Shard.mu guards all below.
	number  uint64      // of the last entry of the run
	queue   []*proposal // evaluated, not proposed; the last one takes commands
	flying  []*proposal // proposed, not applied
	queued  int64       // bytes of queue
	pending mvcc.Layer  // what queue and flying write
	key     []byte
	// writeStamp is the last one that was assigned; see writestamp.go.
	writeStamp uint64
	// lastLen is about how long the longest of the last entries was: the next gets as much memory at once.
	lastLen int
	// lingering kicks the proposer for an entry that nobody waits for.
	lingering *time.Timer
}

// proposal collects the writes of commands, from their evaluation until it is
// applied. Guarded by Shard.mu until it is proposed.
type proposal struct {
	run      state.Run
	number   uint64
	epoch    uint64 // set when it is proposed
	minTS    uint64 // lowest timestamp that it gives to what readers find nowhere else, 0 if none
	data     []byte // header space, then ops
	maxTS    uint64
	keys     [][]byte // prefixes that it put into pending
	cmds     []*command
	then     []func() // run under Shard.mu once applied
	closed   bool     // it takes no commands
	lingers  bool     // see proposer.linger
	answered int      // commands, before it is applied
	parts    int      // that raft has not answered
	orphan   bool     // its run ended while it was in flight
	cause    error    // of an orphan whose fate raft does not know
}

// command waits for an entry.
type command struct {
	done    chan error // one value
	durable bool       // answered once it is durable; it may be applied a moment later
}

func newCommand() *command { return &command{done: make(chan error, 1)} }

// write is one key of a command.
type write struct {
	prefix []byte
	val    []byte // encoded; of a system key the raw value, nil deletes it
}

// open returns the entry that takes the next command. Caller holds Shard.mu.
func (pr *proposer) open() (*proposal, error) {
	s := pr.s
	if n := len(pr.queue); n > 0 {
		e := pr.queue[n-1]
		if !e.closed && len(e.cmds) < maxCommands && len(e.data) < softEntry {
			return e, nil
		}
	}
	if err := pr.room(); err != nil {
		return nil, err
	}
	pr.number++
	e := &proposal{run: s.lead.run, number: pr.number, data: make([]byte, entry.HeaderLen, max(256, pr.lastLen))}
	pr.queue = append(pr.queue, e)
	return e, nil
}

// room refuses writers while too much waits. Caller holds Shard.mu.
func (pr *proposer) room() error {
	if pr.queued > maxQueued {
		pr.s.metrics.Full.Add(1)
		return dberr.New(dberr.Overloaded, "shard %d has %d MB of writes waiting", pr.s.id, pr.queued>>20)
	}
	return nil
}

// apart returns an entry that begins with an operation which needs to be its first,
// and takes no commands of others. Caller holds Shard.mu.
func (pr *proposer) apart(op func(dst []byte) []byte) *proposal {
	pr.number++
	e := &proposal{run: pr.s.lead.run, number: pr.number, data: op(make([]byte, entry.HeaderLen, 256)), closed: true}
	pr.queued += int64(len(e.data) - entry.HeaderLen)
	pr.queue = append(pr.queue, e)
	return e
}

// setQuiet adds a write of a system key that nobody looks for among what is
// pending. Caller holds Shard.mu.
func (pr *proposer) setQuiet(e *proposal, prefix, val []byte) {
	pr.key = mvcc.AppendBare(pr.key[:0], prefix)
	before := len(e.data)
	if val == nil {
		e.data = entry.AppendDelete(e.data, pr.key)
	} else {
		e.data = entry.AppendSet(e.data, pr.key, val)
	}
	pr.grown(e, before)
}

// set adds a versioned or unversioned write of a collection to e. ts is the
// commit timestamp. Caller holds Shard.mu.
func (pr *proposer) set(e *proposal, prefix, val []byte, ts uint64, versioned bool) {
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
	pr.grown(e, before)
	pr.cover(e, prefix, v)
}

// setSystem adds a write of a system key to e; nil deletes. Caller holds Shard.mu.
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
	pr.grown(e, before)
	pr.cover(e, prefix, v)
}

// deleteRange adds the removal of the keys from lower up to upper to e. Caller holds Shard.mu.
func (pr *proposer) deleteRange(e *proposal, lower, upper []byte) {
	before := len(e.data)
	e.data = entry.AppendDeleteRange(e.data, lower, upper)
	pr.grown(e, before)
}

// cover has v found at prefix until e, which makes it so, is applied. Caller holds Shard.mu.
func (pr *proposer) cover(e *proposal, prefix []byte, v mvcc.Version) {
	pr.pending.Put(prefix, v)
	e.keys = append(e.keys, prefix)
}

// grown counts what was added to the data of e since it had a length. Caller holds Shard.mu.
func (pr *proposer) grown(e *proposal, before int) { pr.queued += int64(len(e.data) - before) }

// stamp notes that e gives the timestamp ts. Caller holds Shard.mu.
func (pr *proposer) stamp(e *proposal, ts uint64) {
	if e.minTS == 0 || ts < e.minTS {
		e.minTS = ts
	}
	e.maxTS = max(e.maxTS, ts)
	pr.s.stamps.use(ts)
}

// submit makes c wait for e. waitFor sends it. Caller holds Shard.mu.
func (pr *proposer) submit(e *proposal, c *command) { e.cmds = append(e.cmds, c) }

// kick wakes the proposer.
func (pr *proposer) kick() {
	select {
	case pr.wake <- struct{}{}:
	default:
	}
}

// lingerFor is how long an entry that nobody waits for waits for commands to share its sync.
const lingerFor = 10 * time.Millisecond

// linger has e proposed soon, unless somebody waits for it before. Caller holds Shard.mu.
func (pr *proposer) linger(e *proposal) {
	switch {
	case e.lingers:
	case len(pr.queue) > 1: // those before it are full
		pr.kick()
	case pr.lingering == nil:
		pr.lingering = time.AfterFunc(lingerFor, pr.kick)
	default:
		pr.lingering.Reset(lingerFor)
	}
	e.lingers = true
}

// settled returns a command that is done when the pending entry number is
// applied; nil if it is already. Caller holds Shard.mu.
func (pr *proposer) settled(number uint64) *command {
	for _, es := range [...][]*proposal{pr.flying, pr.queue} {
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

// allSettled is settled for all entries so far. Caller holds Shard.mu.
func (pr *proposer) allSettled() *command { return pr.settled(pr.number) }

// waitFor sends what was submitted, and waits for a command. An end of ctx leaves the outcome unknown if the
// command wrote.
func (pr *proposer) waitFor(ctx context.Context, c *command, wrote bool) error {
	if c == nil {
		return nil
	}
	pr.send()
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

// propose is the proposer: it sends entries in order, a few at a time, that nobody has
// sent who waits for them.
func (pr *proposer) propose(ctx context.Context) {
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

// send proposes what was submitted in the caller's goroutine, unless another one
// proposes already.
func (pr *proposer) send() {
	if !pr.proposing.TryLock() {
		pr.kick()
		return
	}
	pr.proposeAll()
	pr.proposing.Unlock()
}

// proposeAll hands entries of the queue to raft, as far as they may go. Caller holds
// pr.proposing.
func (pr *proposer) proposeAll() {
	for e := pr.takeEntry(); e != nil; e = pr.takeEntry() {
		parts := e.header().Proposals(e.data, pr.s.opts.Log.Log().MaxEntry())
		e.parts = len(parts)
		for _, data := range parts {
			err := pr.s.group.ProposeThen(data, func(resp any, err error) { pr.answered(e, resp, err) })
			if err != nil {
				go pr.answered(e, nil, err) // not from here, where pr.proposing is held
				break
			}
		}
	}
}

// takeEntry moves the first entry of the queue into flight.
func (pr *proposer) takeEntry() *proposal {
	s := pr.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(pr.queue) == 0 || len(pr.flying) >= maxInFlight {
		return nil
	}
	e := pr.queue[0]
	if n := len(pr.flying); n > 0 && len(pr.queue) == 1 && !e.closed && len(e.cmds) < len(pr.flying[n-1].cmds) {
		return nil // more will come: entries beside each other are as large as the load allows
	}
	pr.queue[0] = nil
	pr.queue = pr.queue[1:]
	pr.queued -= int64(len(e.data) - entry.HeaderLen)
	pr.flying = append(pr.flying, e)
	pr.inFlight.Add(1)
	e.epoch = s.lead.epoch
	pr.lastLen = min(max(len(e.data), pr.lastLen-pr.lastLen/8), softEntry)
	e.header().Append(e.data[:0])
	return e
}

func (e *proposal) header() entry.Header {
	return entry.Header{Run: e.run, Number: e.number, Epoch: e.epoch, MaxTS: e.maxTS}
}

// proposeApart carries out an operation that rests on what was read in a run.
func (pr *proposer) proposeApart(ctx context.Context, run state.Run, op func([]byte) []byte) error {
	s := pr.s
	s.mu.Lock()
	if !s.lead.ready || s.lead.run != run {
		defer s.mu.Unlock()
		return s.lead.errNotLeader()
	}
	cmd := newCommand()
	pr.submit(pr.apart(op), cmd)
	s.mu.Unlock()
	return pr.waitFor(ctx, cmd, true)
}

// removeSystem deletes keys of the shard's own.
func (pr *proposer) removeSystem(ctx context.Context, keys [][]byte) error {
	s := pr.s
	cmd := newCommand()
	err := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.lead.ready {
			return s.lead.errNotLeader()
		}
		ent, err := pr.open()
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
