package subscription

import (
	"container/list"
	"context"
	"sync"
)

// memory limits the total size of the batches that are being read or are waiting for their clients.
// One role can use four fifths of it, so that its stalled clients do not stop those of other roles.
type memory struct {
	limit int

	mu    sync.Mutex // guards used and roles
	used  int
	roles map[uint32]*share
}

// share is the memory that the readers of one role hold and wait for.
type share struct {
	used    int
	waiting list.List // of *reservation, oldest first
}

type reservation struct {
	bytes   int
	granted chan struct{}
}

// roleLimit returns the most that one role can reserve.
func (m *memory) roleLimit() int { return m.limit - m.limit/5 }

// reserve waits until n bytes are free, and reserves them. n must not exceed roleLimit.
func (m *memory) reserve(ctx context.Context, role uint32, n int) error {
	r := &reservation{bytes: n, granted: make(chan struct{})}
	m.mu.Lock()
	s := m.roles[role]
	if s == nil {
		s = new(share)
		m.roles[role] = s
	}
	place := s.waiting.PushBack(r)
	m.grant(role, s)
	m.mu.Unlock()
	select {
	case <-r.granted:
		return nil
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-r.granted:
		return nil
	default:
		s.waiting.Remove(place)
		m.grant(role, s)
		return context.Cause(ctx)
	}
}

// tryReserve adds n bytes to those that a role holds, if they are free now.
func (m *memory) tryReserve(role uint32, n int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.take(m.roles[role], n)
}

// take counts n bytes against a share, if they fit. The caller holds m.mu.
func (m *memory) take(s *share, n int) bool {
	if m.used+n > m.limit || s.used+n > m.roleLimit() {
		return false
	}
	m.used, s.used = m.used+n, s.used+n
	return true
}

// release frees n bytes that the role has reserved.
func (m *memory) release(role uint32, n int) {
	if n == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used -= n
	m.roles[role].used -= n
	for role, s := range m.roles {
		m.grant(role, s)
	}
}

// grant serves the waiting readers of a role for as long as they fit. The caller holds m.mu.
func (m *memory) grant(role uint32, s *share) {
	for s.waiting.Len() > 0 {
		r := s.waiting.Front().Value.(*reservation)
		if !m.take(s, r.bytes) {
			return
		}
		s.waiting.Remove(s.waiting.Front())
		close(r.granted)
	}
	if s.used == 0 {
		delete(m.roles, role)
	}
}

func (m *memory) inUse() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return int64(m.used)
}
