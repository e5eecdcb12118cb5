package pki

import (
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Admission decides which processes may join a cluster, and signs their certificates.
type Admission struct {
	// CA returns the signing CA, or nil if there is none yet.
	CA func() *CA
	// Tokens returns the join tokens that are currently valid.
	Tokens func() []Token
	// Issued reports whether a token that is not in Tokens is valid. If Issued is nil, no such token
	// is valid.
	Issued func(Token) (bool, error)
	// Spend is called as the last step of admitting a process with a token that Issued accepted, and
	// may still reject the process. It may be nil.
	Spend func(Token, *Grant) error
	// Trusted returns all trusted CAs. If it is nil, only the signing CA is trusted.
	Trusted func() []*x509.Certificate
	// Names returns names that are added to every certificate. It may be nil.
	Names func() Names
	// Now returns the current time. It defaults to time.Now.
	Now func() time.Time
}

// Application holds what a process presents in order to join or to renew its certificate.
type Application struct {
	// Peer is the connection's verified client certificate, or nil if there is none.
	Peer *x509.Certificate
	// Token is used only if Peer is nil.
	Token string
	Role  Role
	Node  string
	// Request is a certificate request, or nil if the process does not need a certificate.
	Request []byte
}

// Grant is the result of an accepted Application.
type Grant struct {
	Identity Identity
	// Key identifies the process's key (see KeyID). The node registry accepts a name only with the
	// key that first used it. A different key means a wiped data directory or a different process.
	Key string
	// ByToken is true if the process used a token because it has no certificate yet.
	ByToken bool

	issued    *Token // set if the token was accepted by Issued
	admission *Admission
	request   *Request
}

// Admit checks an application without signing anything (see Grant.Sign). It fails with
// InvalidAuthorization if the process may not join, and with InvalidParameterValue if the
// application is malformed.
func (a *Admission) Admit(p Application) (*Grant, error) {
	if p.Role == Admin {
		return nil, dberr.New(dberr.InvalidParameterValue, "an admin does not join: see `nodedb certs`")
	}
	g := &Grant{admission: a}
	if err := a.authenticate(p, g); err != nil {
		return nil, err
	}
	if err := g.Identity.Validate(); err != nil {
		return nil, dberr.New(dberr.InvalidParameterValue, "%v", err)
	}
	if p.Request == nil {
		if g.ByToken {
			return nil, dberr.New(dberr.InvalidParameterValue, "a process that joins with a token must request a certificate")
		}
		return g, nil
	}
	r, err := ParseRequest(p.Request)
	if err != nil {
		return nil, dberr.New(dberr.InvalidParameterValue, "%v", err)
	}
	if r.Identity != g.Identity {
		return nil, dberr.New(dberr.InvalidAuthorization, "the certificate request is for %v, but the joining process is %v", r.Identity, g.Identity)
	}
	key := KeyID(r.Key)
	if !g.ByToken && key != g.Key {
		return nil, dberr.New(dberr.InvalidAuthorization, "a process keeps its key: the certificate request of %v is for a different key", g.Identity)
	}
	g.Key, g.request = key, r
	if g.issued != nil && a.Spend != nil {
		if err := a.Spend(*g.issued, g); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// authenticate identifies the applicant by its certificate or token.
func (a *Admission) authenticate(p Application, g *Grant) error {
	if p.Peer != nil {
		id, err := IdentityOf(p.Peer)
		if err != nil {
			return dberr.New(dberr.InvalidAuthorization, "%v", err)
		}
		if id.Role != p.Role || id.Node != p.Node {
			return dberr.New(dberr.InvalidAuthorization, "%v may not join as %.40s %.70s", id, string(p.Role), p.Node)
		}
		g.Identity, g.Key = id, KeyID(p.Peer.PublicKey)
		return nil
	}
	if p.Token == "" {
		return dberr.New(dberr.InvalidAuthorization, "neither a certificate nor a join token")
	}
	t, err := ParseToken(p.Token)
	if err != nil {
		return dberr.New(dberr.InvalidAuthorization, "%v", err)
	}
	good := false
	for _, want := range a.Tokens() {
		good = want.Equal(t) || good
	}
	if !good && a.Issued != nil {
		if good, err = a.Issued(t); err != nil {
			return err
		}
		g.issued = &t
	}
	if !good {
		return dberr.New(dberr.InvalidAuthorization, "wrong join token, or it has expired or was revoked").
			WithHint("Create a new token with: nodedb cluster token create")
	}
	if p.Role.Hosts(Membership) {
		// A membership process can sign certificates, which is more than a token may grant.
		return dberr.New(dberr.InvalidAuthorization, "a membership process cannot join with a token; it needs the CA key").
			WithHint("Give it the directory of certificates that holds ca.key.")
	}
	if p.Role.Validate() == nil && !t.Admits(p.Role) {
		return dberr.New(dberr.InvalidAuthorization, "the join token is for %s, not for %s", strings.Join(t.Roles(), " and "), p.Role).
			WithHint("Create a new token with: nodedb cluster token create --for %s", p.Role)
	}
	g.Identity, g.ByToken = Identity{Cluster: t.Cluster, Role: p.Role, Node: p.Node}, true
	return nil
}

// Sign returns the requested certificate in DER form, or nil if none was requested. It is called
// after the process has been registered.
func (g *Grant) Sign() ([]byte, error) {
	if g.request == nil {
		return nil, nil
	}
	authority := g.admission.CA()
	if authority == nil {
		return nil, dberr.New(dberr.CannotConnectNow, "this membership process does not have the CA key")
	}
	now := time.Now
	if g.admission.Now != nil {
		now = g.admission.Now
	}
	names := g.request.Names
	if g.admission.Names != nil {
		names = names.With(g.admission.Names())
	}
	cert, err := authority.Issue(g.Identity, g.request.Key, names, ProcessLifetime, now())
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of %v: %w", g.Identity, err)
	}
	return cert.Raw, nil
}

// CAs returns the trusted CA certificates in DER form.
func (g *Grant) CAs() [][]byte {
	var all [][]byte
	if trusted := g.admission.Trusted; trusted != nil {
		for _, cert := range trusted() {
			all = append(all, cert.Raw)
		}
	} else if a := g.admission.CA(); a != nil {
		all = append(all, a.cert.Raw)
	}
	return all
}
