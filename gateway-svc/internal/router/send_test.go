package router

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// replicas is a set of fake storage processes with scripted responses.
type replicas struct {
	rpcclient.Directory
	answers map[string]error // by node; nil means that the node is the leader
	silent  map[string]bool
	asked   []string
}

// Connected reports whether a node is responsive.
func (r *replicas) Connected(node string) bool { return !r.silent[node] }

// Storage returns the process of a node.
func (r *replicas) Storage(node string) rpcclient.Storage { return replica{r, node} }

type replica struct {
	r    *replicas
	node string
}

// Execute returns the scripted response.
func (s replica) Execute(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.r.asked = append(s.r.asked, s.node)
	return &wire.ExecuteReply{}, s.r.answers[s.node]
}

func notLeader(leader string, term uint64) error {
	e := dberr.New(dberr.NotLeader, "another one leads")
	e.Leader, e.LeaderTerm = leader, term
	return e
}

// The router does not wait for an unreachable replica, even if other replicas still name it as the
// leader.
func TestReplicasThatAreSilentAreNotAsked(t *testing.T) {
	down := dberr.New(dberr.CannotConnectNow, "it is down")
	for _, c := range []struct {
		name    string
		answers map[string]error
		silent  []string
		want    []string // the node that each successive Try contacts
	}{
		{"the leader is known", map[string]error{"b": notLeader("a", 1), "c": notLeader("a", 1)}, nil,
			[]string{"a", "a"}},
		{"another one was elected", map[string]error{"a": down, "b": nil}, []string{"a"},
			[]string{"b", "b"}},
		{"the first replica knows only the old leader", map[string]error{"a": down, "b": notLeader("a", 1)}, []string{"a"},
			[]string{"b", "c", "c"}},
		{"the first replica knows no leader", map[string]error{"a": down, "b": dberr.New(dberr.NoLeader, "none")}, []string{"a"},
			[]string{"b", "c", "c"}},
		{"no replica knows the new leader yet", map[string]error{"a": down, "b": notLeader("a", 1), "c": notLeader("a", 1)}, []string{"a"},
			[]string{"b", "c", "b", "c"}},
		{"a follower names the new one", map[string]error{"a": down, "b": notLeader("c", 2)}, []string{"a"},
			[]string{"b", "c", "c"}},
		{"no replica is reachable", map[string]error{"a": down, "b": down, "c": down}, []string{"a", "b", "c"},
			[]string{"a", "b", "c", "a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := &replicas{answers: c.answers, silent: map[string]bool{}}
			for _, n := range c.silent {
				d.silent[n] = true
			}
			r := New(d, new(catalog.Follower))
			shard := &catalog.Shard{ID: 1, Replicas: []string{"a", "b", "c"}}
			for range c.want {
				r.Try(t.Context(), shard, &wire.ExecuteRequest{Op: &plan.KVGet{}}, nil) //nolint: only the contacted node matters
			}
			if !slices.Equal(d.asked, c.want) {
				t.Errorf("asked %v, want %v", d.asked, c.want)
			}
		})
	}
}

// A node that announces its leadership is contacted next, unless a leader of a later term is known.
func TestAnnouncedLeadersAreAskedFirst(t *testing.T) {
	d := &replicas{}
	r := New(d, new(catalog.Follower))
	shard := &catalog.Shard{ID: 1, Replicas: []string{"a", "b", "c"}}
	for _, l := range []struct {
		node string
		term uint64
	}{{"b", 5}, {"c", 7}, {"b", 6}} {
		r.Learn(&wire.Leaderships{Node: l.node, Shards: []wire.Leadership{{Shard: 2, Term: 9}, {Shard: 1, Term: l.term}}})
		r.Try(t.Context(), shard, &wire.ExecuteRequest{Op: &plan.KVGet{}}, nil) //nolint: only the contacted node matters
	}
	if want := []string{"b", "c", "c"}; !slices.Equal(d.asked, want) {
		t.Errorf("asked %v, want %v", d.asked, want)
	}
}

// A wrong hint is replaced when the hinted node names the real leader, even if the hint has a
// higher term.
func TestWrongHintsAreRefuted(t *testing.T) {
	for _, wrong := range []string{"b", "of no replica"} {
		d := &replicas{answers: map[string]error{"a": notLeader("c", 2), "b": notLeader("c", 2)}}
		r := New(d, new(catalog.Follower))
		shard := &catalog.Shard{ID: 1, Replicas: []string{"a", "b", "c"}}
		r.Learn(&wire.Leaderships{Node: wrong, Shards: []wire.Leadership{{Shard: 1, Term: 3}}})
		for range 3 {
			r.Try(t.Context(), shard, &wire.ExecuteRequest{Op: &plan.KVGet{}}, nil) //nolint: only the contacted node matters
		}
		if !slices.Equal(d.asked[1:], []string{"c", "c"}) {
			t.Errorf("with the wrong hint %q: asked %v, want c from the second time on", wrong, d.asked)
		}
	}
}

// The hint for a leader that has died or left is removed. The hint for a suspected leader stays.
func TestRoutesFollowTheFailureDetector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, members := &replicas{}, new(liveness.Tracker)
		r := New(d, new(catalog.Follower))
		ctx, cancel := context.WithCancel(t.Context())
		go r.Follow(ctx, members)
		shard := &catalog.Shard{ID: 1, Replicas: []string{"a", "b", "c"}}
		synctest.Wait()
		r.Learn(&wire.Leaderships{Node: "b", Shards: []wire.Leadership{{Shard: 1, Term: 5}}})
		for _, s := range []liveness.State{liveness.Alive, liveness.Suspect, liveness.Dead} {
			members.Put("b", 1, s, "c")
			synctest.Wait()
			r.Try(t.Context(), shard, &wire.ExecuteRequest{Op: &plan.KVGet{}}, nil) //nolint: only the contacted node matters
		}
		if want := []string{"b", "b", "a"}; !slices.Equal(d.asked, want) {
			t.Errorf("asked %v, want %v", d.asked, want)
		}
		cancel()
		synctest.Wait()
	})
}
