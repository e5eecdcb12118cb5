package pgwire

import (
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

const (
	scramPlain = "SCRAM-SHA-256"
	scramPlus  = "SCRAM-SHA-256-PLUS"
)

// authenticate authenticates the client as the named user.
func (c *conn) authenticate(name string) (*security.Login, error) {
	claim, err := c.BeginLogin(name)
	switch {
	case err != nil:
		return nil, err
	case claim.Certified():
	case claim.Challenges():
		return c.runChallenge(claim)
	case claim.Methods&catalog.ByJWT != 0:
		return c.askForToken(name)
	}
	return claim.ByCertificate(c.ctx)
}

// askForToken requests a cleartext password, because a JWT cannot be verified through SCRAM.
func (c *conn) askForToken(name string) (*security.Login, error) {
	c.w.send(&pgproto3.AuthenticationCleartextPassword{})
	if err := c.w.flush(); err != nil {
		return nil, listener.ErrCloseSilently
	}
	body, err := c.receiveAuth()
	if err != nil {
		return nil, err
	}
	var m pgproto3.PasswordMessage
	if m.Decode(body) != nil {
		return nil, dberr.New(dberr.ProtocolViolation, "invalid password packet size")
	}
	return c.Login(c.ctx, name, m.Password)
}

func (c *conn) runChallenge(claim *listener.LoginAttempt) (*security.Login, error) {
	exchange, err := claim.Challenge()
	if err != nil {
		return nil, err
	}
	mechanisms := []string{scramPlain}
	if exchange.Binds {
		mechanisms = []string{scramPlus, scramPlain}
	}
	c.w.send(&pgproto3.AuthenticationSASL{AuthMechanisms: mechanisms})
	if err := c.w.flush(); err != nil {
		return nil, listener.ErrCloseSilently
	}

	var first pgproto3.SASLInitialResponse
	body, err := c.receiveAuth()
	if err != nil {
		return nil, err
	}
	if err := first.Decode(body); err != nil {
		return nil, listener.ErrMalformed
	}
	bound := strings.HasPrefix(string(first.Data), "p=")
	switch {
	case first.AuthMechanism == scramPlus && len(mechanisms) == 2 && bound:
	case first.AuthMechanism == scramPlain && !bound:
	case first.AuthMechanism == scramPlain || first.AuthMechanism == scramPlus && len(mechanisms) == 2:
		return nil, listener.ErrMalformed
	default:
		return nil, dberr.New(dberr.ProtocolViolation, "client selected an invalid SASL authentication mechanism")
	}
	challenge, err := exchange.First(string(first.Data))
	if err != nil {
		return nil, err
	}
	c.w.send(&pgproto3.AuthenticationSASLContinue{Data: []byte(challenge)})
	if err := c.w.flush(); err != nil {
		return nil, listener.ErrCloseSilently
	}

	if body, err = c.receiveAuth(); err != nil {
		return nil, err
	}
	login, final, err := exchange.Final(c.ctx, string(body))
	if err != nil {
		return nil, err
	}
	c.w.send(&pgproto3.AuthenticationSASLFinal{Data: []byte(final)})
	return login, nil
}

// receiveAuth returns the body of the next message, which must be an authentication response.
func (c *conn) receiveAuth() ([]byte, error) {
	typ, body, err := c.Next()
	if err != nil {
		return nil, err
	}
	if typ != 'p' {
		return nil, dberr.New(dberr.ProtocolViolation, "expected SASL response, got message type %d", typ)
	}
	return body, nil
}
