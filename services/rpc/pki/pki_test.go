package pki

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func authority(t testing.TB, cluster string) *CA {
	t.Helper()
	a, err := NewCA(cluster, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// credentials returns a process's credentials, signed by a, that also trust the CAs in trust.
func credentials(t testing.TB, a *CA, id Identity, trust ...*CA) *Credentials {
	t.Helper()
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := a.Issue(id, key.Public(), LocalNames(), ProcessLifetime, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c := &Credentials{Key: key, Leaf: leaf}
	for _, x := range append(trust, a) {
		c.CAs = append(c.CAs, x.Certificate())
	}
	return c
}

func TestIdentitiesHaveOneForm(t *testing.T) {
	for _, role := range Roles() {
		want := Identity{"prod-1", role, "node_3.a"}
		got, err := ParseIdentity(want.String())
		if err != nil || got != want {
			t.Errorf("%v: got %v, %v", want, got, err)
		}
	}
	for _, s := range []string{
		"", "nodedb://", "nodedb:///storage/n1", "nodedb://c/storage", "nodedb://c/storage/", "nodedb://c/storage/n1/",
		"nodedb://c/storage/n1/x", "nodedb://c/king/n1", "nodedb://c/Storage/n1", "NODEDB://c/storage/n1",
		"http://c/storage/n1", "nodedb://c/storage/n1?x", "nodedb://c/storage/n1#x", "nodedb://u@c/storage/n1",
		"nodedb://c:1/storage/n1", "nodedb://c/storage/n%31", "nodedb://c/storage/..", "nodedb://c/storage/.n",
		"nodedb://c/storage/N1", "nodedb://c/storage/n 1", "nodedb://c/storage/n1\n", "nodedb://c.d/storage/n1",
		"nodedb://" + strings.Repeat("c", 64) + "/storage/n1", "nodedb://c/storage/" + strings.Repeat("n", 64),
	} {
		if id, err := ParseIdentity(s); err == nil {
			t.Errorf("%q is taken for %v", s, id)
		}
	}
}

func TestCertificatesNameTheirOwner(t *testing.T) {
	a := authority(t, "prod")
	if a.Cluster() != "prod" || !a.Certificate().IsCA {
		t.Errorf("authority of %q", a.Cluster())
	}
	id := Identity{"prod", Storage, "s1"}
	names, err := ParseNames("Storage-1", "db.example.com", "10.0.0.7", "::1", "10.0.0.7")
	if err != nil {
		t.Fatal(err)
	}
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	cert, err := a.Issue(id, key.Public(), names, time.Hour, now)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := IdentityOf(cert); err != nil || got != id {
		t.Errorf("got %v, %v; want %v", got, err, id)
	}
	for _, host := range []string{"storage-1", "db.example.com", "10.0.0.7", "::1"} {
		if err := cert.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	if len(cert.DNSNames)+len(cert.IPAddresses) != 4 {
		t.Errorf("names %v %v", cert.DNSNames, cert.IPAddresses)
	}
	if got := cert.NotAfter.Sub(now); got > time.Hour || got < 59*time.Minute {
		t.Errorf("good for %v", got)
	}
	roots := x509.NewCertPool()
	roots.AddCert(a.Certificate())
	verify := func(c *x509.Certificate, usage x509.ExtKeyUsage, at time.Time) error {
		_, err := c.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}
	if err := verify(cert, x509.ExtKeyUsageServerAuth, now); err != nil {
		t.Error(err)
	}
	if err := verify(cert, x509.ExtKeyUsageServerAuth, now.Add(2*time.Hour)); err == nil {
		t.Error("a certificate that has ended is good")
	}
	admin, err := a.Issue(Identity{"prod", Admin, "root"}, key.Public(), Names{}, time.Hour, now)
	if err != nil {
		t.Fatal(err)
	}
	if verify(admin, x509.ExtKeyUsageClientAuth, now) != nil || verify(admin, x509.ExtKeyUsageServerAuth, now) == nil {
		t.Error("an admin's certificate is a client's and not a server's")
	}
	// A certificate expires no later than its CA.
	late := now.Add(CALifetime - 30*time.Minute)
	if cert, err := a.Issue(id, key.Public(), names, time.Hour, late); err != nil || cert.NotAfter.After(a.Certificate().NotAfter) {
		t.Errorf("a certificate outlives its authority: %v", err)
	}
	if _, err := a.Issue(id, key.Public(), names, time.Hour, now.Add(CALifetime)); err == nil {
		t.Error("an authority that has ended signs")
	}
}

func TestWhatIsNotIssued(t *testing.T) {
	a := authority(t, "prod")
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	weak, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	good := Identity{"prod", Storage, "s1"}
	for name, issue := range map[string]func() (*x509.Certificate, error){
		"another cluster": func() (*x509.Certificate, error) {
			return a.Issue(Identity{"test", Storage, "s1"}, key.Public(), Names{}, time.Hour, time.Now())
		},
		"no role": func() (*x509.Certificate, error) {
			return a.Issue(Identity{"prod", "", "s1"}, key.Public(), Names{}, time.Hour, time.Now())
		},
		"a path for a name": func() (*x509.Certificate, error) {
			return a.Issue(Identity{"prod", Storage, "../s1"}, key.Public(), Names{}, time.Hour, time.Now())
		},
		"another kind of key": func() (*x509.Certificate, error) {
			return a.Issue(good, weak.Public(), Names{}, time.Hour, time.Now())
		},
		"a wildcard": func() (*x509.Certificate, error) {
			return a.Issue(good, key.Public(), Names{DNS: []string{"*.example.com"}}, time.Hour, time.Now())
		},
	} {
		if _, err := issue(); err == nil {
			t.Errorf("%s: a certificate is issued", name)
		}
	}
	if _, err := NewCA("Prod", time.Now()); err == nil {
		t.Error("an authority of a cluster without a proper name")
	}
	leaf := credentials(t, a, good)
	if _, err := CAOf(leaf.Leaf, leaf.Key); err == nil {
		t.Error("a process's certificate makes an authority")
	}
	if _, err := CAOf(a.Certificate(), key); err == nil {
		t.Error("an authority with another's key")
	}
}

func TestNamesAreChecked(t *testing.T) {
	for _, host := range []string{"", "*", "a..b", "-a", "a-", "a b", "a/b", "größe", strings.Repeat("a", 64), strings.Repeat("a.", 127) + "aa", "1.2.3.4/8", "a\n"} {
		if _, err := ParseNames(host); err == nil {
			t.Errorf("%q is accepted", host)
		}
	}
	many := make([]string, maxNames+1)
	for i := range many {
		many[i] = strings.Repeat("a", i+1)
	}
	if _, err := ParseNames(many...); err == nil {
		t.Errorf("%d names are accepted", len(many))
	}
	both := LocalNames().With(Names{DNS: []string{"localhost", "b"}, IPs: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv4(10, 0, 0, 1)}})
	if got := strings.Join(both.Strings(), " "); got != "localhost b 127.0.0.1 ::1 10.0.0.1" {
		t.Errorf("got %s", got)
	}
}

func TestRequestsAreChecked(t *testing.T) {
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	id := Identity{"prod", Storage, "s1"}
	der, err := NewRequest(id, LocalNames(), key)
	if err != nil {
		t.Fatal(err)
	}
	r, err := ParseRequest(der)
	if err != nil || r.Identity != id || len(r.Names.Strings()) != 3 || KeyID(r.Key) != KeyID(key.Public()) {
		t.Errorf("got %+v, %v", r, err)
	}
	changed := append([]byte(nil), der...)
	changed[len(changed)-1] ^= 1
	if _, err := ParseRequest(changed); err == nil {
		t.Error("a request with a wrong signature is accepted")
	}
	weak, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	u := func(s string) *url.URL {
		u, err := url.Parse(s)
		if err != nil {
			t.Fatal(err)
		}
		return u
	}
	for name, c := range map[string]struct {
		template x509.CertificateRequest
		key      any
	}{
		"no identity":     {x509.CertificateRequest{}, key},
		"two identities":  {x509.CertificateRequest{URIs: []*url.URL{u("nodedb://prod/storage/s1"), u("nodedb://prod/admin/a")}}, key},
		"another scheme":  {x509.CertificateRequest{URIs: []*url.URL{u("spiffe://prod/storage/s1")}}, key},
		"a wildcard":      {x509.CertificateRequest{URIs: []*url.URL{u("nodedb://prod/storage/s1")}, DNSNames: []string{"*.com"}}, key},
		"e-mail":          {x509.CertificateRequest{URIs: []*url.URL{u("nodedb://prod/storage/s1")}, EmailAddresses: []string{"a@b.c"}}, key},
		"another key":     {x509.CertificateRequest{URIs: []*url.URL{u("nodedb://prod/storage/s1")}}, weak},
		"too many names":  {x509.CertificateRequest{URIs: []*url.URL{u("nodedb://prod/storage/s1")}, DNSNames: make33()}, key},
		"escapes in URIs": {x509.CertificateRequest{URIs: []*url.URL{{Scheme: "nodedb", Host: "prod", Path: "/storage/s1", RawPath: "/storage/s%31"}}}, key},
	} {
		der, err := x509.CreateCertificateRequest(rand.Reader, &c.template, c.key)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if r, err := ParseRequest(der); err == nil {
			t.Errorf("%s: accepted as %+v", name, r)
		}
	}
	if _, err := ParseRequest(make([]byte, MaxRequest+1)); err == nil {
		t.Error("a request of any length is accepted")
	}
}

func make33() []string {
	names := make([]string, maxNames+1)
	for i := range names {
		names[i] = strings.Repeat("a", i+1)
	}
	return names
}

func TestTokensAreChecked(t *testing.T) {
	a := authority(t, "prod")
	want := NewToken(a)
	got, err := ParseToken(want.Text())
	if err != nil || !got.Equal(want) || got.Cluster != "prod" || got.CA != FingerprintOf(a.Certificate()) {
		t.Errorf("got %v, %v", got, err)
	}
	if strings.ContainsAny(want.Text(), " \t\n\"'$\\") || len(want.Text()) > maxToken {
		t.Errorf("%q is not easy to copy", want.Text())
	}
	if NewToken(a).Equal(want) {
		t.Error("two tokens are the same")
	}
	secret := strings.Split(want.Text(), ".")[3]
	if strings.Contains(want.String(), secret) {
		t.Errorf("%v shows the secret", want)
	}
	parts := strings.Split(want.Text(), ".")
	for _, c := range []struct{ text, want string }{
		{"", "invalid format"},
		{"hunter2", "invalid format"},
		{"nodedb-join-3." + strings.Join(parts[1:], "."), "version"},
		{"nodedb-join-2." + strings.Join(parts[1:], "."), "not copied whole"},
		{"nodedb-join-2.membership." + strings.Join(parts[1:], "."), "not copied whole"},
		{"nodedb-join-2.gateway+storage." + strings.Join(parts[1:], "."), "not copied whole"},
		{strings.Join(parts[:3], "."), "not copied whole"},
		{want.Text()[:len(want.Text())-1], "not copied whole"},
		{want.Text() + "x", "not copied whole"},
		{want.Text() + "\n", "not copied whole"},
		{parts[0] + ".." + parts[2] + "." + parts[3], "cluster"},
		{parts[0] + ".prod." + parts[3] + "." + parts[2], "not copied whole"},
		{strings.Repeat("x", 300), "too many"},
	} {
		_, err := ParseToken(c.text)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.text, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("an error shows the secret: %v", err)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(NewToken(authority(f, "prod")).Text())
	f.Add("nodedb-join-1.a.b.c")
	f.Add("nodedb-join-2.storage+gateway.a.b.c")
	f.Add("nodedb-join-9.")
	f.Fuzz(func(t *testing.T, s string) {
		token, err := ParseToken(s)
		if err == nil && token.Text() != s {
			t.Errorf("%q is read as %q", s, token.Text())
		}
	})
}

func FuzzParseIdentity(f *testing.F) {
	f.Add("nodedb://prod/storage/s1")
	f.Add("nodedb://prod/storage/%2e%2e")
	f.Fuzz(func(t *testing.T, s string) {
		id, err := ParseIdentity(s)
		if err == nil && (id.String() != s || id.Validate() != nil) {
			t.Errorf("%q is read as %v", s, id)
		}
	})
}

func FuzzParseRequest(f *testing.F) {
	key, err := NewKey()
	if err != nil {
		f.Fatal(err)
	}
	der, err := NewRequest(Identity{"prod", Storage, "s1"}, LocalNames(), key)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(der)
	f.Add(der[:len(der)/2])
	a := authority(f, "prod")
	f.Fuzz(func(t *testing.T, der []byte) {
		r, err := ParseRequest(der)
		if err != nil {
			return
		}
		if r.Identity.Cluster != "prod" {
			return
		}
		if _, err := a.Issue(r.Identity, r.Key, r.Names, time.Hour, time.Now()); err != nil {
			t.Errorf("a request that was accepted cannot be signed: %v", err)
		}
	})
}
