package rpcclient

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// members presents the metadata group as a single service. It sends calls to the leader, and
// searches for the leader until the context ends or the leader timeout expires.
type members struct {
	c *Cluster

	mu     sync.Mutex
	leader string // the last known leader, or empty
	// lostSince is when the first search failed a round since a leader last answered. It is
	// zero while the leader answers.
	lostSince time.Time
}

var (
	_ Membership = (*members)(nil)
	_ Horizon    = (*members)(nil)
)

// These timeouts control the search for the leader. An unanswered call is retried at another
// member, because a process may be paused while its connections stay open. Each round waits longer
// than the previous one, in case the leader is slow.
const (
	memberFirstTimeout = 250 * time.Millisecond
	memberTimeout      = time.Second
	memberWait         = 5 * time.Millisecond
	memberMaxWait      = 200 * time.Millisecond
)

// Watch follows the local member's catalog if there is one, and otherwise that of another member. A
// removed or partitioned member rejects the watch, and its process then follows another member.
func (m *members) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	if m.c.hosts[catalog.RoleMembership] {
		err := m.c.own.Membership().Watch(ctx, f)
		if dberr.CodeOf(err) != dberr.CannotConnectNow {
			return err
		}
	}
	return m.c.watch(ctx, f)
}

// Change applies one catalog change. It is retried only if it certainly did not start. It therefore
// first locates the leader with an idempotent call, because sending the change to a member that has
// just died would leave its outcome unknown.
func (m *members) Change(ctx context.Context, ch *catalog.Change) (version uint64, err error) {
	switch _, err := m.Horizon(ctx); {
	case dberr.CodeOf(err).Safety() == dberr.Unknown:
		return 0, dberr.Wrap(err, dberr.CannotConnectNow, "no membership process answers; nothing was changed")
	case err != nil:
		return 0, err
	}
	err = m.callLeader(ctx, 0, func(ctx context.Context, s Membership) error {
		version, err = s.Change(ctx, ch)
		return err
	})
	return version, err
}

// Timestamps fetches timestamps. The timestamps in a lost response are never used.
func (m *members) Timestamps(ctx context.Context, n int, oldest uint64) (first uint64, err error) {
	err = m.callLeader(ctx, memberTimeout, func(ctx context.Context, s Membership) error {
		first, err = s.Timestamps(ctx, n, oldest)
		return err
	})
	return first, err
}

// Horizon requests the garbage collection horizon from the metadata leader.
func (m *members) Horizon(ctx context.Context) (ts uint64, err error) {
	err = m.callLeader(ctx, memberTimeout, func(ctx context.Context, s Membership) error {
		h, ok := s.(Horizon)
		if !ok {
			return nil
		}
		ts, err = h.Horizon(ctx)
		return err
	})
	return ts, err
}

func (m *members) clientFor(node string) Membership {
	if node == m.c.node && m.c.hosts[catalog.RoleMembership] {
		return m.c.own.Membership()
	}
	return NewMembership(m.c.dialer.Conn(node))
}

// candidates returns the membership nodes, with the likely leader first and the rest in any order.
func (m *members) candidates() []string {
	nodes := m.c.nodesWithRole(catalog.RoleMembership)
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.Index(nodes, m.leader); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	return nodes
}

func (m *members) setLeader(node string) {
	m.mu.Lock()
	m.leader = node
	m.mu.Unlock()
}

// recordAnswer notes that node has answered as the leader.
func (m *members) recordAnswer(node string) {
	m.mu.Lock()
	m.leader, m.lostSince = node, time.Time{}
	m.mu.Unlock()
}

// recordFailure notes that no member has answered as the leader in a whole round.
func (m *members) recordFailure() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lostSince.IsZero() {
		m.lostSince = time.Now()
	}
}

// explainInterruption returns the error of a search whose context has ended. Shared
// timestamp fetches have a deadline below the leader timeout and are retried, so the time
// without a leader is counted across searches. Otherwise their callers would wait forever.
func (m *members) explainInterruption(ctx context.Context, last error) error {
	m.mu.Lock()
	since := m.lostSince
	m.mu.Unlock()
	if ctx.Err() == context.DeadlineExceeded && !since.IsZero() && time.Since(since) >= m.c.LeaderTimeout {
		return m.errTimeout(last)
	}
	return last
}

func (m *members) errTimeout(last error) error {
	return dberr.New(dberr.LeaderTimeout, "the metadata group has had no reachable leader for %v", m.c.LeaderTimeout).
		WithDetail("The last attempt failed: %v.", last)
}

// callLeader calls f on one member after another until one responds as the leader. A nonzero timeout
// limits each attempt and allows f to be retried regardless of its outcome. With a zero timeout, f
// is retried only if it certainly did not start.
func (m *members) callLeader(ctx context.Context, timeout time.Duration, f func(context.Context, Membership) error) error {
	begin := time.Now()
	var last error = dberr.New(dberr.CannotConnectNow, "no membership process is known")
	for round := 0; ; round++ {
		patience := backoff.Delay(round, memberFirstTimeout, timeout)
		hinted := false
		nodes := m.candidates()
		for i := 0; i < len(nodes); i++ {
			node := nodes[i]
			err := m.tryMember(ctx, patience, node, f)
			if err == nil {
				m.recordAnswer(node)
				return nil
			}
			if ctx.Err() != nil && timeout > 0 {
				return m.explainInterruption(ctx, err)
			} else if ctx.Err() != nil {
				return err
			}
			e, _ := dberr.As(err)
			switch code := dberr.CodeOf(err); {
			case code == dberr.NotLeader && e != nil && e.Leader != "" && e.Leader != node && !hinted:
				// Follow the leader hint only once per round, because two members may point at each
				// other.
				hinted = true
				m.setLeader(e.Leader)
				nodes = append(nodes[:i+1:i+1], append([]string{e.Leader}, nodes[i+1:]...)...)
			case code == dberr.NotLeader, code == dberr.NoLeader, wasNotStarted(err):
			case timeout > 0 && code.Safety() != dberr.Final:
			default:
				return err
			}
			last = err
		}
		m.recordFailure()
		if time.Since(begin) >= m.c.LeaderTimeout {
			return m.errTimeout(last)
		}
		if !backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(round, memberWait, memberMaxWait))) {
			return m.explainInterruption(ctx, last)
		}
	}
}

func (m *members) tryMember(ctx context.Context, timeout time.Duration, node string, f func(context.Context, Membership) error) error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return f(ctx, m.clientFor(node))
}
