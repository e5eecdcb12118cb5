package pgwire

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/goleak"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/schema/catalog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	password    = "geheim"
	scramRounds = 4096
)

// verifier returns the SCRAM verifier of a password, in PostgreSQL's format.
func verifier(password string) string {
	salt := []byte("0123456789abcdef")
	salted, err := pbkdf2.Key(sha256.New, password, salt, scramRounds, sha256.Size)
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
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", scramRounds, b64(salt), b64(stored[:]), b64(mac(salted, "Server Key")))
}

func users() *catalog.Snapshot {
	return catalog.Edit(nil).
		PutUser(&catalog.User{ID: 10, Name: "nodedb", Superuser: true, SCRAM: verifier(password)}).
		PutUser(&catalog.User{ID: 20000, Name: "alice", SCRAM: verifier("alice's")}).
		PutUser(&catalog.User{ID: 20001, Name: "nopass"}).
		Snapshot(1)
}

// rig is a running server that uses a fake gateway.
type rig struct {
	*server
	starting *atomic.Bool
	gw       *fakegateway.Gateway
	stop     func() // drains the server and waits until it has stopped
}

// start starts a server. change may modify its settings, and cert may be nil.
func start(t testing.TB, cert *tls.Certificate, change func(*listener.Config)) *rig {
	t.Helper()
	cfg := listener.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	if change != nil {
		change(&cfg)
	}
	gw := fakegateway.New()
	snap := users()
	starting := new(atomic.Bool)
	s, err := newServer(cfg, listener.Options{
		Gateway: gw, Catalog: func() *catalog.Snapshot { return snap }, Certificate: cert,
		Ready: func() bool { return !starting.Load() },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Listen(cfg.Addr); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx, context.Background()) }()
	stopped := false
	r := &rig{server: s, starting: starting, gw: gw}
	r.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(r.stop)
	return r
}

func (r *rig) url(user, pass, more string) string {
	u := "postgres://" + user
	if pass != "" {
		u += ":" + pass
	}
	return u + "@" + r.Addr().String() + "/nodedb?connect_timeout=10&" + more
}

func (r *rig) connect(t testing.TB) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(bounded(t), r.url("nodedb", password, "sslmode=disable"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// bounded returns a context with a timeout, so that a test fails instead of hanging.
func bounded(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// dial opens a plain TCP connection to the server.
func (r *rig) dial(t testing.TB) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", r.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	nc.SetDeadline(time.Now().Add(20 * time.Second))
	t.Cleanup(func() { nc.Close() })
	return nc
}

func TestPgx(t *testing.T) {
	r := start(t, nil, nil)
	c := r.connect(t)
	ctx := bounded(t)
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeCacheStatement, pgx.QueryExecModeDescribeExec, pgx.QueryExecModeExec,
	} {
		var n int
		var s string
		if err := c.QueryRow(ctx, "VALUES (7, 'x')", mode).Scan(&n, &s); err != nil || n != 7 || s != "x" {
			t.Errorf("mode %v: got %d, %q, %v", mode, n, s, err)
		}
	}
	tag, err := c.Exec(ctx, "TAG INSERT 0 3")
	if err != nil || tag.String() != "INSERT 0 3" {
		t.Errorf("got %q, %v", tag, err)
	}
	_, err = c.Exec(ctx, "FAIL unique_violation")
	if e, ok := err.(*pgconn.PgError); !ok || e.Code != "23505" || e.Position != 1 {
		t.Errorf("got %v", err)
	}
	rows, err := c.Query(ctx, "ROWS 1000")
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for rows.Next() {
		var i int
		var s string
		if err := rows.Scan(&i, &s); err != nil || i != n || s != fmt.Sprint("row ", n) {
			t.Fatalf("row %d: got %d, %q, %v", n, i, s, err)
		}
		n++
	}
	if rows.Err() != nil || n != 1000 {
		t.Errorf("got %d rows, %v", n, rows.Err())
	}
}
