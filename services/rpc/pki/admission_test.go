package pki

import (
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
)

func f509(authorities ...*CA) []*x509.Certificate {
	var certs []*x509.Certificate
	for _, a := range authorities {
		certs = append(certs, a.Certificate())
	}
	return certs
}

func TestAdmission(t *testing.T) {
	a := authority(t, "prod")
	token := NewToken(a)
	adm := &Admission{CA: func() *CA { return a }, Tokens: func() []Token { return []Token{NewToken(a), token} }}
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	request := func(id Identity, names ...string) []byte {
		n, err := ParseNames(names...)
		if err != nil {
			t.Fatal(err)
		}
		der, err := NewRequest(id, n, key)
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	id := Identity{"prod", Storage, "s1"}

	// The process gets its first certificate with a token.
	g, err := adm.Admit(Application{Token: token.Text(), Role: Storage, Node: "s1", Request: request(id, "storage-1", "localhost")})
	if err != nil {
		t.Fatal(err)
	}
	if g.Identity != id || g.Key != KeyID(key.Public()) || !g.ByToken {
		t.Errorf("got %+v", g)
	}
	der, err := g.Sign()
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil || leaf.VerifyHostname("storage-1") != nil {
		t.Errorf("got %v, %v", leaf, err)
	}
	keyring(t, &Credentials{Key: key, Leaf: leaf, CAs: f509(a)})

	// Later it uses that certificate to check in and to renew.
	g, err = adm.Admit(Application{Peer: leaf, Token: "ignored", Role: Storage, Node: "s1"})
	if err != nil || g.ByToken || g.Key != KeyID(key.Public()) {
		t.Errorf("got %+v, %v", g, err)
	}
	if der, err := g.Sign(); der != nil || err != nil {
		t.Errorf("got an unrequested certificate: %v", err)
	}
	g, err = adm.Admit(Application{Peer: leaf, Role: Storage, Node: "s1", Request: request(id)})
	if err != nil {
		t.Fatal(err)
	}
	if der, err := g.Sign(); err != nil || len(der) == 0 {
		t.Errorf("renewal: %v", err)
	}

	other := credentials(t, a, Identity{"prod", Gateway, "g1"})
	for _, c := range []struct {
		name string
		p    Application
		code dberr.Code
		want string
	}{
		{"no proof", Application{Role: Storage, Node: "s1", Request: request(id)}, dberr.InvalidAuthorization, "neither"},
		{"no token", Application{Token: "hunter2", Role: Storage, Node: "s1", Request: request(id)}, dberr.InvalidAuthorization, "join token"},
		{"another token", Application{Token: NewToken(a).Text(), Role: Storage, Node: "s1", Request: request(id)}, dberr.InvalidAuthorization, "wrong join token"},
		{"another cluster's token", Application{Token: NewToken(authority(t, "test")).Text(), Role: Storage, Node: "s1", Request: request(id)}, dberr.InvalidAuthorization, "wrong join token"},
		{"an admin", Application{Token: token.Text(), Role: Admin, Node: "root", Request: request(Identity{"prod", Admin, "root"})}, dberr.InvalidParameterValue, "admin"},
		{"a membership process by a token", Application{Token: token.Text(), Role: Membership, Node: "m1", Request: request(Identity{"prod", Membership, "m1"})}, dberr.InvalidAuthorization, "cannot join with a token"},
		{"an unknown role", Application{Token: token.Text(), Role: "king", Node: "k", Request: request(id)}, dberr.InvalidParameterValue, "king"},
		{"no request", Application{Token: token.Text(), Role: Storage, Node: "s1"}, dberr.InvalidParameterValue, "must request"},
		{"a malformed request", Application{Token: token.Text(), Role: Storage, Node: "s1", Request: []byte("x")}, dberr.InvalidParameterValue, "certificate request"},
		{"a request for another", Application{Token: token.Text(), Role: Storage, Node: "s2", Request: request(id)}, dberr.InvalidAuthorization, "the joining process is"},
		{"a request for a greater role", Application{Token: token.Text(), Role: Storage, Node: "s1", Request: request(Identity{"prod", Membership, "s1"})}, dberr.InvalidAuthorization, "the joining process is"},
		{"another's certificate", Application{Peer: other.Leaf, Role: Storage, Node: "s1"}, dberr.InvalidAuthorization, "may not join as"},
		{"another's name in the request", Application{Peer: leaf, Role: Storage, Node: "s1", Request: request(Identity{"prod", Storage, "s2"})}, dberr.InvalidAuthorization, "the joining process is"},
		{"another key", Application{Peer: other.Leaf, Role: Gateway, Node: "g1", Request: request(Identity{"prod", Gateway, "g1"})}, dberr.InvalidAuthorization, "keeps its key"},
	} {
		_, err := adm.Admit(c.p)
		if !errors.Is(err, c.code) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %v with %q", c.name, err, c.code, c.want)
		}
	}

	keyless := &Admission{CA: func() *CA { return nil }, Tokens: adm.Tokens}
	g, err = keyless.Admit(Application{Peer: leaf, Role: Storage, Node: "s1", Request: request(id)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.Sign(); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("without an authority's key: %v", err)
	}
	late := &Admission{CA: adm.CA, Tokens: adm.Tokens, Now: func() time.Time { return time.Now().Add(2 * CALifetime) }}
	g, err = late.Admit(Application{Peer: leaf, Role: Storage, Node: "s1", Request: request(id)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.Sign(); err == nil {
		t.Error("an authority that has ended signs")
	}
}
