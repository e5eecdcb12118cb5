package listener

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/catalog"
)

// lastPID counts the sessions of all doors.
var lastPID atomic.Uint32

// NewSession returns a session for the client, and sets c.PID to its process ID.
func (c *Conn) NewSession(user *catalog.User) *session.Session {
	d := c.Door
	c.PID = 1000 + int32(lastPID.Add(1)%(math.MaxInt32-1000))
	return session.New(d.Gateway, session.Client{
		User: user.Name, Database: d.Config.Database, PID: c.PID, RemoteAddr: c.Remote, Superuser: user.Superuser,
	}, d.Config.Session)
}

// CloseSession ends a session, also of a client that is gone.
func (c *Conn) CloseSession(s *session.Session) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := c.Guard(func() error { return s.Close(ctx) }); err != nil {
		c.Door.Logger.Debug("closing a session failed", "remote", c.Remote, "err", err)
	}
}
