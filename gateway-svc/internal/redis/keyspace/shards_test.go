package keyspace

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// shards is a fake storage layer. It takes no locks, so concurrent requests must use different
// keys.
type shards struct {
	rpcclient.Directory
	runner   *Runner
	catalog  catalog.Follower
	keyspace *catalog.Collection

	mu  sync.Mutex // guards the fields below
	rng *rand.Rand
	// stops is the percentage of units that stop their segment. losses is the percentage of batches,
	// and of responses, that are lost.
	stops, losses int
	refuse        func(*wire.ExecuteRequest) error // if not nil, may reject a request
	replied       int                              // bytes
	dumps         map[string][]byte
	lent          int // total size of the dumps fetched, in bytes
	stored        map[plan.TxnID]plan.Rows
	outcomes      map[[16]byte]remembered
}

type remembered struct {
	sequence uint64
	done     bool
	answer   []byte
}

const (
	owner = "owner"
	clock = 1_800_000_000_000
)

func newShards(t *testing.T, seed uint64, spread bool) *shards {
	s := &shards{
		keyspace: &catalog.Collection{ID: catalog.FirstID + 1, Version: 1, Name: "k", Owner: owner, Engine: catalog.Keyspace, Spread: spread, Seed: seed},
		rng:      rand.New(rand.NewPCG(seed, 1)),
		dumps:    map[string][]byte{}, stored: map[plan.TxnID]plan.Rows{}, outcomes: map[[16]byte]remembered{},
	}
	s.change(func(b *catalog.Builder) {
		b.SetShards(catalog.EvenShards(4, "n1")).PutUser(&catalog.User{ID: catalog.FirstID, Name: owner}).PutCollection(s.keyspace)
	})
	c := txn.New(txn.Deps{Directory: s, Catalog: &s.catalog})
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	t.Cleanup(running.Wait)
	s.runner = New(c, &s.catalog, security.NewRegistries(), nil)
	running.Go(func() { _ = s.runner.Run(t.Context()) })
	return s
}

func (s *shards) change(f func(*catalog.Builder)) {
	b := catalog.Edit(s.catalog.Current())
	f(b)
	s.catalog.Put(b.Snapshot(s.catalog.Current().Version + 1))
}

// split replaces a shard with two new ones.
func (s *shards) split(id uint32) {
	all := slices.Clone(s.catalog.Current().Shards())
	i := slices.IndexFunc(all, func(d catalog.Shard) bool { return d.ID == id })
	lower, upper := all[i], all[i]
	if lower.First < lower.Last {
		lower.ID, lower.Last = 100*uint32(len(all)), (lower.First+lower.Last)/2
		upper.ID, upper.First = lower.ID+1, lower.Last+1
		s.change(func(b *catalog.Builder) { b.SetShards(slices.Replace(all, i, i+1, lower, upper)) })
	}
}

func (s *shards) Storage(string) rpcclient.Storage { return s }

func (s *shards) chance(percent int) bool { return s.rng.IntN(100) < percent }

var (
	errBroke      = dberr.New(dberr.ConnectionFailure, "the connection broke")
	errLeaderless = dberr.New(dberr.NoLeader, "none")
)

func (s *shards) Execute(_ context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refuse != nil {
		if err := s.refuse(req); err != nil {
			return nil, err
		}
	}
	all := s.catalog.Current().Shards()
	i := slices.IndexFunc(all, func(d catalog.Shard) bool { return d.ID == req.Shard })
	if i < 0 {
		return nil, dberr.New(dberr.ShardMoved, "no such shard")
	}
	if k := req.Idempotency; k.Given() && s.outcomes[k.Session].sequence >= k.Sequence {
		return nil, dberr.New(dberr.TooOld, "settled")
	}
	reply := &wire.ExecuteReply{Outcome: wire.Committed, VShards: []uint16{all[i].First}, PreparedVShards: []uint16{all[i].First}}
	switch op := req.Op.(type) {
	case *plan.KeyspaceRun:
		if s.chance(s.losses) {
			return nil, errBroke
		}
		if reply.Data = s.run(op); req.Idempotency.Given() {
			s.outcomes[req.Idempotency.Session] = remembered{req.Idempotency.Sequence, true, slices.Clone(reply.Data)}
		}
		if s.chance(s.losses) {
			return nil, errBroke
		}
	case *plan.Feed:
		s.outcomes[req.Idempotency.Session] = remembered{sequence: req.Idempotency.Sequence, done: true}
	case *plan.Settle:
		last := s.outcomes[op.Session]
		if !last.done || last.sequence < op.First {
			s.outcomes[op.Session], reply.Outcome = remembered{sequence: op.Last}, wire.Aborted
		} else if last.answer != nil {
			return reply, sink(row(blob(last.answer)))
		}
	case *plan.KeyspaceLend:
		for _, k := range op.Keys {
			if op.Limit > 0 && int64(len(s.dumps[string(k.Key)])) > op.Limit {
				return nil, dberr.New(dberr.ProgramLimitExceeded, "too much")
			}
			s.lent += len(s.dumps[string(k.Key)])
			if err := sink(row(blob(k.Key), blob(s.dumps[string(k.Key)]), int8s(0), int8s(0), int8s(clock))); err != nil {
				return nil, err
			}
		}
	case *plan.KeyspaceStore:
		s.stored[req.Txn.ID] = append(s.stored[req.Txn.ID], op.Rows...)
	case *plan.Commit:
		for _, r := range s.stored[op.Txn] {
			s.dumps[string(r.Key)] = r.Tuple
		}
		if len(s.stored[op.Txn]) > 0 {
			s.outcomes[req.Idempotency.Session] = remembered{sequence: req.Idempotency.Sequence, done: true}
		}
	}
	return reply, nil
}

func blob(b []byte) value.Value { return value.NewString(value.Bytea, string(b)) }
func int8s(n int64) value.Value { return value.NewInt(value.Int8, n) }

func row(values ...value.Value) *value.Batch {
	var types []value.Type
	for _, v := range values {
		types = append(types, v.Type())
	}
	b := value.NewBatch(types, 1)
	b.AppendRow(values)
	return b
}

func (s *shards) run(op *plan.KeyspaceRun) (answer []byte) {
	for rest := op.Batch; len(rest) > 0; {
		var t keyspace.Segment
		var o keyspace.Outcome
		for t, rest, _ = keyspace.NextSegment(rest); o.Stop == keyspace.Finished && o.Done < len(t.Commands); {
			if s.chance(s.stops) && !slices.Equal(op.Batch, askTime) {
				stops := []keyspace.Stop{keyspace.Locks, keyspace.Resend, keyspace.SendUnbatched}
				if o.Stop = stops[s.rng.IntN(len(stops))]; op.Unbatched {
					o.Stop = keyspace.Locks
				}
			} else {
				s.unit(op, keyspace.Segment{Flags: t.Flags, Commands: t.Commands[o.Done:]}, &o)
			}
		}
		answer = o.Append(answer)
	}
	return answer
}

// unit executes the first unit of a segment and adds the result to an outcome.
func (s *shards) unit(op *plan.KeyspaceRun, t keyspace.Segment, o *keyspace.Outcome) {
	db := &stepwise{command.Scratch{Keyspace: s.keyspace, Time: clock, Keys: map[string]*command.Fetched{}}}
	own := func(key []byte) bool {
		v := keyspace.VShard(s.keyspace, key)
		return op.First <= v && v <= op.Last
	}
	for key, dump := range s.dumps {
		if held, _ := object.Decode(slices.Clone(dump)); len(dump) > 0 && own([]byte(key)) {
			db.Keys[key] = &command.Fetched{Object: &held}
		}
	}
	db.Fetch = func(key []byte) (*object.Object, int64, error) {
		if !own(key) {
			return nil, 0, dberr.Spreads
		}
		return nil, 0, nil
	}
	c := command.Call{DB: db, Privileges: op.Privileges, Spread: s.keyspace.Spread}
	if (t.Flags&keyspace.AllowLargeReply == 0 || !op.Unbatched) && !slices.Equal(op.Batch, askTime) {
		c.ReplyLimit = s.runner.brief
	}
	n, err := c.RunGroup(t)
	s.replied += len(c.Buf)
	switch err {
	case nil:
		o.Done, o.Replies = o.Done+n, append(o.Replies, c.Buf...)
	case command.ErrBlocked:
		o.Stop, o.Retry, o.Timeout = keyspace.Blocked, c.Retry, c.Timeout
	case command.ErrReplyTooLarge:
		if o.Stop = keyspace.Long; t.Flags&keyspace.AllowLargeReply != 0 {
			o.Stop = keyspace.SendUnbatched
		}
		return
	default:
		o.Stop = keyspace.Locks
		return
	}
	for key, f := range db.Keys {
		if f.Changed && f.Object == nil {
			delete(s.dumps, key)
		} else if f.Changed {
			s.dumps[key] = f.Object.Append(nil)
		}
	}
}

// stepwise is a Scratch whose Scan respects the count.
type stepwise struct{ command.Scratch }

func (s *stepwise) Scan(cursor uint32, count int, visit func([]byte, object.Kind)) (next uint32) {
	s.Scratch.Scan(cursor, count, func(key []byte, k object.Kind) {
		if count--; count >= 0 {
			visit(key, k)
		} else if count == -1 {
			next = keyspace.Hash(s.Keyspace, key)
		}
	})
	return next
}
