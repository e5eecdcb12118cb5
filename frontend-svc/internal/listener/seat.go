package listener

import (
	"net"
	"net/netip"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

// starting counts connections that have not proven who they are. Caller holds d.mu.
func (d *Door) starting() int { return len(d.conns) - d.active - d.turned }

// seat gives a new connection a place to start, another's if all are taken. It is
// false if too many others are still being told of that.
func (d *Door) seat(c *Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.starting() >= d.Config.MaxConnections {
		d.crowded.Add(1)
		if d.turned >= d.Config.MaxConnections {
			return false
		}
		out := d.leastLikely()
		out.turned = true
		d.turned++
		out.stop(ErrTooMany)
	}
	d.arrived++
	c.arrival, c.from = d.arrived, network(c.raw.RemoteAddr())
	d.conns[c] = struct{}{}
	d.wg.Add(1)
	return true
}

// leastLikely returns the connection that starts and gives up its place before all
// others; there is one. Caller holds d.mu.
func (d *Door) leastLikely() (out *Conn) {
	from := map[netip.Prefix]int{}
	for c := range d.conns {
		if !c.registered && !c.turned {
			from[c.from]++
		}
	}
	for c := range d.conns {
		switch {
		case c.registered || c.turned:
		case out == nil, from[c.from] > from[out.from]:
			out = c
		case from[c.from] < from[out.from]:
		case c.spoke != out.spoke:
			if out.spoke {
				out = c
			}
		case c.arrival < out.arrival:
			out = c
		}
	}
	return out
}

// turnedAway reports whether c gave up its place to another.
func (d *Door) turnedAway(c *Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return c.turned
}

// network returns whom an address belongs to: one of IPv4 is a host, and a host has
// 64 bits of IPv6 to itself (RFC 4291, section 2.5.4).
func network(a net.Addr) netip.Prefix {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := t.AddrPort().Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), 64))
	return p
}

// Admit refuses a client that has said what it wants, if it cannot have that now.
func (c *Conn) Admit() error {
	d := c.Door
	switch {
	case d.draining():
		return ErrStopping
	case !d.isEnabled():
		return ErrStarting
	case c.registered: // which only this goroutine changes
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	c.spoke = true
	if d.active >= d.Config.MaxConnections {
		d.full.Add(1)
		return ErrTooMany
	}
	return nil
}

// Register gives a client that has proven who it is a place, unless it has one, until its
// connection ends. The login counts against its role's CONNECTION LIMIT until then, or Logout.
func (c *Conn) Register(login *security.Login) error {
	if had := c.counted.Load(); had == nil || had.ID != login.Role.ID { // who logs in again is still one
		if err := c.Door.Logins.count(login.Role); err != nil {
			return err
		}
		c.Logout()
		c.counted.Store(login.Role)
	}
	c.login = login
	return c.place(login.Role)
}

// Logout is for protocols whose every request is a login.
func (c *Conn) Logout() {
	if role := c.counted.Swap(nil); role != nil {
		c.Door.Logins.uncount(role)
	}
}

func (c *Conn) place(user *security.Role) error {
	if c.registered {
		return nil
	}
	d := c.Door
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case c.turned:
		return ErrTooMany
	case d.draining(), c.ctx.Err() != nil: // nobody would wait for it, or forget it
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

// Full is an error while the door has no place for another ordinary user.
func (d *Door) Full() error {
	n := d.Sessions()
	if n < d.Config.MaxConnections-d.Config.Reserved {
		return nil
	}
	return dberr.New(dberr.TooManyConnections, "the connection limit for %s is reached: %d are connected", d.Protocol.Clients, n).
		WithHint("Close idle connections, add a frontend, or raise --%s-max-connections.", d.Protocol.Prefix)
}

// Sessions counts the connections that are registered.
func (d *Door) Sessions() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.active
}

func (d *Door) forget(c *Conn) {
	d.mu.Lock()
	delete(d.conns, c)
	if c.registered {
		d.active--
	}
	if c.turned {
		d.turned--
	}
	if d.active == 0 && d.draining() {
		d.allLeft()
	}
	d.mu.Unlock()
}
