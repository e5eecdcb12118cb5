package listener

import (
	"math"
	"sync"

	"nodedb.internal/services/schema/catalog"
)

// roleShares records how much of the memory for long messages the clients of each role hold.
// Clients that have not logged in count as role 0.
type roleShares struct {
	mu   sync.Mutex // guards held
	held map[catalog.ID]int
}

// add counts n bytes for a role, or releases -n. It fails if the role would hold more than limit.
func (s *roleShares) add(role catalog.ID, n, limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := s.held[role] + n
	switch {
	case n > 0 && total > limit:
		return false
	case total == 0:
		delete(s.held, role)
	case s.held == nil:
		s.held = map[catalog.ID]int{role: total}
	default:
		s.held[role] = total
	}
	return true
}

// RoleShare returns how much of a limit one role may use. The rest keeps other roles served.
func RoleShare(limit int) int { return limit - limit/5 }

// Reserve accounts for n bytes of the memory for long messages, or releases -n. It returns false
// if not enough is free. Memory that a client holds goes through ReserveFor or Conn.Reserve.
func (d *Listener) Reserve(n int) bool {
	if total := d.large.Add(int64(n)); n > 0 && total > int64(d.Config.LargeMemory) {
		d.large.Add(int64(-n))
		d.tooLarge.Add(1)
		return false
	}
	return true
}

// ReserveFor is Reserve within the share of one role.
func (d *Listener) ReserveFor(role catalog.ID, n int) bool {
	if n == 0 {
		return true
	}
	// A share always has room for one request: the longest message, the buffer that it arrived
	// in, and its response.
	limit := max(RoleShare(int(d.Config.LargeMemory)), 3*int(d.Config.MaxMessage))
	if !d.shares.add(role, n, limit) {
		d.tooLarge.Add(1)
		return false
	}
	if !d.Reserve(n) {
		d.shares.add(role, -n, limit)
		return false
	}
	return true
}

// RolesWithMemory returns the number of roles that hold memory for long messages.
func (d *Listener) RolesWithMemory() int {
	d.shares.mu.Lock()
	defer d.shares.mu.Unlock()
	return len(d.shares.held)
}

// Reserve is ReserveFor the role that was logged in when Started was last called.
func (c *Conn) Reserve(n int) bool {
	if !c.Listener.ReserveFor(c.payer, n) {
		return false
	}
	c.reserved += n
	return true
}

// chargeTo moves the memory that the connection holds to the share of another role, even if that
// share is full.
func (c *Conn) chargeTo(role catalog.ID) {
	if c.reserved > 0 {
		c.Listener.shares.add(c.payer, -c.reserved, math.MaxInt)
		c.Listener.shares.add(role, c.reserved, math.MaxInt)
	}
	c.payer = role
}
