package membership_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
)

// shards simulates the shards' Raft groups as placement sees them. Requests fail at random, before
// or after they take effect.
type shards struct {
	t   *testing.T
	mu  sync.Mutex
	rng *rand.Rand
	at  map[uint32]map[string]bool // votes, by shard and node
	ask int
}

// replica is one node's interface to the simulated shards.
type replica struct {
	*shards
	node string
}

func (r replica) Execute(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
	return &wire.ExecuteReply{}, nil
}

func (r replica) Waits(context.Context, *wire.LockWaits) (wire.LockVictims, error) {
	return wire.LockVictims{}, nil
}

func (r replica) Shard(_ context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ask++
	members := r.at[req.Shard]
	if r.rng.IntN(8) == 0 {
		return nil, dberr.New(dberr.NoLeader, "an election is under way")
	}
	if req.Action != wire.ShardLook && r.node != "s0" {
		e := dberr.New(dberr.NotLeader, "led by s0")
		e.Leader, e.LeaderTerm = "s0", 1
		return nil, e
	}
	switch req.Action {
	case wire.ShardAddLearner:
		if _, ok := members[req.Node]; !ok {
			members[req.Node] = false
		}
	case wire.ShardPromote:
		if _, ok := members[req.Node]; !ok {
			return nil, dberr.New(dberr.UndefinedObject, "%s is no member", req.Node)
		}
		if r.rng.IntN(4) == 0 {
			return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "not caught up")
		}
		members[req.Node] = true
	case wire.ShardRemove:
		delete(members, req.Node)
	}
	if r.rng.IntN(8) == 0 {
		return nil, dberr.New(dberr.StatementCompletionUnknown, "the answer is lost")
	}
	return &wire.ShardStatus{Shard: req.Shard, Node: r.node, Leading: r.node == "s0", Leader: "s0", Term: 3}, nil
}

// directory finds the replicas of all nodes in one process.
type directory struct {
	rpcclient.Directory
	shards *shards
}

func (d directory) Storage(node string) rpcclient.Storage { return replica{d.shards, node} }

// Shards gain their replicas when storage processes join, despite metadata leader changes and
// failed requests. The catalog never lists a replica that has no vote.
func TestShardsGainReplicasOverFailures(t *testing.T) {
	length.Long(t)
	sh := &shards{t: t, rng: rand.New(rand.NewPCG(1, 9)), at: map[uint32]map[string]bool{}}
	for i := range 3 {
		sh.at[uint32(i+1)] = map[string]bool{"s0": true}
	}
	g := newGroup(t, membership.Config{InitialShards: 3, Replication: 3}, "m1", "m2", "m3")
	g.directory = func(env *process.Env) rpcclient.Directory { return directory{env.Directory(), sh} }
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	register := func(node string) {
		t.Helper()
		n := catalog.Node{Name: node, Role: catalog.RoleStorage, Epoch: 1}
		if err := settled(func() error { return g.leader().Register(t.Context(), n) }); err != nil {
			t.Fatal(err)
		}
	}
	register("s0")
	await(t, g.leader(), func(s *catalog.Snapshot) bool { return len(s.Shards()) == 3 })
	check := func(s *catalog.Snapshot) (done bool) {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		done = true
		for _, d := range s.Shards() {
			for _, r := range d.Replicas {
				if !sh.at[d.ID][r] {
					t.Errorf("the catalog gives %s a vote in shard %d, the group has %v", r, d.ID, sh.at[d.ID])
				}
			}
			done = done && len(d.Replicas) == 3 && d.Learner == "" && len(sh.at[d.ID]) == 3
		}
		return done
	}
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		_ = g.follower().Watch(t.Context(), func(s *catalog.Snapshot) error {
			if len(s.Shards()) == 3 && check(s) {
				return errEnough
			}
			return nil
		})
	}()
	for i := range 3 {
		register(fmt.Sprint("s", i))
		lead := g.leader()
		_ = lead.TransferLeader(t.Context(), g.follower().name)
	}
	await(t, g.leader(), check)
	<-watched
	for st := g.leader().Shards(t.Context()); st[0].Leader != "s0" || st[0].Term != 3; st = g.leader().Shards(t.Context()) {
		if st[0].Leader != "" { // replicas refuse at random
			t.Fatalf("got %+v", st[0])
		}
	}
}
