package pki

import (
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Admission decides who may join a cluster, and signs.
type Admission struct {
	// Authority signs; nil while there is none.
	Authority func() *Authority
	// Tokens are those that are good now.
	Tokens func() []Token
	// Issued reports whether a token that is none of Tokens is good, too; nil: none is.
	Issued func(Token) (bool, error)
	// Spend is told last who is admitted by such a token, and may still refuse him; may be nil.
	Spend func(Token, *Grant) error
	// Trusted are all authorities to trust; nil: Authority alone.
	Trusted func() []*x509.Certificate
	// Names are put into every certificate beside those that were asked for; nil:
	// none.
	Names func() Names
	// Now is the clock; nil is the machine's.
	Now func() time.Time
}

// Application is what a process shows in order to join, or to have its
// certificate renewed.
type Application struct {
	// Peer is the certificate of the connection, verified; nil if none was shown.
	Peer *x509.Certificate
	// Token counts only without Peer.
	Token string
	Role  Role
	Node  string
	// Request is a certificate request; nil: no certificate is asked for.
	Request []byte
}

// Grant is the answer to an Application that may join.
type Grant struct {
	Identity Identity
	// Key names the process's key, see KeyID. Who keeps the list of processes
	// admits a name only with the key that it had first: another key under the same
	// name is a directory that was wiped, or somebody else.
	Key string
	// ByToken: the process has no certificate yet.
	ByToken bool

	issued    *Token // nil: it is not by a token that Issued knows
	admission *Admission
	request   *Request
}

// Admit checks an application. It signs nothing yet, see Grant.Sign. Errors are
// dberr's: InvalidAuthorization for who may not join, InvalidParameterValue for
// what makes no sense.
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
			return nil, dberr.New(dberr.InvalidParameterValue, "who joins by a token must ask for a certificate")
		}
		return g, nil
	}
	r, err := ParseRequest(p.Request)
	if err != nil {
		return nil, dberr.New(dberr.InvalidParameterValue, "%v", err)
	}
	if r.Identity != g.Identity {
		return nil, dberr.New(dberr.InvalidAuthorization, "the certificate request is for %v, who joins is %v", r.Identity, g.Identity)
	}
	key := KeyID(r.Key)
	if !g.ByToken && key != g.Key {
		return nil, dberr.New(dberr.InvalidAuthorization, "a process keeps its key: the certificate request is for another one than %v has", g.Identity)
	}
	g.Key, g.request = key, r
	if g.issued != nil && a.Spend != nil {
		if err := a.Spend(*g.issued, g); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// authenticate finds out who applies, by certificate or by token.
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
			WithHint("Make another one: nodedb cluster token create")
	}
	if p.Role.Hosts(Membership) {
		// Its certificate lets it sign others: more than a token is worth.
		return dberr.New(dberr.InvalidAuthorization, "a membership process has its certificate from the authority's key, not by a token").
			WithHint("Give it the directory of certificates that holds ca.key.")
	}
	if p.Role.Validate() == nil && !t.Admits(p.Role) {
		return dberr.New(dberr.InvalidAuthorization, "the join token is for %s, not for %s", strings.Join(t.Roles(), " and "), p.Role).
			WithHint("Make another one: nodedb cluster token create --for %s", p.Role)
	}
	g.Identity, g.ByToken = Identity{Cluster: t.Cluster, Role: p.Role, Node: p.Node}, true
	return nil
}

// Sign returns the certificate that was asked for, DER, nil if none was. It is
// called once the list of processes has the process.
func (g *Grant) Sign() ([]byte, error) {
	if g.request == nil {
		return nil, nil
	}
	authority := g.admission.Authority()
	if authority == nil {
		return nil, dberr.New(dberr.CannotConnectNow, "this membership process has no authority's key")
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

// Authorities returns the certificates of the authorities to trust, DER.
func (g *Grant) Authorities() [][]byte {
	var all [][]byte
	if trusted := g.admission.Trusted; trusted != nil {
		for _, cert := range trusted() {
			all = append(all, cert.Raw)
		}
	} else if a := g.admission.Authority(); a != nil {
		all = append(all, a.cert.Raw)
	}
	return all
}
