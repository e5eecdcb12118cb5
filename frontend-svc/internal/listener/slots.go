package listener

import (
	"net"
	"net/netip"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

// unauthenticatedCount returns the number of unauthenticated connections. The caller holds d.mu.
func (d *Listener) unauthenticatedCount() int { return len(d.conns) - d.active - d.evicted }

// reserveStartupSlot gives a new connection a startup slot, and evicts another connection if all slots are taken.
// It returns false if too many evicted connections have not closed yet.
func (d *Listener) reserveStartupSlot(c *Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.unauthenticatedCount() >= d.Config.MaxConnections {
		d.crowded.Add(1)
		if d.evicted >= d.Config.MaxConnections {
			return false
		}
		out := d.evictionCandidate()
		out.evicted = true
		d.evicted++
		out.stopReading(ErrTooMany)
	}
	d.arrived++
	c.arrival, c.from = d.arrived, hostPrefix(c.raw.RemoteAddr())
	d.conns[c] = struct{}{}
	d.wg.Add(1)
	return true
}

// evictionCandidate returns the unauthenticated connection to evict first. At least one must exist. The
// caller holds d.mu.
func (d *Listener) evictionCandidate() (out *Conn) {
	from := map[netip.Prefix]int{}
	for c := range d.conns {
		if !c.registered && !c.evicted {
			from[c.from]++
		}
	}
	for c := range d.conns {
		switch {
		case c.registered || c.evicted:
		case out == nil, from[c.from] > from[out.from]:
			out = c
		case from[c.from] < from[out.from]:
		case c.sentRequest != out.sentRequest:
			if out.sentRequest {
				out = c
			}
		case c.arrival < out.arrival:
			out = c
		}
	}
	return out
}

// wasEvicted reports whether c was evicted in favor of a newer connection.
func (d *Listener) wasEvicted(c *Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return c.evicted
}

// hostPrefix returns the prefix that identifies a client's host: the whole address for IPv4, and the
// first 64 bits for IPv6, because a host can choose the other 64 (RFC 4291, section 2.5.4).
func hostPrefix(a net.Addr) netip.Prefix {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := t.AddrPort().Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), 64))
	return p
}

// Admit is called when a client has sent its first request. It fails if the server is starting or
// stopping, or has no free session slot.
func (c *Conn) Admit() error {
	d := c.Listener
	switch {
	case d.isDraining():
		return ErrStopping
	case !d.isEnabled():
		return ErrStarting
	case c.registered: // no lock needed: only this goroutine sets it
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	c.sentRequest = true
	if d.active >= d.Config.MaxConnections {
		d.full.Add(1)
		return ErrTooMany
	}
	return nil
}

// Register gives an authenticated client a session slot, unless it already has one. The client
// keeps the slot until its connection ends. The login counts against the role's CONNECTION LIMIT
// until then, or until Logout.
func (c *Conn) Register(login *security.Login) error {
	if had := c.counted.Load(); had == nil || had.ID != login.Role.ID { // logging in again as the same role counts once
		if err := c.Listener.Logins.addConnection(login.Role); err != nil {
			return err
		}
		c.Logout()
		c.counted.Store(login.Role)
	}
	c.login = login
	return c.reserveSessionSlot(login.Role)
}

// Logout stops counting the connection against its role's CONNECTION LIMIT. Protocols that
// authenticate every request call it after each one.
func (c *Conn) Logout() {
	if role := c.counted.Swap(nil); role != nil {
		c.Listener.Logins.removeConnection(role)
	}
}

func (c *Conn) reserveSessionSlot(user *security.Role) error {
	if c.registered {
		return nil
	}
	d := c.Listener
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case c.evicted:
		return ErrTooMany
	case d.isDraining(), c.ctx.Err() != nil: // the drain would not wait for it, or its slot would leak
		return ErrStopping
	case d.active >= d.Config.MaxConnections:
		d.full.Add(1)
		return ErrTooMany
	case d.active >= d.Config.MaxConnections-d.Config.Reserved && !user.Superuser:
		d.full.Add(1)
		return errReserved
	}
	d.active++
	c.registered = true
	return nil
}

// Full returns an error while the listener has no session slot for another non-superuser.
func (d *Listener) Full() error {
	n := d.Sessions()
	if n < d.Config.MaxConnections-d.Config.Reserved {
		return nil
	}
	return dberr.New(dberr.TooManyConnections, "the connection limit for %s is reached: %d are connected", d.Protocol.Clients, n).
		WithHint("Close idle connections, add a frontend, or raise --%s-max-connections.", d.Protocol.Prefix)
}

// Sessions returns the number of registered connections.
func (d *Listener) Sessions() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.active
}

func (d *Listener) removeConn(c *Conn) {
	d.mu.Lock()
	delete(d.conns, c)
	if c.registered {
		d.active--
	}
	if c.evicted {
		d.evicted--
	}
	if d.active == 0 && d.isDraining() {
		d.allLeft()
	}
	d.mu.Unlock()
}
