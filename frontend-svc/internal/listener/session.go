package listener

import (
	"cmp"
	"context"
	"time"

	"nodedb.internal/frontend-svc/internal/session"
)

// NewSession returns a session for the registered client, and sets c.PID to its process ID.
// Terminating the session from outside also terminates the connection.
func (c *Conn) NewSession() *session.Session {
	return c.NewSessionWith(session.Client{})
}

// NewSessionWith is NewSession for a protocol that provides its own Wake, Interrupt or End
// callbacks.
func (c *Conn) NewSessionWith(client session.Client) *session.Session {
	d, user := c.Listener, c.login.Role
	client.User, client.Superuser, client.Database = user.Name, user.Superuser, d.Config.Database
	client.UserID, client.Settings = uint32(user.ID), user.Settings
	client.RemoteAddr, client.Protocol = c.Remote, cmp.Or(client.Protocol, d.Protocol.Name)
	client.CheckAccess = d.Logins.accessCheck(c.login, d.Logger)
	if client.End == nil {
		client.End = c.terminate
	}
	s := session.New(d.Gateway, client, d.Config.Session)
	c.PID = s.PID()
	return s
}

// terminate ends the connection. It closes the socket after a delay, in case a write is blocked on
// a client that does not read.
func (c *Conn) terminate(why error) {
	c.stopReading(why)
	c.cancel()
	time.AfterFunc(3*time.Second, func() { c.raw.Close() })
}

// CloseSession closes a session. It works even if the client has disconnected.
func (c *Conn) CloseSession(s *session.Session) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := c.Guard(func() error { return s.Close(ctx) }); err != nil {
		c.Listener.Logger.Debug("closing a session failed", "remote", c.Remote, "err", err)
	}
}
