package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

func keyring(t testing.TB, c *Credentials) *Keyring {
	t.Helper()
	k := NewKeyring(nil)
	if err := k.Install(c); err != nil {
		t.Fatal(err)
	}
	return k
}

// shake connects a client and a server and returns both ends and their errors. If both errors are
// nil, a byte has been sent each way.
func shake(t testing.TB, client, server *tls.Config) (c, s *tls.Conn, clientErr, serverErr error) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	type accepted struct {
		conn net.Conn
		err  error
	}
	got := make(chan accepted, 1)
	go func() {
		nc, err := ln.Accept()
		if err != nil {
			got <- accepted{nil, err}
			return
		}
		nc.SetDeadline(time.Now().Add(20 * time.Second))
		tc := tls.Server(nc, server)
		got <- accepted{tc, echo(tc)}
	}()
	nc, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	nc.SetDeadline(time.Now().Add(20 * time.Second))
	c = tls.Client(nc, client)
	if clientErr = c.Handshake(); clientErr == nil {
		clientErr = ask(c)
	}
	if clientErr != nil {
		c.Close()
	}
	a := <-got
	if a.err != nil {
		a.conn.Close()
	}
	t.Cleanup(func() { c.Close(); a.conn.Close() })
	return c, a.conn.(*tls.Conn), clientErr, a.err
}

// echo returns one byte to the sender. The exchange is needed because a TLS 1.3 client learns only
// on its first read that its certificate was rejected.
func echo(c net.Conn) error {
	var b [1]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return err
	}
	_, err := c.Write(b[:])
	return err
}

func ask(c net.Conn) error {
	if _, err := c.Write([]byte("x")); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, 1))
	return err
}

func TestBothSidesProveWhoTheyAre(t *testing.T) {
	a := authority(t, "prod")
	server := keyring(t, credentials(t, a, Identity{"prod", Storage, "s1"}))
	client := keyring(t, credentials(t, a, Identity{"prod", Gateway, "g1"}))
	c, s, cerr, serr := shake(t, client.Client(Expect{Roles: []Role{Storage}, Node: "s1"}, "x/1"),
		server.Server(ServerOptions{Expect: Expect{Roles: []Role{Gateway, Storage}}, Protocols: []string{"x/1"}}))
	if cerr != nil || serr != nil {
		t.Fatal(cerr, serr)
	}
	if got, ok := PeerOf(s.ConnectionState()); !ok || got != (Identity{"prod", Gateway, "g1"}) {
		t.Errorf("the client is %v", got)
	}
	if got, ok := PeerOf(c.ConnectionState()); !ok || got != (Identity{"prod", Storage, "s1"}) {
		t.Errorf("the server is %v", got)
	}
	if v := c.ConnectionState().Version; v != tls.VersionTLS13 {
		t.Errorf("version %x", v)
	}
	if c.ConnectionState().NegotiatedProtocol != "x/1" {
		t.Errorf("protocol %q", c.ConnectionState().NegotiatedProtocol)
	}
}

func TestWhoIsRefused(t *testing.T) {
	a, other := authority(t, "prod"), authority(t, "prod")
	elsewhere := authority(t, "test")
	s1 := keyring(t, credentials(t, a, Identity{"prod", Storage, "s1"}))
	g1 := keyring(t, credentials(t, a, Identity{"prod", Gateway, "g1"}))
	admin := keyring(t, credentials(t, a, Identity{"prod", Admin, "root"}))
	stranger := keyring(t, credentials(t, other, Identity{"prod", Gateway, "g1"}))
	// These keyrings trust both CAs, like a process that belongs to two clusters.
	foreign := keyring(t, credentials(t, elsewhere, Identity{"test", Gateway, "g1"}, a))
	trusting := keyring(t, credentials(t, a, Identity{"prod", Storage, "s1"}, elsewhere))

	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	expired, err := a.Issue(Identity{"prod", Gateway, "g1"}, key.Public(), Names{}, time.Minute, time.Now().Add(-time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	// This plain crypto/tls configuration does not verify the server.
	plain := func(certs ...tls.Certificate) *tls.Config {
		return &tls.Config{InsecureSkipVerify: true, Certificates: certs}
	}
	unnamed := issueWithout(t, a)
	own := tls.Certificate{Certificate: [][]byte{a.Certificate().Raw}, PrivateKey: a.key}
	everybody := ServerOptions{}
	for _, c := range []struct {
		name   string
		client *tls.Config
		server *tls.Config
		want   string // text expected in one of the errors
	}{
		{"another authority", stranger.Client(Expect{}), s1.Server(everybody), "unknown authority"},
		{"another authority's server", g1.Client(Expect{}), stranger.Server(everybody), "unknown authority"},
		{"another cluster of an authority that is trusted", foreign.Client(Expect{}), trusting.Server(everybody), "of another cluster"},
		{"another role", g1.Client(Expect{}), s1.Server(ServerOptions{Expect: Expect{Roles: []Role{Membership}}}), "want role [membership]"},
		{"another role's server", g1.Client(Expect{Roles: []Role{Membership}}), s1.Server(everybody), "want role [membership]"},
		{"another node", g1.Client(Expect{Node: "s2"}), s1.Server(everybody), "want node s2"},
		{"no certificate", plain(), s1.Server(everybody), "didn't provide a certificate"},
		{"an admin as a server", g1.Client(Expect{}), admin.Server(everybody), "incompatible key usage"},
		{"a certificate that has ended", plain(tls.Certificate{Certificate: [][]byte{expired.Raw}, PrivateKey: key}), s1.Server(everybody), "expired"},
		{"a wrong certificate where none is needed", plain(tls.Certificate{Certificate: [][]byte{expired.Raw}, PrivateKey: key}), s1.Server(ServerOptions{NoCertificate: true}), "expired"},
		{"a certificate of this authority that names no process", plain(unnamed), s1.Server(everybody), "names no process"},
		{"the authority itself", plain(own), s1.Server(everybody), ""},
		{"TLS 1.2", &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, GetClientCertificate: g1.Client(Expect{}).GetClientCertificate}, s1.Server(everybody), "protocol version"},
		{"a server without a certificate yet", g1.Client(Expect{}), NewKeyring(nil).Server(everybody), "no certificate yet"},
		{"a client without a certificate yet", NewKeyring(nil).Client(Expect{}), s1.Server(everybody), "no certificate yet"},
	} {
		_, _, cerr, serr := shake(t, c.client, c.server)
		if cerr == nil || serr == nil {
			t.Errorf("%s: both sides go on: %v, %v", c.name, cerr, serr)
			continue
		}
		if both := cerr.Error() + "\n" + serr.Error(); !strings.Contains(both, c.want) {
			t.Errorf("%s: want %q in\n%s", c.name, c.want, both)
		}
	}
	if _, _, cerr, serr := shake(t, plain(), s1.Server(ServerOptions{NoCertificate: true})); cerr != nil || serr != nil {
		t.Errorf("no certificate where none is needed: %v, %v", cerr, serr)
	}
}

// issueWithout returns a certificate without a NodeDB identity, like one signed with external
// tools.
func issueWithout(t *testing.T, a *CA) tls.Certificate {
	t.Helper()
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(nil, &x509.Certificate{
		SerialNumber: newSerialNumber(), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, DNSNames: []string{"db.example.com"},
	}, a.cert, key.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// Generic TLS tools can verify a server by its host name and the CA's signature.
func TestToolsCanVerifyServers(t *testing.T) {
	a := authority(t, "prod")
	s := keyring(t, credentials(t, a, Identity{"prod", Membership, "m1"}))
	admin := credentials(t, a, Identity{"prod", Admin, "root"})
	roots := x509.NewCertPool()
	roots.AddCert(a.Certificate())
	for _, name := range []string{"localhost", "127.0.0.1", "::1"} {
		tool := &tls.Config{RootCAs: roots, ServerName: name, Certificates: []tls.Certificate{{Certificate: [][]byte{admin.Leaf.Raw}, PrivateKey: admin.Key}}}
		if _, _, cerr, serr := shake(t, tool, s.Server(ServerOptions{})); cerr != nil || serr != nil {
			t.Errorf("%s: %v, %v", name, cerr, serr)
		}
	}
}

// A CA is replaced in three steps: all processes trust both CAs, all get certificates from the new
// CA, and all drop the old CA. An open connection survives every step, and processes that are one
// step apart can connect.
func TestAuthoritiesAndCertificatesAreReplaced(t *testing.T) {
	before, after := authority(t, "prod"), authority(t, "prod")
	step := func(id Identity, n int) *Credentials {
		switch n {
		case 0:
			return credentials(t, before, id)
		case 1:
			return credentials(t, before, id, after)
		case 2:
			return credentials(t, after, id, before)
		default:
			return credentials(t, after, id)
		}
	}
	sid, cid := Identity{"prod", Storage, "s1"}, Identity{"prod", Gateway, "g1"}
	server, client := keyring(t, step(sid, 0)), keyring(t, step(cid, 0))
	serverTLS, clientTLS := server.Server(ServerOptions{}), client.Client(Expect{Node: "s1"})
	oldC, oldS, cerr, serr := shake(t, clientTLS, serverTLS)
	if cerr != nil || serr != nil {
		t.Fatal(cerr, serr)
	}
	for n := 1; n <= 3; n++ {
		for _, r := range []struct {
			k  *Keyring
			id Identity
		}{{server, sid}, {client, cid}} {
			if err := r.k.Install(step(r.id, n)); err != nil {
				t.Fatal(err)
			}
			if _, _, cerr, serr := shake(t, clientTLS, serverTLS); cerr != nil || serr != nil {
				t.Errorf("step %d, %v: %v, %v", n, r.id.Role, cerr, serr)
			}
		}
		answered := make(chan error, 1)
		go func() { answered <- echo(oldS) }()
		if err := errors.Join(ask(oldC), <-answered); err != nil {
			t.Errorf("step %d: the open connection: %v", n, err)
		}
	}
	if _, _, cerr, serr := shake(t, keyring(t, step(cid, 0)).Client(Expect{}), serverTLS); cerr == nil && serr == nil {
		t.Error("the old authority is still trusted")
	}
}

func TestWhatIsNotInstalled(t *testing.T) {
	a := authority(t, "prod")
	id := Identity{"prod", Storage, "s1"}
	k := keyring(t, credentials(t, a, id))
	was := k.Credentials()
	mixed := *credentials(t, a, id)
	mixed.Key = was.Key
	untrusted := *credentials(t, a, id)
	untrusted.CAs = []*x509.Certificate{authority(t, "prod").Certificate()}
	leafAsAuthority := *credentials(t, a, id)
	leafAsAuthority.CAs = append(leafAsAuthority.CAs, was.Leaf)
	none := *credentials(t, a, id)
	none.CAs = nil
	for name, c := range map[string]*Credentials{
		"another's key":                 &mixed,
		"of no authority it trusts":     &untrusted,
		"a process among authorities":   &leafAsAuthority,
		"no authority":                  &none,
		"another process's certificate": credentials(t, a, Identity{"prod", Storage, "s2"}),
	} {
		if err := k.Install(c); err == nil {
			t.Errorf("%s: installed", name)
		}
	}
	if k.Credentials() != was {
		t.Error("what was refused is installed")
	}
	late := NewKeyring(func() time.Time { return time.Now().Add(ProcessLifetime + time.Hour) })
	if err := late.Install(was); err == nil {
		t.Error("a certificate that has ended is installed")
	}
}

func TestJoinersKnowTheirCluster(t *testing.T) {
	a := authority(t, "prod")
	m := keyring(t, credentials(t, a, Identity{"prod", Membership, "m1"}))
	open := ServerOptions{NoCertificate: true}
	if _, _, cerr, serr := shake(t, JoinClient(NewToken(a), nil), m.Server(open)); cerr != nil || serr != nil {
		t.Errorf("%v, %v", cerr, serr)
	}
	var wrong *WrongClusterError
	if _, _, cerr, _ := shake(t, JoinClient(NewToken(authority(t, "prod")), nil), m.Server(open)); !errors.As(cerr, &wrong) {
		t.Errorf("another cluster's token: %v", cerr)
	}
	s := keyring(t, credentials(t, a, Identity{"prod", Storage, "s1"}))
	if _, _, cerr, _ := shake(t, JoinClient(NewToken(a), nil), s.Server(open)); cerr == nil || !strings.Contains(cerr.Error(), "want role [membership]") {
		t.Errorf("a storage process asks for the token: %v", cerr)
	}
	// An impostor presents the CA's certificate without a certificate signed by that CA.
	liar := credentials(t, authority(t, "prod"), Identity{"prod", Membership, "m1"})
	chain := tls.Certificate{Certificate: [][]byte{liar.Leaf.Raw, a.Certificate().Raw}, PrivateKey: liar.Key}
	if _, _, cerr, _ := shake(t, JoinClient(NewToken(a), nil), &tls.Config{Certificates: []tls.Certificate{chain}}); cerr == nil || !strings.Contains(cerr.Error(), "unknown authority") {
		t.Errorf("a liar gets the token: %v", cerr)
	}
}
