package frontend

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/peer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// backend provides everything that a frontend depends on: a gateway, and a catalog with one user.
type backend struct {
	rpcclient.Membership
	gw   *fakegateway.Gateway
	snap *catalog.Snapshot
	// hold blocks the last startup phase until it is closed.
	hold  chan struct{}
	fails int // number of Watch calls that fail before one succeeds
}

func (b *backend) Name() string { return "backend" }

func (b *backend) Build(env *process.Env) error {
	env.Serve(rpcclient.Membership(b))
	env.Serve(rpcclient.Gateway(b.gw))
	env.Hold(lifecycle.GatewayEnable, "gateway", func(ctx context.Context) error {
		select {
		case <-b.hold:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return nil
}

func (b *backend) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	if b.fails--; b.fails >= 0 {
		return dberr.New(dberr.NoLeader, "no leader yet")
	}
	if err := f(b.snap); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

func verifier(password string) string {
	salt := []byte("0123456789abcdef")
	salted, err := pbkdf2.Key(sha256.New, password, salt, 4096, sha256.Size)
	if err != nil {
		panic(err)
	}
	mac := func(key []byte, s string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(s))
		return h.Sum(nil)
	}
	stored := sha256.Sum256(mac(salted, "Client Key"))
	b64 := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$4096:%s$%s:%s", b64(salt), b64(stored[:]), b64(mac(salted, "Server Key")))
}

func newBackend() *backend {
	return &backend{
		gw:   fakegateway.New(),
		snap: catalog.Edit(nil).PutUser(&catalog.User{ID: 10, Name: "nodedb", Superuser: true, SCRAM: verifier("pw")}).Snapshot(1),
		hold: make(chan struct{}),
	}
}

// run starts a process with a frontend and a backend.
func run(t *testing.T, b *backend, dir string) (*Frontend, *process.Process) {
	t.Helper()
	cfg := DefaultConfig()
	cfg.PG.Addr = "127.0.0.1:0"
	f := With(cfg)
	p, err := process.Start(process.Options{DataDir: dir}, b, f)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := p.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return f, p
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func url(f *Frontend) string {
	return fmt.Sprintf("postgres://nodedb:pw@%s/nodedb?sslmode=require", f.PGAddr())
}

// The port is open from the Boot phase on, and reports that the server is starting until all phases
// have completed.
func TestService(t *testing.T) {
	b := newBackend()
	b.fails = 2
	f, p := run(t, b, t.TempDir())
	ctx := bounded(t)
	for f.PGAddr() == nil {
		if ctx.Err() != nil {
			t.Fatal("the port does not open")
		}
		time.Sleep(time.Millisecond)
	}
	if _, err := pgx.Connect(ctx, url(f)); err == nil || !strings.Contains(err.Error(), "57P03") {
		t.Errorf("got %v", err)
	}
	close(b.hold)
	if err := p.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	c, err := pgx.Connect(ctx, url(f))
	if err != nil {
		t.Fatal(err)
	}
	var n int
	if err := c.QueryRow(ctx, "VALUES (5)").Scan(&n); err != nil || n != 5 {
		t.Errorf("got %d, %v", n, err)
	}
	p.Shutdown()
	if err := p.Wait(); err != nil {
		t.Error(err)
	}
	if _, err := c.Exec(ctx, "VALUES (1)"); err == nil || !strings.Contains(err.Error(), "57P01") {
		t.Errorf("got %v", err)
	}
	c.Close(ctx)
}

// Without --client-ca, a client port does not request client certificates. A cluster process
// therefore cannot log in as a user by presenting its node certificate.
func TestClientCertificatesAreNotAskedFor(t *testing.T) {
	b := newBackend()
	close(b.hold)
	f, p := run(t, b, t.TempDir())
	ctx := bounded(t)
	if err := p.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	for password, want := range map[string]string{"pw": "", "": "password", "wrong": "28P01"} {
		cfg, err := pgx.ParseConfig(strings.Replace(url(f), ":pw@", ":"+password+"@", 1))
		if err != nil {
			t.Fatal(err)
		}
		cfg.TLSConfig = &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			t.Error("a certificate is asked for")
			return &tls.Certificate{}, nil
		}}
		c, err := pgx.ConnectConfig(ctx, cfg)
		if err == nil {
			c.Close(ctx)
		}
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("password %q: got %v, want %q", password, err, want)
		}
	}
}

// A failed startup leaves no open port and no running goroutine.
func TestStartupFails(t *testing.T) {
	b := newBackend()
	cfg := DefaultConfig()
	cfg.PG.Addr = "192.0.2.1:0" // reserved for documentation, so no machine has it
	p, err := process.Start(process.Options{DataDir: t.TempDir()}, b, With(cfg))
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(); err == nil || !strings.Contains(err.Error(), "pgwire socket") {
		t.Errorf("got %v", err)
	}
}

func TestCertificate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "frontend")
	cfg := DefaultConfig()
	now := time.Now()
	a, err := cfg.loadCertificate(dir, now)
	if err != nil {
		t.Fatal(err)
	}
	b, err := cfg.loadCertificate(dir, now)
	if err != nil || string(a.Certificate[0]) != string(b.Certificate[0]) {
		t.Errorf("the second start has another certificate: %v", err)
	}
	leaf, err := x509.ParseCertificate(a.Certificate[0])
	if err != nil || leaf.VerifyHostname("localhost") != nil || leaf.VerifyHostname("127.0.0.1") != nil {
		t.Errorf("the certificate does not name this machine: %v", err)
	}
	info, err := os.Stat(filepath.Join(dir, "tls.pem"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got mode %v, %v", info.Mode(), err)
	}
	if err := os.WriteFile(filepath.Join(dir, "tls.pem"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := cfg.loadCertificate(dir, now); err == nil || !strings.Contains(err.Error(), "tls.pem") {
		t.Errorf("got %v", err)
	}
	cfg.TLS = false
	if c, err := cfg.loadCertificate(dir, now); c != nil || err != nil {
		t.Errorf("got %v, %v", c, err)
	}
	cfg.TLS, cfg.CertFile, cfg.KeyFile = true, "nosuch", "nosuch"
	if _, err := cfg.loadCertificate(dir, now); err == nil {
		t.Error("a certificate that is not there is accepted")
	}
}

func TestSettings(t *testing.T) {
	f := New()
	set := config.NewSet("test")
	f.Configure(set)
	if err := set.Flags().Parse([]string{"--pg-max-message", "1MiB", "--pg-addr", "127.0.0.1:7"}); err != nil {
		t.Fatal(err)
	}
	if err := set.Load("", func(string) (string, bool) { return "", false }); err != nil {
		t.Fatal(err)
	}
	if f.cfg.PG.MaxMessage != 1<<20 || f.cfg.PG.Addr != "127.0.0.1:7" {
		t.Errorf("got %+v", f.cfg.PG)
	}
	for _, change := range []func(*Config){
		func(c *Config) { c.CertFile = "x" },
		func(c *Config) { c.PG.MaxConnections = 3 },
		func(c *Config) { c.PG.MaxMessage = 1 },
		func(c *Config) { c.PG.LargeMemory = 1 },
		func(c *Config) { c.PG.StartTimeout = 0 },
	} {
		c := DefaultConfig()
		change(&c)
		if c.Validate() == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
	if err := New().cfg.Validate(); err != nil {
		t.Error(err)
	}
}

func TestPsql(t *testing.T) {
	program := peer.Find(t, "psql")
	b := newBackend()
	close(b.hold)
	f, p := run(t, b, t.TempDir())
	ctx := bounded(t)
	if err := p.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	host, port, _ := strings.Cut(f.PGAddr().String(), ":")
	locale := "C.UTF-8"
	psql := func(pw, mode, stdin string, args ...string) string {
		cmd := exec.CommandContext(ctx, program, append([]string{"-X", "-A", "-w", "-h", host, "-p", port, "-U", "nodedb", "-d", "nodedb"}, args...)...)
		cmd.Env = append(os.Environ(), "PGPASSWORD="+pw, "PGSSLMODE="+mode, "PGCLIENTENCODING=auto", "LC_ALL="+locale)
		cmd.Stdin = strings.NewReader(stdin)
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	for _, c := range []struct{ pw, mode, sql, want string }{
		{"pw", "disable", "VALUES (1, 'größer')", "column1|column2\n1|größer\n(1 row)\n"},
		{"pw", "require", "VALUES (1)", "column1\n1\n(1 row)\n"},
		{"pw", "disable", "TAG INSERT 0 7", "INSERT 0 7\n"},
		{"pw", "disable", "FAIL undefined_table", "ERROR:  failed as asked\nLINE 1: FAIL undefined_table\n        ^\n"},
		{"pw", "disable", "NOTICE hear", "NOTICE:  hear\nNOTICE\n"},
	} {
		if got := psql(c.pw, c.mode, "", "-c", c.sql); got != c.want {
			t.Errorf("%s: got:\n%swant:\n%s", c.sql, got, c.want)
		}
	}
	locale = "C" // as in a minimal container
	if got := psql("pw", "disable", "", "-t", "-c", "\\encoding", "-c", "VALUES ('größer')"); got != "SQL_ASCII\ngrößer\n" {
		t.Errorf("without a locale: got %s", got)
	}
	if got := psql("wrong", "require", "", "-c", "VALUES (1)"); !strings.Contains(got, `FATAL:  password authentication failed for user "nodedb"`) {
		t.Errorf("got %s", got)
	}
	if got := psql("pw", "disable", "COPY IN FROM STDIN;\n1\ta\n2\tb\n\\.\nCOPY OUT 2;\nBEGIN;\n\\echo :SERVER_VERSION_NUM\nCOMMIT;\n"); got != "COPY 2\n0\trow\n1\trow\nBEGIN\n150000\nCOMMIT\n" {
		t.Errorf("got %s", got)
	}
}
