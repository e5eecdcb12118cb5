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

// A batch of a spread keyspace goes in rounds. In each, every turn contributes the units that may be under
// way together, and every shard gets one batch of them. A shard may stop early, so that a turn has gaps;
// but an outcome can only say that a prefix was done. So what was read behind a gap is dropped, and a gap
// before something that was written is filled here.

// batch is a request of a spread keyspace on its way. Each goroutine needs its own copy.
type batch struct {
	access
	writes  bool          // see plan.KeyspaceRun
	replied *atomic.Int64 // bytes, in all turns
	long    *sync.Mutex   // held while a gap gets a long reply
	attempt int           // rounds that have met another catalog
}

// turn is a client's part of a batch.
type turn struct {
	keyspace.Turn
	outcome keyspace.Outcome // so far, without its replies; Again until it is known
	replies [][]byte         // one for each unit
	pieces  []piece          // of the round
}

// piece is what one shard gets of a unit.
type piece struct {
	shard   *catalog.Shard // nil: it had its reply from the start
	command []byte
	cut     *cut // nil: it is all of its unit
	end     int  // of its unit, in the turn's commands
	writes  bool

	reply []byte // nil: it was not carried out
	// stop is why not, if it was the next one of its shard.
	stop *keyspace.Outcome
}

const (
	// rounds is how many a request has at most, and enough is the size of replies behind which it has no more.
	rounds = 64
	enough = 4 << 20
)

// spread carries out a batch. What fails once anything may have been done is an error reply.
func (a *access) spread(ctx context.Context, op *plan.KeyspaceRun) ([]byte, error) {
	var turns []*turn
	for rest := op.Batch; len(rest) > 0; {
		t, more, err := keyspace.NextTurn(rest)
		if err != nil {
			return nil, err
		}
		turns, rest = append(turns, newTurn(t)), more
	}
	b := &batch{access: *a, writes: op.Writes, replied: new(atomic.Int64), long: new(sync.Mutex)}
	switch {
	case op.Alone && len(turns) != 1:
		return nil, keyspace.ErrMalformed
	case op.Alone:
		b.alone(ctx, turns[0])
	default:
		b.together(ctx, turns)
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

func newTurn(t keyspace.Turn) *turn {
	if len(t.Commands) == 0 && t.Flags&keyspace.Atomic == 0 {
		return &turn{Turn: t}
	}
	return &turn{Turn: t, outcome: keyspace.Outcome{Stop: keyspace.Again}}
}

// rest returns what is yet to be carried out.
func (t *turn) rest() keyspace.Turn {
	return keyspace.Turn{Flags: t.Flags, Commands: t.Commands[t.outcome.Done:]}
}

func (t *turn) goesOn() bool { return t.outcome.Stop == keyspace.Again }

// answer gives the next unit of a turn, which ends at a place, its reply.
func (b *batch) answer(t *turn, end int, reply []byte) {
	b.replied.Add(int64(len(reply)))
	t.replies, t.outcome = append(t.replies, reply), keyspace.Outcome{Stop: keyspace.Again, Done: end}
	if end == len(t.Commands) {
		t.outcome.Stop = keyspace.Finished
	}
}

// together carries out the turns of a shared batch, for as long as no client is kept waiting by that.
func (b *batch) together(ctx context.Context, turns []*turn) {
	until := regather()
	for range rounds {
		before := b.attempt
		b.round(ctx, turns)
		waits := slices.ContainsFunc(turns, func(t *turn) bool { return !t.goesOn() })
		if waits && b.attempt == before || b.replied.Load() >= enough || ctx.Err() != nil || passed(until) {
			return
		}
	}
}

// share is a shard's part of a round.
type share struct {
	shard  *catalog.Shard
	turns  [][]*piece
	last   *turn // that has pieces here
	flags  []keyspace.Flags
	writes bool
	err    error
}

func (b *batch) round(ctx context.Context, turns []*turn) {
	var r route
	var shares []*share
	for _, t := range turns {
		if t.pieces = t.pieces[:0]; t.goesOn() {
			b.plan(t, &r)
			shares = deal(shares, t)
		}
	}
	each(len(shares), func(i int) { shares[i].err = b.send(ctx, shares[i]) })
	b.explain(ctx, shares)
	var filling panics.WaitGroup
	var filled atomic.Int64
	for _, t := range turns {
		if gaps := t.gaps(); len(gaps) > 0 {
			filling.Go(func() { filled.Add(b.fork().fill(ctx, t.Flags, gaps, true)) })
		}
	}
	filling.Wait()
	b.replied.Add(-filled.Load()) // they are counted with their units
	for _, t := range turns {
		b.conclude(t)
	}
}

func (b *batch) fork() *batch { return new(*b) }

// each calls f for 0 to n-1 at the same time.
func each(n int, f func(i int)) {
	var wg panics.WaitGroup
	for i := 1; i < n; i++ {
		wg.Go(func() { f(i) })
	}
	if n > 0 {
		f(0)
	}
	wg.Wait()
}

// plan cuts those next units of a turn into pieces that may be under way together.
func (b *batch) plan(t *turn, r *route) {
	var only *catalog.Shard // that all pieces so far go to, unless they are scattered
	scattered, roaming := false, false
	for rest, end := t.rest(), t.outcome.Done; len(rest.Commands) > 0 || len(t.pieces) == 0; rest.Commands = t.Commands[end:] {
		if err := r.find(&b.access, rest); err != nil {
			t.pieces = append(t.pieces, piece{end: len(t.Commands), reply: failure(err)})
			return
		}
		// Others must find what was written before they are woken; and a key that nobody has named may be any.
		inLine := !scattered && r.way == oneShard && (only == nil || only == r.shard)
		if r.way != echoed && !inLine && (roaming || r.roams || r.does&command.Signals != 0) && len(t.pieces) > 0 {
			return
		}
		p := piece{shard: r.shard, command: rest.Commands[:r.size], end: end + r.size, writes: r.does&command.Writes != 0}
		if r.way == byShard {
			p.cut = r.cut(&b.access)
		}
		switch {
		case r.way == echoed:
			p.reply = append([]byte{}, r.args[1]...)
			t.pieces = append(t.pieces, p)
		case r.way == oneShard && !b.leaderless.has(r.shard):
			t.pieces, only, scattered, roaming = append(t.pieces, p), r.shard, !inLine, roaming || r.roams
		case r.way == byShard && !slices.ContainsFunc(p.cut.shards, b.leaderless.has):
			scattered = true
			for i, d := range p.cut.shards {
				p.shard, p.command = d, p.cut.commands[i]
				t.pieces = append(t.pieces, p)
			}
		default:
			if len(t.pieces) == 0 {
				t.outcome.Stop = keyspace.Alone
			}
			return
		}
		if end = p.end; r.does&command.Blocks != 0 {
			return
		}
	}
}

// deal adds the pieces of a turn to the shares of their shards.
func deal(shares []*share, t *turn) []*share {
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

// send has a shard carry out its share, and gives the pieces their replies.
func (b *batch) send(ctx context.Context, s *share) error {
	op := plan.KeyspaceRun{Writes: b.writes && s.writes}
	var commands []byte
	for i, pieces := range s.turns {
		commands = commands[:0]
		for _, p := range pieces {
			commands = append(commands, p.command...)
		}
		op.Batch = keyspace.Turn{Flags: s.flags[i], Commands: commands}.Append(op.Batch)
	}
	answer, err := b.run(ctx, regather(), s.shard, op, new(wire.Idempotency))
	if err == errPutOff {
		for _, pieces := range s.turns {
			pieces[0].stop = &keyspace.Outcome{Stop: keyspace.Alone}
		}
		return nil
	}
	if err != nil {
		return err
	}
	for _, pieces := range s.turns {
		var o keyspace.Outcome
		if o, answer, err = keyspace.NextOutcome(answer); err == nil {
			err = hand(o, pieces)
		}
		if err != nil {
			return unknown(err)
		}
	}
	return nil
}

// hand gives the pieces of one turn what a shard has answered.
func hand(o keyspace.Outcome, pieces []*piece) (err error) {
	for _, p := range pieces {
		if o.Done -= len(p.command); o.Done < 0 || len(o.Replies) == 0 && o.Stop != keyspace.Finished {
			p.stop = new(o)
			return nil
		}
		if p == pieces[len(pieces)-1] { // no need to read it
			p.reply = o.Replies
		} else if p.reply, o.Replies, err = resp.Cut(o.Replies); err != nil {
			return err
		}
	}
	return nil
}

// explain gives the pieces of shards that have failed an error reply, unless another round may help.
func (b *batch) explain(ctx context.Context, shares []*share) {
	var renewed error
	if i := slices.IndexFunc(shares, func(s *share) bool { return outdated(s.err) }); i >= 0 {
		renewed = b.renew(ctx, shares[i].err, b.attempt)
		b.attempt++
	}
	for _, s := range shares {
		if outdated(s.err) {
			s.err = renewed
		}
		if s.err == nil {
			continue
		}
		for _, p := range slices.Concat(s.turns...) {
			switch {
			case p.reply != nil:
			case lost(s.err) && !p.writes:
				p.reply = failure(errUnanswered)
			default:
				p.reply = failure(s.err)
			}
		}
	}
}

var errUnanswered = dberr.New(dberr.SerializationFailure, "the answer of a shard is lost")

// gaps returns the pieces that were not carried out, although one was that writes and is of the same
// unit or a later one.
func (t *turn) gaps() (gaps []*piece) {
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

// fill carries out pieces, whatever they have to wait for. Each is a command, and none Blocks. Unless they
// are owed a reply, because something was written, one that is put off or long gets its stop and is the
// last. It returns what it has added to b.replied.
func (b *batch) fill(ctx context.Context, flags keyspace.Flags, gaps []*piece, owed bool) (added int64) {
	all := keyspace.Turn{Flags: flags}
	for _, p := range gaps {
		all.Commands = append(all.Commands, p.command...)
	}
	t := newTurn(all)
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
			b.permit(ctx, t)
		case t.goesOn():
			b.round(ctx, []*turn{t})
		default:
			b.alone(ctx, t)
			putOff = t.outcome.Stop == keyspace.Alone
		}
		switch idle++; {
		case len(t.replies) > before:
			idle, since = 0, time.Now()
		case putOff && !owed:
			gaps[before].stop, gaps = &keyspace.Outcome{Stop: keyspace.Alone}, gaps[:before]
		case putOff && (b.shared && time.Since(since) > election || ctx.Err() != nil):
			err = errPutOff
		case idle > contests:
			err = dberr.New(dberr.Busy, "a shard keeps putting the command off")
		case idle > 1 && err == nil && !putOff:
			err = pause(ctx, idle)
		}
	}
	for i, p := range gaps {
		if i >= len(t.replies) {
			p.reply = failure(err)
			continue
		}
		p.reply = t.replies[i]
		added += int64(len(p.reply))
	}
	return added
}

var errLongPipeline = dberr.New(dberr.ProgramLimitExceeded, "the replies of the pipeline are too long; this command was not carried out")

// permit carries out the next unit of a turn, which has a long reply and cannot go back to its door for
// a Permit, unless the batch has too much by then.
func (b *batch) permit(ctx context.Context, t *turn) {
	b.long.Lock()
	defer b.long.Unlock()
	if flags := t.Flags; b.replied.Load() <= int64(b.maxReply) {
		t.Flags |= keyspace.Permit
		b.alone(ctx, t)
		t.Flags = flags
	}
}

// conclude takes the replies of a round, as far as there are all.
func (b *batch) conclude(t *turn) {
	for rest := t.pieces; len(rest) > 0; {
		unit := rest[:1]
		if c := rest[0].cut; c != nil {
			unit = rest[:len(c.shards)]
		}
		if i := slices.IndexFunc(unit, func(p piece) bool { return p.reply == nil }); i >= 0 {
			t.halt(unit[i].stop)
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
		b.answer(t, unit[0].end, reply)
		rest = rest[len(unit):]
	}
}

// halt notes why the next unit was not carried out; nil: for no reason of its own.
func (t *turn) halt(why *keyspace.Outcome) {
	switch {
	case why == nil || why.Stop == keyspace.Finished:
		t.outcome.Stop = keyspace.Again
	case why.Stop == keyspace.Locks:
		t.outcome.Stop = keyspace.Alone
	default:
		t.outcome.Stop, t.outcome.Retry, t.outcome.Timeout = why.Stop, why.Retry, why.Timeout
	}
}
