package resp

import (
	"sync"

	"nodedb.internal/services/schema/catalog"
)

// shares has how much of the memory for long messages each role's clients hold.
type shares struct {
	most int // for one role

	mu   sync.Mutex
	held map[catalog.ID]int // guarded by mu
}

// share returns how much of something one role may have: the rest keeps the others served.
func share(all int) int { return all - all/5 }

// add counts n bytes, or gives -n back. It is false if the role would have too much, unless it has them anyway.
func (s *shares) add(role catalog.ID, n int, anyway bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n > 0 && s.held[role]+n > s.most && !anyway {
		return false
	}
	if s.held[role] += n; s.held[role] == 0 {
		delete(s.held, role)
	}
	return true
}

// reserve is Door.Reserve within the share of the client's last user.
func (c *conn) reserve(n int) bool {
	if n == 0 {
		return true
	}
	if !c.door.shares.add(c.payer, n, false) {
		return false
	}
	if !c.door.Reserve(n) {
		c.door.shares.add(c.payer, -n, true)
		return false
	}
	c.reserved += n
	return true
}

// lengthy has a reply made that takes so many bytes more than a client may have uncounted, or refuses it.
func (c *conn) lengthy(more int, reply func()) {
	if more = max(more, 0); !c.reserve(more) {
		c.w.Error(c.failure(errNoMemory))
		return
	}
	defer c.reserve(-more)
	if reply(); more > 0 {
		c.flush()
	}
}

// charge follows a login: what the client holds is its new user's.
func (c *conn) charge() {
	if c.reserved > 0 {
		c.door.shares.add(c.payer, -c.reserved, true)
		c.door.shares.add(c.user.ID, c.reserved, true)
	}
	c.payer = c.user.ID
}
