package pgwire

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/testkit/pgscript"
)

func testCertificate(t testing.TB) *tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// startBytes returns an encoded startup message.
func startBytes(version uint32, params ...string) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 4), version)
	for _, p := range params {
		b = append(append(b, p...), 0)
	}
	b = append(b, 0)
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	return b
}

func request(code uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{0, 0, 0, 8}, code)
}

// withoutSettings removes the ParameterStatus lines that every handshake produces.
func withoutSettings(s string) string {
	var kept []string
	for _, l := range strings.SplitAfter(s, "\n") {
		if !strings.HasPrefix(l, "Setting ") || strings.Contains(l, "application_name") && !strings.Contains(l, "=\n") {
			kept = append(kept, l)
		}
	}
	return strings.Join(kept, "")
}

func TestStart(t *testing.T) {
	r := start(t, nil, nil)
	const good = "AuthenticationOk\nKey of 4 bytes\nReady I\n"
	for _, c := range []struct {
		name   string
		bytes  []byte
		answer string // expected responses to encryption requests
		user   string // the user to authenticate as, if any
		pass   string
		want   string
	}{
		{"protocol 3.0", startBytes(version30, "user", "nodedb"), "", "nodedb", password, good},
		{"protocol 3.2 has long keys", startBytes(version32, "user", "nodedb"), "", "nodedb", password,
			"AuthenticationOk\nKey of 32 bytes\nReady I\n"},
		{"a later protocol is negotiated", startBytes(3<<16|9999, "user", "nodedb"), "", "nodedb", password,
			"Negotiate 3.2 []\nAuthenticationOk\nKey of 32 bytes\nReady I\n"},
		{"an unknown protocol option is negotiated", startBytes(version30, "_pq_.wish", "1", "user", "nodedb"), "", "nodedb", password,
			"Negotiate 3.0 [\"_pq_.wish\"]\n" + good},
		{"settings", startBytes(version30, "user", "nodedb", "application_name", "me", "options", `-c work_mem=4MB --geqo=off`), "", "nodedb", password,
			"AuthenticationOk\nSetting application_name=me\nKey of 4 bytes\nReady I\n"},
		{"encryption is declined", append(append(request(codeGSS), request(codeSSL)...), startBytes(version30, "user", "nodedb")...),
			"NN", "nodedb", password, good},
		{"encryption asked for twice", append(request(codeSSL), request(codeSSL)...), "N", "", "",
			"Error FATAL 0A000 unsupported frontend protocol 1234.5679: server supports 3.0 to 3.2\nend\n"},
		{"protocol 2", startBytes(2 << 16), "", "", "",
			"Error FATAL 0A000 unsupported frontend protocol 2.0: server supports 3.0 to 3.2\nend\n"},
		{"no user", startBytes(version30, "database", "nodedb"), "", "", "",
			"Error FATAL 28000 no PostgreSQL user name specified in startup packet\nend\n"},
		{"wrong password", startBytes(version30, "user", "nodedb"), "", "nodedb", "wrong",
			"Error FATAL 28P01 password authentication failed for user \"nodedb\"\nend\n"},
		{"unknown user", startBytes(version30, "user", "bob", "database", "nodedb"), "", "bob", "wrong",
			"Error FATAL 28P01 password authentication failed for user \"bob\"\nend\n"},
		{"user without a password", startBytes(version30, "user", "nopass", "database", "nodedb"), "", "nopass", "",
			"Error FATAL 28P01 password authentication failed for user \"nopass\"\nend\n"},
		{"unknown database", startBytes(version30, "user", "alice"), "", "alice", "alice's",
			"Error FATAL 3D000 database \"alice\" does not exist\nend\n"},
		{"encoding", startBytes(version30, "user", "nodedb", "client_encoding", "LATIN1"), "", "nodedb", password,
			"AuthenticationOk\nKey of 4 bytes\nReady I\n"},
		{"unknown setting", startBytes(version30, "user", "nodedb", "nonsense", "1"), "", "nodedb", password,
			"Error FATAL 42704 unrecognized configuration parameter \"nonsense\"\nend\n"},
		{"invalid options", startBytes(version30, "user", "nodedb", "options", "-z"), "", "nodedb", password,
			"Error FATAL 42601 invalid command-line argument for server process: -z\nend\n"},
		{"replication", startBytes(version30, "user", "nodedb", "replication", "database"), "", "", "",
			"Error FATAL 0A000 replication connections are not supported\nend\n"},
		{"too short", []byte{0, 0, 0, 4, 0, 0, 0, 0}, "", "", "", "Error FATAL 08P01 invalid length of startup packet\nend\n"},
		{"a gigabyte", []byte{0x40, 0, 0, 0, 0, 3, 0, 0}, "", "", "", "Error FATAL 08P01 invalid length of startup packet\nend\n"},
		{"no terminator", []byte{0, 0, 0, 10, 0, 3, 0, 0, 'a', 'b'}, "", "", "",
			"Error FATAL 08P01 invalid startup packet layout: expected terminator as last byte\nend\n"},
		{"HTTP", []byte("GET / HTTP/1.1\r\n\r\n"), "", "", "", "Error FATAL 08P01 invalid length of startup packet\nend\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			nc := r.dial(t)
			s := pgscript.New(nc)
			if _, err := nc.Write(c.bytes); err != nil {
				t.Fatal(err)
			}
			answer := make([]byte, len(c.answer))
			if _, err := io.ReadFull(nc, answer); err != nil || string(answer) != c.answer {
				t.Fatalf("got %q, %v, want %q", answer, err, c.answer)
			}
			got := ""
			if c.user != "" {
				got, _ = s.Exchange(t, c.pass)
			}
			if strings.Contains(c.want, "end\n") {
				got += s.Read(t, 0, "end")
			} else {
				got += s.Read(t, 1, "")
			}
			if got = withoutSettings(got); got != c.want {
				t.Errorf("got:\n%swant:\n%s", got, c.want)
			}
		})
	}
}

// A nonexistent user gets the same salt every time, and the same iteration count as a real user.
func TestUnknownUserLooksReal(t *testing.T) {
	r := start(t, nil, nil)
	challenge := func(user string) string {
		nc := r.dial(t)
		s := pgscript.New(nc)
		nc.Write(startBytes(version30, "user", user))
		_, first := s.Exchange(t, "x")
		_, salt, _ := strings.Cut(first, ",")
		return salt
	}
	a, b := challenge("ghost"), challenge("ghost")
	if a != b || !strings.HasSuffix(a, ",i=4096") {
		t.Errorf("got %q and %q", a, b)
	}
	if real := challenge("alice"); len(real) != len(a) {
		t.Errorf("a real user's challenge is %q, a ghost's %q", real, a)
	}
	if other := challenge("ghost2"); other == a {
		t.Errorf("two ghosts share %q", a)
	}
}

func TestEncryption(t *testing.T) {
	cert := testCertificate(t)
	r := start(t, cert, nil)
	ctx := bounded(t)
	for _, mode := range []string{
		"sslmode=require", "sslmode=require&channel_binding=require", "sslmode=require&channel_binding=disable",
		"sslmode=require&sslnegotiation=direct", "sslmode=disable",
	} {
		c, err := pgx.Connect(ctx, r.url("nodedb", password, mode))
		if err != nil {
			t.Errorf("%s: %v", mode, err)
			continue
		}
		var n int
		if err := c.QueryRow(ctx, "VALUES (1)").Scan(&n); err != nil || n != 1 {
			t.Errorf("%s: got %d, %v", mode, n, err)
		}
		c.Close(ctx)
	}

	// Plaintext that follows an SSLRequest is not treated as part of the encrypted stream.
	nc := r.dial(t)
	nc.Write(append(request(codeSSL), startBytes(version30, "user", "nodedb")...))
	b, _ := io.ReadAll(nc)
	if len(b) == 0 || b[0] != 'S' || strings.Contains(string(b), "SCRAM") {
		t.Errorf("got %q", b)
	}

	// Direct TLS requires ALPN, which keeps out clients of other protocols.
	tc := tls.Client(r.dial(t), &tls.Config{InsecureSkipVerify: true})
	s := pgscript.New(tc)
	if err := tc.Handshake(); err != nil {
		t.Fatal(err)
	}
	expectEnd(t, s, "Error FATAL 08P01 received direct SSL connection request without ALPN protocol negotiation extension\nend\n")
}

// Until the server is ready, every client gets the error that it is starting up.
func TestStarting(t *testing.T) {
	r := start(t, testCertificate(t), nil)
	r.starting.Store(true)
	for _, mode := range []string{"sslmode=disable", "sslmode=require"} {
		_, err := pgx.Connect(bounded(t), r.url("nodedb", password, mode))
		if err == nil || !strings.Contains(err.Error(), "57P03") || !strings.Contains(err.Error(), "starting up") {
			t.Errorf("%s: got %v", mode, err)
		}
	}
	r.starting.Store(false)
	r.connect(t)
}

func TestConnectionLimits(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.MaxConnections, c.Reserved = 3, 1 })
	ctx := bounded(t)
	alice := func() error {
		c, err := pgx.Connect(ctx, r.url("alice", "alice's", "sslmode=disable"))
		if err == nil {
			t.Cleanup(func() { c.Close(context.Background()) })
		}
		return err
	}
	if err := alice(); err != nil {
		t.Fatal(err)
	}
	if err := alice(); err != nil {
		t.Fatal(err)
	}
	if err := alice(); err == nil || !strings.Contains(err.Error(), "reserved") || !strings.Contains(err.Error(), "53300") {
		t.Errorf("got %v", err)
	}
	last := r.connect(t)
	if _, err := pgx.Connect(ctx, r.url("nodedb", password, "sslmode=disable")); err == nil || !strings.Contains(err.Error(), "too many clients") {
		t.Errorf("got %v", err)
	}
	last.Close(ctx)
	r.awaitSessions(t, 2)
	r.connect(t)
}

// Idle unauthenticated connections cannot lock out a client that authenticates. Those that are
// evicted for it receive an error.
func TestSilentClients(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.MaxConnections, c.Reserved = 3, 0 })
	var silent []*script
	for range 3 {
		silent = append(silent, pgscript.New(r.dial(t)))
	}
	for i := range 3 {
		r.connect(t)
		expectEnd(t, silent[i], "Error FATAL 53300 sorry, too many clients already hint=Close connections or raise the limit.\nend\n")
		silent = append(silent, pgscript.New(r.dial(t)))
	}
}

// Up to MaxConnections clients can be in the handshake at the same time.
func TestAllAtOnce(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.MaxConnections = 300 })
	var all []net.Conn
	for range 300 {
		nc := r.dial(t)
		nc.Write(startBytes(version30, "user", "nodedb"))
		all = append(all, nc)
	}
	for i, nc := range all {
		var b [1]byte
		if _, err := io.ReadFull(nc, b[:]); err != nil || b[0] != 'R' {
			t.Fatalf("client %d is not asked for its password: %q, %v", i, b, err)
		}
	}
}

func TestSlowStart(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.StartTimeout = 50 * time.Millisecond })
	nc := r.dial(t)
	nc.Write([]byte{0, 0})
	if _, err := io.ReadAll(nc); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Error(err)
	}
}
