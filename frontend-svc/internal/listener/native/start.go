package native

import (
	"context"
	"strings"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

// startSession performs the handshake, authenticates the client and creates its session.
func (c *conn) startSession() error {
	if err := c.Sniff(); err != nil {
		return err
	}
	if err := c.expectRequest(protocol.Hello); err != nil {
		return err
	}
	hello := c.req
	switch {
	case hello.Version != protocol.Version:
		return dberr.New(dberr.FeatureNotSupported, "unsupported version %d of the native protocol: the server supports version %d",
			hello.Version, protocol.Version)
	case hello.User == "" && (hello.SCRAM != "" || hello.Password == "" && c.CommonName() == ""):
		return dberr.New(dberr.InvalidAuthorization, "no user name was specified")
	}
	if err := c.Admit(); err != nil {
		return err
	}
	login, err := c.authenticate()
	if err != nil {
		return err
	}
	if hello.Database != "" && hello.Database != c.Listener.Config.Database {
		return dberr.New(dberr.InvalidCatalogName, "database %q does not exist", hello.Database)
	}
	if err := c.Register(login); err != nil {
		return err
	}
	c.s = c.NewSessionWith(session.Client{Wake: c.Interrupt})
	if err := c.applySettings(hello.Settings); err != nil {
		return err
	}
	c.Started()
	c.done.PID = int(c.PID)
	c.finishRequest()
	return nil
}

// expectRequest reads the next handshake request, which must have the opcode want. It answers any Status
// requests that come first.
func (c *conn) expectRequest(want protocol.Op) error {
	for c.out.flush() == nil {
		op, body, err := c.Next()
		if err == nil {
			err = c.decodeRequest(body)
		}
		switch op := protocol.Op(op); {
		case err != nil, op == want:
			return err
		case op != protocol.Status:
			return dberr.New(dberr.InvalidAuthorization, "log in first: opcode %#02x is expected, not %#02x", want, op)
		}
		c.handleStatus()
		c.finishRequest()
	}
	return listener.ErrCloseSilently
}

func (c *conn) handleStatus() { c.done.Server = new(protocol.Server(c.Listener.Status())) }

func (c *conn) authenticate() (login *security.Login, err error) {
	if c.req.SCRAM == "" {
		ctx, cancel := context.WithTimeout(c.Context(), c.Listener.Config.StartTimeout)
		defer cancel()
		return c.Login(ctx, c.req.User, c.req.Password)
	}
	claim, err := c.BeginLogin(c.req.User)
	if err != nil {
		return nil, err
	}
	exchange, err := claim.Challenge()
	if err != nil {
		return nil, err
	}
	if c.done.SCRAM, err = exchange.First(c.req.SCRAM); err != nil {
		return nil, err
	}
	c.finishRequest()
	if err := c.expectRequest(protocol.Proof); err != nil {
		return nil, err
	}
	login, c.done.SCRAM, err = exchange.Final(c.Context(), c.req.SCRAM)
	return login, err
}

func (c *conn) applySettings(settings []protocol.Setting) error {
	ctx, cancel := context.WithTimeout(c.Context(), c.Listener.Config.StartTimeout)
	defer cancel()
	for _, s := range settings {
		if err := checkText(s.Name, s.Value); err != nil {
			return err
		}
		if err := c.s.Set(ctx, strings.ToLower(s.Name), s.Value, &c.out); err != nil {
			return err
		}
	}
	c.s.Started()
	return nil
}
