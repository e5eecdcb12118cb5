package rpcclient_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process/control"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// member is a fake membership process that implements Join and binds names to keys.
type member struct {
	membershipv1.UnimplementedClusterServiceServer
	token     pki.Token
	admission *pki.Admission
	keys      *pki.Keyring
	addr      string

	mu        sync.Mutex // guards all below
	authority *pki.CA
	trusted   []*x509.Certificate
	names     map[string]string
	seen      []*membershipv1.JoinRequest
	fails     int // number of calls that fail before one succeeds
}

func (m *member) Join(ctx context.Context, r *membershipv1.JoinRequest) (*membershipv1.JoinResponse, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fails--; m.fails >= 0 {
		return nil, dberr.New(dberr.CannotConnectNow, "the metadata group has no leader")
	}
	request := r.CertificateRequest
	if len(request) == 0 {
		request = nil
	}
	g, err := m.admission.Admit(pki.Application{
		Peer: control.PeerCertificate(ctx), Token: r.Token, Role: pki.Role(r.Role), Node: r.Node, Request: request,
	})
	if err != nil {
		return nil, err
	}
	if key := m.names[r.Node]; key != "" && key != g.Key {
		return nil, dberr.New(dberr.DuplicateObject, "node %q already exists with a different key", r.Node)
	}
	m.names[r.Node] = g.Key
	m.seen = append(m.seen, r)
	resp := &membershipv1.JoinResponse{Cluster: g.Identity.Cluster, Authorities: g.CAs()}
	resp.Certificate, err = g.Sign()
	return resp, err
}

func (m *member) last() *membershipv1.JoinRequest {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seen[len(m.seen)-1]
}

func (m *member) joins() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.seen)
}

// start runs a membership process that uses the CA a.
func start(t *testing.T, a *pki.CA, trust ...*pki.CA) *member {
	t.Helper()
	m := &member{token: pki.NewToken(a), names: map[string]string{}, keys: pki.NewKeyring(nil)}
	m.change(t, a, append([]*pki.CA{a}, trust...)...)
	m.admission = &pki.Admission{
		CA:      func() *pki.CA { return m.authority },
		Tokens:  func() []pki.Token { return []pki.Token{m.token} },
		Trusted: func() []*x509.Certificate { return m.trusted },
	}
	seq := lifecycle.NewSequencer(nil)
	s := control.New(control.Config{Addr: "127.0.0.1:0", Keys: m.keys}, control.Probes{Startup: seq.Snapshot, Draining: func() bool { return false }})
	s.Register(func(r grpc.ServiceRegistrar) { membershipv1.RegisterClusterServiceServer(r, m) })
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	m.addr = s.Addr()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return m
}

// change replaces the signing CA and the trusted CAs.
func (m *member) change(t *testing.T, signer *pki.CA, trusted ...*pki.CA) {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := signer.Issue(pki.Identity{Cluster: signer.Cluster(), Role: pki.Membership, Node: "m1"}, key.Public(), pki.LocalNames(), time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c := &pki.Credentials{Key: key, Leaf: leaf}
	for _, a := range trusted {
		c.CAs = append(c.CAs, a.Certificate())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.authority, m.trusted = signer, c.CAs
	if err := m.keys.Install(c); err != nil {
		t.Fatal(err)
	}
}

func authority(t *testing.T, cluster string) *pki.CA {
	t.Helper()
	a, err := pki.NewCA(cluster, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// lines is a log buffer in which a test can wait for text to appear.
type lines struct {
	mu    sync.Mutex // guards buf
	buf   bytes.Buffer
	wrote chan struct{}
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf.Write(b)
	select {
	case l.wrote <- struct{}{}:
	default:
	}
	return len(b), nil
}

// forget empties the log.
func (l *lines) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf.Reset()
}

// await waits until text has been logged.
func (l *lines) await(t *testing.T, text string) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		l.mu.Lock()
		all := l.buf.String()
		l.mu.Unlock()
		if strings.Contains(all, text) {
			return
		}
		select {
		case <-l.wrote:
		case <-deadline:
			t.Fatalf("%q is not logged:\n%s", text, all)
		}
	}
}

// joiner returns a Joiner and its log, as for a process that starts in dir.
func joiner(dir, token string, addrs ...string) (*rpcclient.Joiner, *lines) {
	log := &lines{wrote: make(chan struct{}, 1)}
	return &rpcclient.Joiner{
		Addrs: addrs, Token: token, Role: pki.Storage, Node: "s1", Epoch: 1, Control: "s1:7500", Transport: "s1:7501",
		Names: pki.LocalNames(), Own: pki.Own{Dir: filepath.Join(dir, "certs")}, Keys: pki.NewKeyring(nil),
		Log: slog.New(slog.NewTextHandler(log, nil)),
	}, log
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// Only the first start needs the token. Every start reports the process's current addresses.
func TestJoinAndRestart(t *testing.T) {
	m := start(t, authority(t, "prod"))
	dir := t.TempDir()
	j, _ := joiner(dir, m.token.Text(), m.addr)
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	if id, _ := j.Keys.Identity(); id != (pki.Identity{Cluster: "prod", Role: pki.Storage, Node: "s1"}) {
		t.Errorf("identity %v", id)
	}
	if r := m.last(); r.Token == "" || r.Control != "s1:7500" || r.Transport != "s1:7501" || r.Epoch != 1 {
		t.Errorf("told %v", r)
	}
	first := j.Keys.Credentials().Leaf

	j, _ = joiner(dir, "", m.addr)
	j.Epoch, j.Control = 2, "elsewhere:7500"
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	if !j.Keys.Credentials().Leaf.Equal(first) {
		t.Error("the second start has another certificate")
	}
	if r := m.last(); r.Token != "" || r.Control != "elsewhere:7500" || r.Epoch != 2 || len(r.CertificateRequest) != 0 {
		t.Errorf("told %v", r)
	}
}

// A process that crashes before saving its certificate joins again with the same key. A process
// with a wiped directory counts as a different process.
func TestWhoseNameItIs(t *testing.T) {
	m := start(t, authority(t, "prod"))
	dir := t.TempDir()
	j, _ := joiner(dir, m.token.Text(), m.addr)
	j.Own.Dir = filepath.Join(dir, "certs")
	if _, err := j.Own.Key(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		j, _ := joiner(dir, m.token.Text(), m.addr)
		key, err := j.Own.Key()
		if err != nil {
			t.Fatal(err)
		}
		if err := j.Join(bounded(t)); err != nil {
			t.Fatal(err)
		}
		// Everything except the key is lost.
		dir = t.TempDir()
		if err := keep(filepath.Join(dir, "certs"), j.Own.Dir, "process.key"); err != nil {
			t.Fatal(err)
		}
		again, _ := joiner(dir, "", m.addr)
		if k, err := again.Own.Key(); err != nil || pki.KeyID(k.Public()) != pki.KeyID(key.Public()) {
			t.Fatalf("another key: %v", err)
		}
	}
	wiped, _ := joiner(t.TempDir(), m.token.Text(), m.addr)
	if err := wiped.Join(bounded(t)); !errors.Is(err, dberr.DuplicateObject) {
		t.Errorf("a wiped directory under its old name: %v", err)
	}
	wiped.Node = "s2"
	if err := wiped.Join(bounded(t)); err != nil {
		t.Errorf("a wiped directory under a new name: %v", err)
	}
}

// A permanent rejection is reported immediately, with its reason.
func TestJoinThatIsRefused(t *testing.T) {
	a := authority(t, "prod")
	m := start(t, a)
	other := start(t, authority(t, "prod"))
	joined := t.TempDir()
	j, _ := joiner(joined, m.token.Text(), m.addr)
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, dir, token string
		change           func(*rpcclient.Joiner)
		want             string
	}{
		{"wrong secret", "", pki.NewToken(a).Text(), nil, "wrong join token"},
		{"wrong cluster", "", other.token.Text(), nil, "it is another cluster, or the token is out of date"},
		{"no token", "", "", nil, "no join token"},
		{"a token cut off", "", m.token.Text()[:20], nil, "not copied whole"},
		{"another cluster's data", joined, "", func(j *rpcclient.Joiner) { j.Addrs = []string{other.addr} }, "does not belong to the cluster that issued this process's certificate"},
		{"another node's directory", joined, "", func(j *rpcclient.Joiner) { j.Node = "s2" }, "this process is storage s2"},
		{"no address", "", m.token.Text(), func(j *rpcclient.Joiner) { j.Addrs = nil }, "--join"},
		{"membership by a token", "", m.token.Text(), func(j *rpcclient.Joiner) { j.Role = pki.Membership }, "cannot join with a token"},
	} {
		dir := c.dir
		if dir == "" {
			dir = t.TempDir()
		}
		j, _ := joiner(dir, c.token, m.addr)
		if c.change != nil {
			c.change(j)
		}
		err := j.Join(bounded(t))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
		if c.token != "" && err != nil && strings.Contains(err.Error(), c.token) {
			t.Errorf("%s: the error shows the token", c.name)
		}
	}
}

// Join retries both an unreachable member and one that is not ready.
func TestJoinWaitsForAMember(t *testing.T) {
	m := start(t, authority(t, "prod"))
	m.mu.Lock()
	m.fails = 1
	m.mu.Unlock()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := ln.Addr().String()
	ln.Close()
	j, log := joiner(t.TempDir(), m.token.Text(), nobody, m.addr)
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	log.await(t, "no leader")

	j, log = joiner(t.TempDir(), m.token.Text(), nobody)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- j.Join(ctx) }()
	log.await(t, "waiting for a membership process")
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), nobody) {
		t.Errorf("got %v", err)
	}
}

// A certificate is renewed automatically with the same key, and the trusted CAs are updated.
func TestCertificateIsRenewed(t *testing.T) {
	a, next := authority(t, "prod"), authority(t, "prod")
	m := start(t, a, next)
	dir := t.TempDir()
	j, _ := joiner(dir, m.token.Text(), m.addr)
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	old := j.Keys.Credentials()
	// By this process's clock, two thirds of the certificate's lifetime have passed.
	late := func() time.Time { return pki.RenewAt(old.Leaf).Add(time.Minute) }
	j, log := joiner(dir, "", m.addr)
	j.Now = late
	// The keyring uses the real clock, because the server's certificate is valid for only an hour.
	j.Keys = pki.NewKeyring(nil)
	if err := j.Keys.Install(old); err != nil {
		t.Fatal(err)
	}
	m.mu.Lock()
	m.fails = 1
	m.mu.Unlock()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- j.KeepCertificate(ctx) }()
	log.await(t, "could not renew")
	log.await(t, "certificate renewed")
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	fresh := j.Keys.Credentials()
	if fresh.Leaf.Equal(old.Leaf) || pki.KeyID(fresh.Leaf.PublicKey) != pki.KeyID(old.Leaf.PublicKey) || len(fresh.CAs) != 2 {
		t.Errorf("renewed: other key or no second authority")
	}
	if r := m.last(); r.Token != "" {
		t.Error("the token is needed for a renewal")
	}
	stored, err := j.Own.Load()
	if err != nil || !slices.ContainsFunc(stored.CAs, next.Certificate().Equal) {
		t.Errorf("what was kept: %v", err)
	}
	if m.joins() < 2 {
		t.Errorf("%d joins", m.joins())
	}
}

// A process follows a CA rotation without a restart.
func TestAuthoritiesAreFollowed(t *testing.T) {
	before, after := authority(t, "prod"), authority(t, "prod")
	m := start(t, before)
	j, log := joiner(t.TempDir(), m.token.Text(), m.addr)
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	j.CheckIn = time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- j.KeepCertificate(ctx) }()
	follows := func(signer *pki.CA, trusted ...*pki.CA) {
		t.Helper()
		log.forget()
		m.change(t, signer, trusted...)
		log.await(t, "certificate renewed")
		c := j.Keys.Credentials()
		if err := c.Leaf.CheckSignatureFrom(signer.Certificate()); err != nil || len(c.CAs) != len(trusted) {
			t.Errorf("%d authorities, %v", len(c.CAs), err)
		}
	}
	follows(before, before, after)
	follows(after, after, before)
	follows(after, after)
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A certificate that expired while the process was down is replaced using the token.
func TestCertificateThatHasEnded(t *testing.T) {
	m := start(t, authority(t, "prod"))
	dir := t.TempDir()
	j, _ := joiner(dir, m.token.Text(), m.addr)
	key, err := j.Own.Key()
	if err != nil {
		t.Fatal(err)
	}
	id := pki.Identity{Cluster: "prod", Role: pki.Storage, Node: "s1"}
	ended, err := m.authority.Issue(id, key.Public(), pki.Names{}, time.Minute, time.Now().Add(-time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Own.Save(&pki.Credentials{Key: key, Leaf: ended, CAs: []*x509.Certificate{m.authority.Certificate()}}); err != nil {
		t.Fatal(err)
	}
	if err := j.Join(bounded(t)); err != nil {
		t.Fatal(err)
	}
	if !j.Keys.Credentials().Leaf.NotAfter.After(time.Now()) {
		t.Error("no new certificate")
	}
	without, _ := joiner(dir, "", m.addr)
	if err := without.Own.Save(&pki.Credentials{Key: key, Leaf: ended, CAs: []*x509.Certificate{m.authority.Certificate()}}); err != nil {
		t.Fatal(err)
	}
	if err := without.Join(bounded(t)); err == nil || !strings.Contains(err.Error(), "no join token") {
		t.Errorf("without a token: %v", err)
	}
}

// keep creates a directory that contains a copy of one file.
func keep(dir, from, name string) error {
	b, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), b, 0o600)
}
