package keyspace

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// A batch for a spread keyspace is executed in rounds. In each round, every segment contributes the
// units that may run concurrently, and every shard receives one batch of them. A shard may stop
// early, which leaves gaps in a segment, but an outcome can only report that a prefix was executed.
// Reads after a gap are therefore discarded and repeated later, and a gap before a write is filled
// here.

// batch is the state of a request for a spread keyspace. Each goroutine needs its own copy.
type batch struct {
	access
	writes  bool          // see plan.KeyspaceRun
	replied *atomic.Int64 // reply bytes of all segments
	long    *sync.Mutex   // held while a gap with a large reply is filled
	attempt int           // number of rounds that hit a catalog mismatch
}

// segment is one client's pipeline segment within a batch.
type segment struct {
	keyspace.Segment
	outcome keyspace.Outcome // progress so far, without replies; Stop is Resend until it is known
	replies [][]byte         // one for each unit
	pieces  []piece          // the pieces of the current round
}

// piece is the part of a unit that is sent to one shard.
type piece struct {
	shard   *catalog.Shard // nil if the reply is known without a shard
	command []byte
	cut     *cut // nil if the piece is the whole unit
	end     int  // end offset of the unit in the segment's commands
	writes  bool

	reply []byte // nil if the piece was not executed
	// stop is the reason why the piece was not executed, if its shard stopped at this piece.
	stop *keyspace.Outcome
}

const (
	// A request ends after rounds rounds, or once its replies reach enough bytes.
	rounds = 64
	enough = 4 << 20
)

// executeSpread executes a batch for a spread keyspace. Once any command may have been executed, failures
// are reported as error replies.
func (a *access) executeSpread(ctx context.Context, op *plan.KeyspaceRun) ([]byte, error) {
	var turns []*segment
	for rest := op.Batch; len(rest) > 0; {
		t, more, err := keyspace.NextSegment(rest)
		if err != nil {
			return nil, err
		}
		turns, rest = append(turns, newSegment(t)), more
	}
	b := &batch{access: *a, writes: op.Writes, replied: new(atomic.Int64), long: new(sync.Mutex)}
	switch {
	case op.Unbatched && len(turns) != 1:
		return nil, keyspace.ErrMalformed
	case op.Unbatched:
		b.executeUnbatched(ctx, turns[0])
	default:
		b.executeShared(ctx, turns)
	}
	answer := make([]byte, 0, int(b.replied.Load())+len(turns)*keyspace.OutcomeHead)
	for _, t := range turns {
		at := len(answer)
		answer = append(answer, make([]byte, keyspace.OutcomeHead)...)
		for _, reply := range t.replies {
			answer = append(answer, reply...)
		}
		answer = t.outcome.Close(answer, at)
	}
	return answer, nil
}

func newSegment(t keyspace.Segment) *segment {
	if len(t.Commands) == 0 && t.Flags&keyspace.Atomic == 0 {
		return &segment{Segment: t}
	}
	return &segment{Segment: t, outcome: keyspace.Outcome{Stop: keyspace.Resend}}
}

// remaining returns the commands that were not executed yet.
func (t *segment) remaining() keyspace.Segment {
	return keyspace.Segment{Flags: t.Flags, Commands: t.Commands[t.outcome.Done:]}
}

func (t *segment) isPending() bool { return t.outcome.Stop == keyspace.Resend }

// recordReply records the reply to the segment's next unit, which ends at offset end.
func (b *batch) recordReply(t *segment, end int, reply []byte) {
	b.replied.Add(int64(len(reply)))
	t.replies, t.outcome = append(t.replies, reply), keyspace.Outcome{Stop: keyspace.Resend, Done: end}
	if end == len(t.Commands) {
		t.outcome.Stop = keyspace.Finished
	}
}

// executeShared runs rounds of a shared batch until a client is waiting for its outcome, or a limit is
// reached.
func (b *batch) executeShared(ctx context.Context, turns []*segment) {
	until := deferDeadline()
	for range rounds {
		before := b.attempt
		b.runRound(ctx, turns)
		waits := slices.ContainsFunc(turns, func(t *segment) bool { return !t.isPending() })
		if waits && b.attempt == before || b.replied.Load() >= enough || ctx.Err() != nil || deadlinePassed(until) {
			return
		}
	}
}

// share is one shard's part of a round.
type share struct {
	shard  *catalog.Shard
	turns  [][]*piece
	last   *segment // the last segment that added pieces
	flags  []keyspace.Flags
	writes bool
	err    error
}

func (b *batch) runRound(ctx context.Context, turns []*segment) {
	var r route
	var shares []*share
	for _, t := range turns {
		if t.pieces = t.pieces[:0]; t.isPending() {
			b.planRound(t, &r)
			shares = assignPieces(shares, t)
		}
	}
	runConcurrently(len(shares), func(i int) { shares[i].err = b.sendShare(ctx, shares[i]) })
	b.reportShardErrors(ctx, shares)
	var filling panics.WaitGroup
	var filled atomic.Int64
	for _, t := range turns {
		if gaps := t.skippedPieces(); len(gaps) > 0 {
			filling.Go(func() { filled.Add(b.shallowCopy().fillGaps(ctx, t.Flags, gaps, true)) })
		}
	}
	filling.Wait()
	b.replied.Add(-filled.Load()) // they are counted again with their units
	for _, t := range turns {
		b.collectReplies(t)
	}
}

func (b *batch) shallowCopy() *batch { return new(*b) }

// runConcurrently calls f concurrently for 0 to n-1.
func runConcurrently(n int, f func(i int)) {
	var wg panics.WaitGroup
	for i := 1; i < n; i++ {
		wg.Go(func() { f(i) })
	}
	if n > 0 {
		f(0)
	}
	wg.Wait()
}

// planRound splits the next units of a segment into pieces, as far as the units may run concurrently.
func (b *batch) planRound(t *segment, r *route) {
	var only *catalog.Shard // the shard of all pieces so far, unless scattered is set
	scattered, roaming := false, false
	for rest, end := t.remaining(), t.outcome.Done; len(rest.Commands) > 0 || len(t.pieces) == 0; rest.Commands = t.Commands[end:] {
		if err := r.computeFor(&b.access, rest); err != nil {
			t.pieces = append(t.pieces, piece{end: len(t.Commands), reply: failureReply(err)})
			return
		}
		// A command that wakes other clients must not overtake earlier writes. A command with
		// undeclared keys may touch any key, so it must stay in order too.
		inLine := !scattered && r.strategy == oneShard && (only == nil || only == r.shard)
		if r.strategy != echoed && !inLine && (roaming || r.undeclaredKeys || r.does&command.Signals != 0) && len(t.pieces) > 0 {
			return
		}
		p := piece{shard: r.shard, command: rest.Commands[:r.size], end: end + r.size, writes: r.does&command.Writes != 0}
		if r.strategy == byShard {
			p.cut = r.splitByShard(&b.access)
		}
		switch {
		case r.strategy == echoed:
			p.reply = append([]byte{}, r.args[1]...)
			t.pieces = append(t.pieces, p)
		case r.strategy == oneShard && !b.leaderless.has(r.shard):
			t.pieces, only, scattered, roaming = append(t.pieces, p), r.shard, !inLine, roaming || r.undeclaredKeys
		case r.strategy == byShard && !slices.ContainsFunc(p.cut.shards, b.leaderless.has):
			scattered = true
			for i, d := range p.cut.shards {
				p.shard, p.command = d, p.cut.commands[i]
				t.pieces = append(t.pieces, p)
			}
		default:
			if len(t.pieces) == 0 {
				t.outcome.Stop = keyspace.SendUnbatched
			}
			return
		}
		if end = p.end; r.does&command.Blocks != 0 {
			return
		}
	}
}

// assignPieces adds the pieces of a segment to the shares of their shards.
func assignPieces(shares []*share, t *segment) []*share {
	for i := range t.pieces {
		p := &t.pieces[i]
		if p.reply != nil {
			continue
		}
		at := slices.IndexFunc(shares, func(s *share) bool { return s.shard == p.shard })
		if at < 0 {
			at, shares = len(shares), append(shares, &share{shard: p.shard})
		}
		s := shares[at]
		if s.last != t {
			s.last, s.turns, s.flags = t, append(s.turns, nil), append(s.flags, t.Flags)
		}
		s.turns[len(s.turns)-1], s.writes = append(s.turns[len(s.turns)-1], p), s.writes || p.writes
	}
	return shares
}

// sendShare executes a share on its shard and stores the replies in its pieces.
func (b *batch) sendShare(ctx context.Context, s *share) error {
	op := plan.KeyspaceRun{Writes: b.writes && s.writes}
	var commands []byte
	for i, pieces := range s.turns {
		commands = commands[:0]
		for _, p := range pieces {
			commands = append(commands, p.command...)
		}
		op.Batch = keyspace.Segment{Flags: s.flags[i], Commands: commands}.Append(op.Batch)
	}
	answer, err := b.runOnShard(ctx, deferDeadline(), s.shard, op, new(wire.Idempotency))
	if err == errDeferred {
		for _, pieces := range s.turns {
			pieces[0].stop = &keyspace.Outcome{Stop: keyspace.SendUnbatched}
		}
		return nil
	}
	if err != nil {
		return err
	}
	for _, pieces := range s.turns {
		var o keyspace.Outcome
		if o, answer, err = keyspace.NextOutcome(answer); err == nil {
			err = distributeReplies(o, pieces)
		}
		if err != nil {
			return unknownOutcomeError(err)
		}
	}
	return nil
}

// distributeReplies distributes a shard's outcome for one segment over that segment's pieces.
func distributeReplies(o keyspace.Outcome, pieces []*piece) (err error) {
	for _, p := range pieces {
		if o.Done -= len(p.command); o.Done < 0 || len(o.Replies) == 0 && o.Stop != keyspace.Finished {
			p.stop = new(o)
			return nil
		}
		if p == pieces[len(pieces)-1] { // the last reply needs no parsing
			p.reply = o.Replies
		} else if p.reply, o.Replies, err = resp.Cut(o.Replies); err != nil {
			return err
		}
	}
	return nil
}

// reportShardErrors stores an error reply in the pieces of failed shards, unless another round may succeed.
func (b *batch) reportShardErrors(ctx context.Context, shares []*share) {
	var renewed error
	if i := slices.IndexFunc(shares, func(s *share) bool { return isCatalogMismatch(s.err) }); i >= 0 {
		renewed = b.refreshForRetry(ctx, shares[i].err, b.attempt)
		b.attempt++
	}
	for _, s := range shares {
		if isCatalogMismatch(s.err) {
			s.err = renewed
		}
		if s.err == nil {
			continue
		}
		for _, p := range slices.Concat(s.turns...) {
			switch {
			case p.reply != nil:
			case isOutcomeUnknown(s.err) && !p.writes:
				p.reply = failureReply(errUnanswered)
			default:
				p.reply = failureReply(s.err)
			}
		}
	}
}

var errUnanswered = dberr.New(dberr.SerializationFailure, "a shard's response was lost")

// skippedPieces returns the pieces that were not executed although a write of the same unit or a later one
// was.
func (t *segment) skippedPieces() (gaps []*piece) {
	written := 0
	for i := range t.pieces {
		if p := &t.pieces[i]; p.writes && p.reply != nil {
			written = p.end
		}
	}
	for i := range t.pieces {
		if p := &t.pieces[i]; p.reply == nil && p.end <= written {
			gaps = append(gaps, p)
		}
	}
	return gaps
}

// fillGaps executes pieces, waiting for whatever they need. Each piece is a single non-blocking
// command. owed means that a write was already executed, so every piece must get a reply. Otherwise
// fillGaps stops at the first piece that is deferred or has a large reply, and sets its stop field. It
// returns the number of bytes that it added to b.replied.
func (b *batch) fillGaps(ctx context.Context, flags keyspace.Flags, gaps []*piece, owed bool) (added int64) {
	all := keyspace.Segment{Flags: flags}
	for _, p := range gaps {
		all.Commands = append(all.Commands, p.command...)
	}
	t := newSegment(all)
	var err error
	for idle, since := 0, time.Now(); len(t.replies) < len(gaps) && err == nil; {
		before, putOff := len(t.replies), false
		switch {
		case b.replied.Load() > int64(b.maxReply):
			err = errLongPipeline
		case t.outcome.Stop == keyspace.Long && !owed:
			gaps[before].stop, gaps = &keyspace.Outcome{Stop: keyspace.Long}, gaps[:before]
			continue
		case t.outcome.Stop == keyspace.Long:
			b.executeLargeReply(ctx, t)
		case t.isPending():
			b.runRound(ctx, []*segment{t})
		default:
			b.executeUnbatched(ctx, t)
			putOff = t.outcome.Stop == keyspace.SendUnbatched
		}
		switch idle++; {
		case len(t.replies) > before:
			idle, since = 0, time.Now()
		case putOff && !owed:
			gaps[before].stop, gaps = &keyspace.Outcome{Stop: keyspace.SendUnbatched}, gaps[:before]
		case putOff && (b.shared && time.Since(since) > electionTimeout || ctx.Err() != nil):
			err = errDeferred
		case idle > maxConflictRetries:
			err = dberr.New(dberr.Busy, "a shard deferred the command too many times")
		case idle > 1 && err == nil && !putOff:
			err = waitBeforeRetry(ctx, idle)
		}
	}
	for i, p := range gaps {
		if i >= len(t.replies) {
			p.reply = failureReply(err)
			continue
		}
		p.reply = t.replies[i]
		added += int64(len(p.reply))
	}
	return added
}

var errLongPipeline = dberr.New(dberr.ProgramLimitExceeded, "the replies of the pipeline are too long; this command was not executed")

// executeLargeReply executes the next unit of a segment with the AllowLargeReply flag, for a large
// reply that cannot go back to the listener for a slot. It does nothing if the batch's replies
// already exceed the limit.
func (b *batch) executeLargeReply(ctx context.Context, t *segment) {
	b.long.Lock()
	defer b.long.Unlock()
	if flags := t.Flags; b.replied.Load() <= int64(b.maxReply) {
		t.Flags |= keyspace.AllowLargeReply
		b.executeUnbatched(ctx, t)
		t.Flags = flags
	}
}

// collectReplies appends the replies of a round to the segment, up to the first incomplete unit.
func (b *batch) collectReplies(t *segment) {
	for rest := t.pieces; len(rest) > 0; {
		unit := rest[:1]
		if c := rest[0].cut; c != nil {
			unit = rest[:len(c.shards)]
		}
		if i := slices.IndexFunc(unit, func(p piece) bool { return p.reply == nil }); i >= 0 {
			t.recordStop(unit[i].stop)
			return
		}
		reply := unit[0].reply
		if c := unit[0].cut; c != nil {
			replies := make([][]byte, len(unit))
			for i := range unit {
				replies[i] = unit[i].reply
			}
			reply = b.mergeCut(c, replies)
		}
		b.recordReply(t, unit[0].end, reply)
		rest = rest[len(unit):]
	}
}

// recordStop records why the next unit was not executed. If why is nil, the unit is simply sent again.
func (t *segment) recordStop(why *keyspace.Outcome) {
	switch {
	case why == nil || why.Stop == keyspace.Finished:
		t.outcome.Stop = keyspace.Resend
	case why.Stop == keyspace.Locks:
		t.outcome.Stop = keyspace.SendUnbatched
	default:
		t.outcome.Stop, t.outcome.Retry, t.outcome.Timeout = why.Stop, why.Retry, why.Timeout
	}
}
