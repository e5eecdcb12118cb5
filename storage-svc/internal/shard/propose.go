package shard

import (
	"context"
	"time"

	"nodedb.internal/services/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

const (
	maxCommands  = 1024      // in one entry
	softEntry    = 256 << 10 // bytes after which an entry takes no more commands
	maxInFlight  = 2         // entries proposed and not yet applied
	maxQueued    = 128 << 20 // bytes of entries that wait; then writers are refused
	unversionedT = 0         // timestamp of what keeps no versions
)

// entry collects the writes of commands, from their evaluation until it is
// applied. Guarded by Shard.mu until it is proposed.
type entry struct {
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
	lingers  bool     // see Shard.linger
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

// open returns the entry that takes the next command. Caller holds s.mu.
func (s *Shard) open() (*entry, error) {
	if n := len(s.queue); n > 0 {
		e := s.queue[n-1]
		if !e.closed && len(e.cmds) < maxCommands && len(e.data) < softEntry {
			return e, nil
		}
	}
	if s.queued > maxQueued {
		s.metrics.Full.Add(1)
		return nil, dberr.New(dberr.Overloaded, "shard %d has %d MB of writes waiting", s.id, s.queued>>20)
	}
	s.number++
	e := &entry{run: s.run, number: s.number, data: make([]byte, entryHeaderLen, max(256, s.lastLen))}
	s.queue = append(s.queue, e)
	return e, nil
}

// apart returns an entry that begins with an operation which needs to be its first,
// and takes no commands of others. Caller holds s.mu.
func (s *Shard) apart(op func(dst []byte) []byte) *entry {
	s.number++
	e := &entry{run: s.run, number: s.number, data: op(make([]byte, entryHeaderLen, 256)), closed: true}
	s.queued += int64(len(e.data) - entryHeaderLen)
	s.queue = append(s.queue, e)
	return e
}

// setQuiet adds a write of a system key that nobody looks for among what is
// pending. Caller holds s.mu.
func (s *Shard) setQuiet(e *entry, prefix, val []byte) {
	s.key = mvcc.AppendBare(s.key[:0], prefix)
	before := len(e.data)
	if val == nil {
		e.data = appendDelete(e.data, s.key)
	} else {
		e.data = appendSet(e.data, s.key, val)
	}
	s.queued += int64(len(e.data) - before)
}

// set adds a versioned or unversioned write of a collection to e. ts is the
// commit timestamp. Caller holds s.mu.
func (s *Shard) set(e *entry, prefix, val []byte, ts uint64, versioned bool) {
	v := mvcc.Version{TS: ts, Value: val, Number: e.number}
	if !versioned {
		v.TS = unversionedT
	}
	s.key = mvcc.AppendVersion(s.key[:0], prefix, v.TS)
	before := len(e.data)
	if !versioned && !v.Exists() {
		e.data = appendDelete(e.data, s.key)
	} else {
		e.data = appendSet(e.data, s.key, val)
	}
	s.queued += int64(len(e.data) - before)
	s.pending.Put(prefix, v)
	e.keys = append(e.keys, prefix)
}

// setSystem adds a write of a system key to e; nil deletes. Caller holds s.mu.
func (s *Shard) setSystem(e *entry, prefix, val []byte) {
	s.key = mvcc.AppendBare(s.key[:0], prefix)
	v := mvcc.Version{Number: e.number}
	before := len(e.data)
	if val == nil {
		e.data = appendDelete(e.data, s.key)
		v.Value = mvcc.AppendTombstone(nil, 0)
	} else {
		e.data = appendSet(e.data, s.key, val)
		v.Value = mvcc.AppendValue(make([]byte, 0, 3+len(val)), 0, val)
	}
	s.queued += int64(len(e.data) - before)
	s.pending.Put(prefix, v)
	e.keys = append(e.keys, prefix)
}

// stamp notes that e gives the timestamp ts. Caller holds s.mu.
func (s *Shard) stamp(e *entry, ts uint64) {
	if e.minTS == 0 || ts < e.minTS {
		e.minTS = ts
	}
	e.maxTS = max(e.maxTS, ts)
	s.stamps.use(ts)
}

// submit makes c wait for e. waitFor sends it. Caller holds s.mu.
func (s *Shard) submit(e *entry, c *command) { e.cmds = append(e.cmds, c) }

// kick wakes the proposer.
func (s *Shard) kick() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// lingerFor is how long an entry that nobody waits for waits for commands to share its sync.
const lingerFor = 10 * time.Millisecond

// linger has e proposed soon, unless somebody waits for it before. Caller holds s.mu.
func (s *Shard) linger(e *entry) {
	switch {
	case e.lingers:
	case len(s.queue) > 1: // those before it are full
		s.kick()
	case s.lingering == nil:
		s.lingering = time.AfterFunc(lingerFor, s.kick)
	default:
		s.lingering.Reset(lingerFor)
	}
	e.lingers = true
}

// settled returns a command that is done when the pending entry number is
// applied; nil if it is already. Caller holds s.mu.
func (s *Shard) settled(number uint64) *command {
	for _, es := range [...][]*entry{s.flying, s.queue} {
		for _, e := range es {
			if e.number > number {
				return nil
			}
			if e.number == number {
				c := newCommand()
				s.submit(e, c)
				return c
			}
		}
	}
	return nil
}

// waitFor sends what was submitted, and waits for a command. An end of ctx leaves the outcome unknown if the
// command wrote.
func (s *Shard) waitFor(ctx context.Context, c *command, wrote bool) error {
	if c == nil {
		return nil
	}
	s.send()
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
func (s *Shard) propose(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		s.proposing.Lock()
		s.proposeAll()
		s.proposing.Unlock()
	}
}

// send proposes what was submitted in the caller's goroutine, unless another one
// proposes already.
func (s *Shard) send() {
	if !s.proposing.TryLock() {
		s.kick()
		return
	}
	s.proposeAll()
	s.proposing.Unlock()
}

// proposeAll hands entries of the queue to raft, as far as they may go. Caller holds
// s.proposing.
func (s *Shard) proposeAll() {
	for e := s.takeEntry(); e != nil; e = s.takeEntry() {
		parts := e.header().proposals(e.data, s.opts.Log.Log().MaxEntry())
		e.parts = len(parts)
		for _, data := range parts {
			err := s.group.ProposeThen(data, func(resp any, err error) { s.answered(e, resp, err) })
			if err != nil {
				go s.answered(e, nil, err) // not from here, where s.proposing is held
				break
			}
		}
	}
}

// takeEntry moves the first entry of the queue into flight.
func (s *Shard) takeEntry() *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 || len(s.flying) >= maxInFlight {
		return nil
	}
	e := s.queue[0]
	if n := len(s.flying); n > 0 && len(s.queue) == 1 && !e.closed && len(e.cmds) < len(s.flying[n-1].cmds) {
		return nil // more will come: entries beside each other are as large as the load allows
	}
	s.queue[0] = nil
	s.queue = s.queue[1:]
	s.queued -= int64(len(e.data) - entryHeaderLen)
	s.flying = append(s.flying, e)
	s.inFlight.Add(1)
	e.epoch = s.epoch
	s.lastLen = min(len(e.data), softEntry)
	e.header().append(e.data[:0])
	return e
}

func (e *entry) header() header {
	return header{run: e.run, number: e.number, epoch: e.epoch, maxTS: e.maxTS}
}

// proposeApart carries out an operation that rests on what was read in a run.
func (s *Shard) proposeApart(ctx context.Context, run state.Run, op func([]byte) []byte) error {
	s.mu.Lock()
	if !s.ready || s.run != run {
		defer s.mu.Unlock()
		return s.errNotLeader()
	}
	cmd := newCommand()
	s.submit(s.apart(op), cmd)
	s.mu.Unlock()
	return s.waitFor(ctx, cmd, true)
}

// removeSystem deletes keys of the shard's own.
func (s *Shard) removeSystem(ctx context.Context, keys [][]byte) error {
	cmd := newCommand()
	err := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.ready {
			return s.errNotLeader()
		}
		ent, err := s.open()
		if err != nil {
			return err
		}
		for _, k := range keys {
			s.setSystem(ent, k, nil)
		}
		s.submit(ent, cmd)
		return nil
	}()
	if err != nil {
		return err
	}
	if err := s.waitFor(ctx, cmd, true); err != nil {
		return dberr.Wrap(err, dberr.CodeOf(err), "remove old outcomes")
	}
	return nil
}
