package listener

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/issuer"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

var errGuessing = dberr.New(dberr.TooManyConnections, "too many failed logins for this user from this address").
	WithHint("Try again in a few seconds.")

// LoginAttempt is the state of a client that has given a user name but has not proven it yet. One
// of its methods verifies the credentials and returns the Login to pass to Register. Until then,
// nothing reveals whether the user exists.
type LoginAttempt struct {
	// Methods contains the authentication methods that the login rules allow for this client.
	Methods catalog.Methods

	c          *Conn
	privileges *security.Snapshot
	login      security.Login
}

// BeginLogin begins a login attempt for the given user name.
func (c *Conn) BeginLogin(user string) (*LoginAttempt, error) {
	if _, secret := security.KeyName(user); secret { // user names are logged, which would leak the key
		return nil, dberr.New(dberr.InvalidAuthorization, "an API key cannot be used as the user name").
			WithHint("Send the key as the password, with the user name %sNAME.", security.KeyUser)
	}
	cl, err := c.newLoginAttempt(user)
	switch {
	case err != nil:
		return nil, err
	case cl.login.Method == catalog.ByKey: // the role's rule is checked after the key is verified
		cl.Methods = catalog.ByKey
		err = cl.privileges.DeniedAddress(cl.login.Addr)
	default:
		cl.Methods, err = cl.privileges.Methods(user, cl.login.Origin)
	}
	return cl, err
}

func (c *Conn) newLoginAttempt(user string) (*LoginAttempt, error) {
	l := c.Listener.Logins
	snap := l.catalog()
	if snap.Version == 0 {
		return nil, ErrStarting
	}
	if err := c.Listener.Lease.Check(); err != nil {
		return nil, err
	}
	r := l.registries.For(snap)
	return &LoginAttempt{c: c, privileges: r, login: security.Login{Account: r.Account(user), Origin: security.Origin{
		Addr: c.addr, TLS: c.TLS != nil, Database: c.Listener.Config.Database, Rescue: l.rescue && c.addr.IsLoopback(),
	}}}, nil
}

// Login authenticates a client that sends its credentials in one step: a password, an API key, a
// JWT, or only a client certificate. All except a password identify their user, so user may be
// empty for them.
func (c *Conn) Login(ctx context.Context, user, secret string) (*security.Login, error) {
	if _, key := security.KeyName(secret); key {
		login, _, err := c.ClientKey(ctx, user, secret)
		return login, err
	}
	if user == "" && issuer.IsToken(secret) {
		cl, err := c.newLoginAttempt("")
		if err == nil {
			err = cl.privileges.DeniedAddress(c.addr)
		}
		if err != nil {
			return nil, err
		}
		return cl.byJWT(ctx, secret)
	}
	if user == "" && secret == "" {
		user = c.CommonName()
	}
	cl, err := c.BeginLogin(user)
	switch {
	case err != nil:
		return nil, err
	case cl.Certified() || !cl.Challenges() && cl.Methods&catalog.ByJWT == 0:
		return cl.ByCertificate(ctx)
	case cl.Methods&catalog.ByJWT != 0 && (issuer.IsToken(secret) || !cl.Challenges()):
		return cl.byJWT(ctx, secret)
	}
	login, _, err := cl.byPassword(ctx, secret)
	return login, err
}

// Trust logs the client in as a user that the operator has configured for clients that cannot send
// credentials. The login rules must allow that user a password from the client's address.
func (c *Conn) Trust(user string) (*security.Login, error) {
	cl, err := c.BeginLogin(user)
	if err != nil {
		return nil, err
	}
	if cl.login.Method != catalog.ByPassword {
		return nil, dberr.New(dberr.InvalidAuthorization, "%.63q names an API key, not a role", user)
	}
	if !cl.Challenges() {
		return nil, cl.errMethodNotAllowed(catalog.ByPassword)
	}
	return cl.completeLogin()
}

// ClientKey is Login for a password or an API key. It also returns the SCRAM client key, which the
// caller must not modify.
func (c *Conn) ClientKey(ctx context.Context, user, secret string) (*security.Login, []byte, error) {
	name := user
	if key, ok := security.KeyName(secret); ok {
		name = security.KeyUser + key
	}
	cl, err := c.BeginLogin(name)
	if err != nil {
		return nil, nil, err
	}
	login, key, err := cl.byPassword(ctx, secret)
	if err == nil && user != "" && user != name && user != login.Role.Name {
		return nil, nil, dberr.New(dberr.InvalidAuthorization, "the API key belongs to role \"%s\", not to the specified user", login.Role.Name).
			WithHint("Use %s as the user name.", name)
	}
	return login, key, err
}

// Resume is Login for a token that a protocol issued after ClientKey. The function proves reports
// whether the token is valid for an account. If it is not, Resume returns the error invalid. An
// attacker can compute such a token from a guessed password, so the same login rules, delays and
// logging apply as for a password.
func (c *Conn) Resume(ctx context.Context, user string, proves func(*security.Account) bool, invalid error) (*security.Login, error) {
	cl, err := c.BeginLogin(user)
	if err != nil {
		return nil, err
	}
	if !cl.Challenges() {
		return nil, cl.errMethodNotAllowed(cl.login.Method)
	}
	a := &cl.login.Account
	right := a.Role != nil && proves(a) && (c.proven == a.SCRAM || !c.Listener.Logins.passwords.isEmptyPassword(a.SCRAM, cl.privileges.Verifier(a)))
	login, err := cl.finishPasswordLogin(ctx, right)
	if errors.Is(err, dberr.InvalidPassword) {
		return nil, invalid
	}
	return login, err
}

// CommonName returns the common name in the client's certificate, or "" if the client has no valid
// certificate.
func (c *Conn) CommonName() string {
	t := c.TLS
	if t == nil || len(t.VerifiedChains) == 0 || time.Now().After(t.VerifiedChains[0][0].NotAfter) {
		return ""
	}
	return t.VerifiedChains[0][0].Subject.CommonName
}

// Certified reports whether the client's certificate alone authenticates it.
func (cl *LoginAttempt) Certified() bool {
	return cl.Methods&catalog.ByCertificate != 0 && cl.login.Name != "" && cl.c.CommonName() == cl.login.Name
}

// ByCertificate completes the login of a client that is Certified, or for which no other method is
// available.
func (cl *LoginAttempt) ByCertificate(ctx context.Context) (*security.Login, error) {
	if cl.Methods&catalog.ByCertificate == 0 {
		return nil, cl.errMethodNotAllowed(cl.login.Method)
	}
	cl.login.Method = catalog.ByCertificate
	switch name := cl.c.CommonName(); {
	case name == "":
		return nil, dberr.New(dberr.InvalidAuthorization, "connection requires a valid client certificate")
	case name != cl.login.Name:
		return nil, cl.rejectLogin(ctx, fmt.Sprintf("the certificate was issued to %.63q", name))
	}
	return cl.completeLogin()
}

// errMethodNotAllowed returns the error for an authentication method that the login rules do not allow.
func (cl *LoginAttempt) errMethodNotAllowed(m catalog.Methods) error {
	return cl.privileges.Allows(cl.login.Name, cl.login.Origin, m)
}

func (cl *LoginAttempt) byJWT(ctx context.Context, token string) (*security.Login, error) {
	cl.login.Method = catalog.ByJWT
	switch user, err := cl.c.Listener.Logins.issuer.User(token); {
	case err != nil:
		return nil, cl.rejectLogin(ctx, fmt.Sprintf("%.200s", err))
	case cl.login.Name != "" && cl.login.Name != user:
		return nil, cl.rejectLogin(ctx, fmt.Sprintf("the token was issued to %.63q", user))
	default:
		cl.login.Account = security.Account{Name: user, Method: catalog.ByJWT, Role: cl.privileges.Role(user)}
	}
	return cl.completeLogin()
}

func (cl *LoginAttempt) byPassword(ctx context.Context, password string) (_ *security.Login, key []byte, err error) {
	if !cl.Challenges() {
		return nil, nil, cl.errMethodNotAllowed(cl.login.Method)
	}
	if key, err = cl.c.Listener.Logins.passwords.check(ctx, cl.privileges, &cl.login.Account, password); err != nil {
		return nil, nil, err
	}
	login, err := cl.finishPasswordLogin(ctx, key != nil)
	return login, key, err
}

func (cl *LoginAttempt) passwordExpired() bool {
	l := &cl.login
	return l.Method == catalog.ByPassword && l.Expired(clock.Now()) && !l.Rescues(l.Role)
}

// finishPasswordLogin completes a login by password or API key. right says whether the client's proof was
// correct.
func (cl *LoginAttempt) finishPasswordLogin(ctx context.Context, right bool) (*security.Login, error) {
	l := &cl.login
	switch {
	case l.Role == nil:
		return nil, cl.rejectLogin(ctx, "there is no such user")
	case l.SCRAM == "":
		return nil, cl.rejectLogin(ctx, "the user has no password")
	case !right:
		return nil, cl.rejectLogin(ctx, "the password is wrong")
	case cl.passwordExpired():
		return nil, cl.rejectLogin(ctx, "the password has expired")
	}
	// A correct password is delayed like a wrong one. Otherwise an attacker could take any delay to
	// mean a wrong guess, and would not have to wait for the response.
	if l.Method == catalog.ByPassword && cl.c.proven != l.SCRAM {
		if err := cl.delayResponse(ctx, true); err != nil {
			return nil, err
		}
		cl.c.proven = l.SCRAM
	}
	return cl.completeLogin()
}

// rejectLogin logs why authentication failed, waits for the throttling delay, and returns the error for
// the client.
func (cl *LoginAttempt) rejectLogin(ctx context.Context, why string) error {
	l, c := &cl.login, cl.c
	method, user := security.NamesOfMethods(l.Method)[0], strings.ToValidUTF8(l.Name[:min(len(l.Name), 63)], "")
	c.Listener.Logins.failures.WithLabelValues(method).Inc()
	c.Listener.Logger.Warn("a login has failed", "user", user, "remote", c.Remote, "method", method, "why", why)
	if err := cl.delayResponse(ctx, false); err != nil {
		return err
	}
	switch l.Method {
	case catalog.ByCertificate:
		return dberr.New(dberr.InvalidAuthorization, "certificate authentication failed for user %q", user)
	case catalog.ByJWT:
		return dberr.New(dberr.InvalidAuthorization, "JWT authentication failed").WithHint("Get a new token. See the server log for details.")
	}
	return dberr.New(dberr.InvalidPassword, "password authentication failed for user %.63q", l.Name)
}

// delayResponse delays the response for as long as earlier failures require. Its errors do not reveal
// whether the credentials were right.
func (cl *LoginAttempt) delayResponse(ctx context.Context, right bool) error {
	c, l := cl.c, cl.c.Listener.Logins
	delay, ok := l.throttle.recordAttempt(hostPrefix(c.raw.RemoteAddr()), cl.login.Name, right, time.Now())
	if delay == 0 {
		return nil
	}
	if l.slowed.Inc(); !ok {
		return errGuessing
	}
	select {
	case <-time.After(delay):
		return nil
	case <-c.Listener.Draining():
		return ErrStopping
	case <-c.halted:
		return c.Lost()
	case <-ctx.Done():
		return errGuessing
	}
}

// completeLogin completes the login of an authenticated client, and checks it against the latest catalog.
func (cl *LoginAttempt) completeLogin() (*security.Login, error) {
	l, logins := &cl.login, cl.c.Listener.Logins
	if l.Role == nil {
		return nil, dberr.New(dberr.InvalidAuthorization, "role %.63q does not exist", l.Name)
	}
	if err := logins.registries.For(logins.catalog()).Admit(l, clock.Now()); err != nil {
		return nil, err
	}
	return l, nil
}
