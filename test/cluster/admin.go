package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

// retryControl calls f with the control interface of each membership process in turn, and retries until f
// succeeds.
func (c *Cluster) retryControl(f func(ctx context.Context, m *rpcclient.Control) error) {
	c.t.Helper()
	c.retryControlAt(c.Of(Membership), f)
}

// retryControlAt is like retryControl, but uses only the given processes.
func (c *Cluster) retryControlAt(of []*Process, f func(ctx context.Context, m *rpcclient.Control) error) {
	c.t.Helper()
	admin, err := pki.LoadAdmin(c.certs)
	if err != nil {
		c.t.Fatal(err)
	}
	keys := pki.NewKeyring(nil)
	if err := keys.Install(admin); err != nil {
		c.t.Fatal(err)
	}
	for deadline := time.Now().Add(waitTimeout); ; {
		for _, p := range of {
			conn, dialErr := rpcclient.DialControl(p.Control(), credentials.NewTLS(keys.Client(pki.Expect{})))
			if dialErr != nil {
				c.t.Fatal(dialErr)
			}
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			err = f(ctx, rpcclient.NewControl(conn))
			cancel()
			conn.Close()
			if err == nil {
				return
			}
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("the request did not succeed on any membership process: %v", err)
		}
		time.Sleep(20 * time.Millisecond) // there is no event to wait for, and each attempt costs a handshake
	}
}

// AwaitShards waits until f returns true for every shard.
func (c *Cluster) AwaitShards(f func(rpcclient.ShardStatus) bool) {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		for _, s := range shards {
			if err == nil && !f(s) {
				err = fmt.Errorf("shard %d: %+v", s.ID, s)
			}
		}
		return err
	})
}

// AwaitEven waits until the cluster is balanced. Only the named storage processes hold replicas,
// their replica counts and leader counts differ by at most one, and every shard is led by its
// preferred leader.
func (c *Cluster) AwaitEven(names ...string) {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		if err != nil {
			return err
		}
		replicas, leads := map[string]int{}, map[string]int{}
		for _, s := range shards {
			if len(s.Replicas) != 3 || s.Learner != "" || s.Leaving != "" || s.Leader != s.Replicas[0] {
				return fmt.Errorf("shard %+v is still being moved or lacks its preferred leader", s)
			}
			for _, r := range s.Replicas {
				replicas[r]++
				if !slices.Contains(names, r) {
					return fmt.Errorf("%s has a replica of shard %d", r, s.ID)
				}
			}
			leads[s.Leader]++
		}
		for _, count := range []map[string]int{replicas, leads} {
			low, high := len(shards), 0
			for _, n := range names {
				low, high = min(low, count[n]), max(high, count[n])
			}
			if high-low > 1 {
				return fmt.Errorf("unbalanced: replica counts %v, leader counts %v", replicas, leads)
			}
		}
		return nil
	})
}

// Split starts splitting the shard with the most vshards, unless an earlier split is still in
// progress.
func (c *Cluster) Split() {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		if err != nil || len(shards) == 0 {
			return err
		}
		widest := slices.MaxFunc(shards, func(a, b rpcclient.ShardStatus) int { return int(a.Last-a.First) - int(b.Last-b.First) })
		if _, _, err = m.SplitShard(ctx, widest.ID, 0); dberr.CodeOf(err) == dberr.ObjectInUse {
			return nil
		}
		return err
	})
}

// Home returns the shard that holds vshard 0, where keyspaces are stored. It waits until that shard
// has a leader and is not being split or moved.
func (c *Cluster) Home() (home rpcclient.ShardStatus) {
	c.t.Helper()
	c.AwaitShards(func(s rpcclient.ShardStatus) bool {
		if s.First != 0 {
			return true
		}
		home = s
		return s.Leader != "" && s.Learner == "" && s.Leaving == "" && len(s.SplitInto) == 0
	})
	return home
}

// SplitShard starts splitting a shard in the middle, retrying until that is possible.
func (c *Cluster) SplitShard(shard uint32) {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		if slices.ContainsFunc(shards, func(s rpcclient.ShardStatus) bool { return s.ID == shard && len(s.SplitInto) == 0 }) {
			_, _, err = m.SplitShard(ctx, shard, 0)
		}
		return err
	})
}

// MoveReplica starts moving a replica of a shard, retrying until that is possible.
func (c *Cluster) MoveReplica(shard uint32, from, to string) {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		if slices.ContainsFunc(shards, func(s rpcclient.ShardStatus) bool {
			return s.ID == shard && s.Learner != to && !slices.Contains(s.Replicas, to)
		}) {
			err = m.MoveReplica(ctx, shard, from, to)
		}
		return err
	})
}

// ShardLeader returns the storage process that leads the most shards.
func (c *Cluster) ShardLeader() *Process {
	c.t.Helper()
	var most string
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		led := map[string]int{}
		most = ""
		for _, s := range shards {
			if led[s.Leader]++; s.Leader != "" && led[s.Leader] > led[most] {
				most = s.Leader
			}
		}
		if err == nil && most == "" {
			err = context.DeadlineExceeded // no shard has a leader yet
		}
		return err
	})
	return c.Named(most)
}

// ShardFollower returns a storage process that is not ShardLeader.
func (c *Cluster) ShardFollower() *Process {
	c.t.Helper()
	leader := c.ShardLeader()
	for _, p := range c.Of(Storage) {
		if p != leader {
			return p
		}
	}
	c.t.Fatal("there is one storage process only")
	return nil
}

// MemberLeader returns the leader of the metadata group.
func (c *Cluster) MemberLeader() *Process {
	c.t.Helper()
	var leader string
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		s, err := m.Status(ctx)
		if err != nil {
			return err
		}
		if leader = s.Leader; leader == "" {
			return context.DeadlineExceeded
		}
		return nil
	})
	return c.Named(leader)
}
