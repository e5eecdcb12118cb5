package resp

import (
	"context"
	"time"

	"nodedb.internal/frontend-svc/internal/issuer"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
)

// redisVersion is the Redis version whose replies NodeDB matches. Clients use it to decide which
// commands to send.
const redisVersion = "7.0.15"

// logIn replaces the client's session with a new one. If the login fails, the old session is kept.
func (c *conn) logIn(user, secret string) error {
	if user == "default" {
		// API keys and tokens identify their own user, and clients send "default" when no user name
		// is configured.
		if _, key := security.KeyName(secret); key || issuer.IsToken(secret) {
			user = ""
		} else {
			user = c.listener.defaultUser
		}
	}
	ctx, cancel := context.WithTimeout(c.Context(), c.listener.Config.StartTimeout)
	defer cancel()
	login, err := c.Login(ctx, user, secret)
	if err == nil {
		err = c.Register(login)
	}
	if err != nil {
		return err
	}
	if c.s != nil {
		c.CloseSession(c.s)
	}
	c.s, c.user, c.in.loggedIn, c.db.snap = c.NewSession(), login.Role, true, nil
	if c.sub.total > 0 {
		c.listener.hub.moveToNewRole(c)
	}
	if c.Started(); c.about.name != "" {
		c.s.Name(c.about.name)
	}
	c.publishClientInfo()
	return nil
}

// logOut releases the client's session, transaction and subscriptions, but keeps the connection
// open.
func (c *conn) logOut() {
	c.discardAll()
	if c.s == nil {
		return
	}
	c.listener.mu.Lock()
	delete(c.listener.clients, c)
	c.listener.mu.Unlock()
	c.CloseSession(c.s)
	c.Logout()
	c.leaveTopics()
	c.s, c.user, c.in.loggedIn = nil, nil, false
}

func (c *conn) auth(args [][]byte) {
	user := "default"
	switch {
	case len(args) > 3:
		c.w.Error(errSyntax)
		return
	case len(args) == 3 && len(args[1]) > 0:
		user = string(args[1])
	}
	if err := c.logIn(user, string(args[len(args)-1])); err != nil {
		c.w.Error(c.rejectLogin(err))
		return
	}
	c.w.OK()
}

func (c *conn) hello(args [][]byte) {
	version, refusal := c.applyHelloArgs(args[1:])
	if refusal != "" {
		c.w.Error(refusal)
		return
	}
	c.w.V3 = version == 3
	c.publishClientInfo()
	c.w.Map(7)
	c.writeStrings("server", "redis", "version", redisVersion, "proto")
	c.w.Int(version)
	c.w.String("id")
	c.w.Int(int64(c.PID))
	c.writeStrings("mode", "standalone", "role", "master", "modules")
	c.w.Array(0)
}

// applyHelloArgs applies the arguments of HELLO, and returns the protocol version or an error reply.
func (c *conn) applyHelloArgs(args [][]byte) (version int64, refusal string) {
	if version = c.protocolVersion(); len(args) > 0 {
		var ok bool
		if version, ok = resp.ParseInt(args[0]); !ok {
			return 0, "ERR Protocol version is not an integer or out of range"
		} else if version != 2 && version != 3 {
			return 0, "NOPROTO unsupported protocol version"
		}
		args = args[1:]
	}
	var auth, name [][]byte
	for len(args) > 0 {
		switch {
		case command.Is(args[0], "auth") && len(args) >= 3:
			auth, args = args[1:3], args[3:]
		case command.Is(args[0], "setname") && len(args) >= 2:
			name, args = args[1:2], args[2:]
		default:
			return 0, "ERR Syntax error in HELLO option '" + truncateArg(args[0]) + "'"
		}
	}
	if auth != nil {
		if err := c.logIn(string(auth[0]), string(auth[1])); err != nil {
			return 0, c.rejectLogin(err)
		}
	}
	switch {
	case c.s == nil:
		return 0, "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> " +
			"option can be used to authenticate the client and select the RESP protocol version at the same time"
	case name != nil:
		refusal = c.setClientName(name[0])
	}
	return version, refusal
}

func (c *conn) protocolVersion() int64 {
	if c.w.V3 {
		return 3
	}
	return 2
}

// reset returns the connection to its initial state, so the client has to log in again.
func (c *conn) reset([][]byte) {
	if c.s != nil {
		c.loginBy = time.Now().Add(c.listener.Config.StartTimeout)
	}
	c.logOut()
	c.unmute()
	c.db, c.w.V3, c.about.name = numberedTarget(0), false, ""
	if c.CommonName() != "" {
		_ = c.logIn("", "") // log in by certificate, as for a new connection
	}
	c.w.Status("RESET")
}

func (c *conn) quit([][]byte) {
	c.w.OK()
	c.setEndReason(listener.ErrCloseSilently)
}

func (c *conn) ping(args [][]byte) {
	switch {
	case len(args) > 2:
		c.w.Error(command.WrongArity("ping"))
	case c.isSubscribedInRESP2():
		c.w.Array(2)
		c.w.String("pong")
		c.w.Bulk(append(args, nil)[1])
	case len(args) == 2:
		c.w.Bulk(args[1])
	default:
		c.w.Status("PONG")
	}
}

// writeStrings writes each string as a separate reply.
func (c *conn) writeStrings(all ...string) {
	for _, s := range all {
		c.w.String(s)
	}
}

// writeStringArray writes the strings as an array.
func (c *conn) writeStringArray(all ...string) {
	c.w.Array(len(all))
	c.writeStrings(all...)
}
