package fault

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// server is a nodedb process running on a data directory.
type server struct {
	*cluster.Run
	t    testing.TB
	addr string
	out  strings.Builder // its output; complete once it has exited
}

// freeAddr returns an address that is reserved for the test.
func freeAddr(t testing.TB) string { return fmt.Sprintf("127.0.0.1:%d", peer.Port(t)) }

// launch starts the program on dir.
func launch(t testing.TB, dir, addr string, args ...string) *server {
	t.Helper()
	bin, err := cluster.Binary()
	if err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, addr: addr}
	s.Run, err = cluster.Launch(bin, []string{"NODEDB_PASSWORD=sesame"}, func(line string) { s.out.WriteString(line + "\n") },
		append([]string{"start", "--data", dir, "--listen", addr, "--metrics", ""}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// serve starts the program on dir and waits until it is ready.
func serve(t testing.TB, dir, addr string, args ...string) *server {
	t.Helper()
	s := launch(t, dir, addr, args...)
	if err := s.AwaitReady(); err != nil {
		s.Kill()
		t.Fatalf("the server: %v\n%s", err, s.out.String())
	}
	return s
}

// stop shuts the server down gracefully and waits until it has exited.
func (s *server) stop() {
	s.t.Helper()
	if err := s.Stop(); err != nil {
		s.t.Fatalf("the server: %v\n%s", err, s.out.String())
	}
}

// pool returns connections to the server.
func (s *server) pool(n int32) *pgxpool.Pool {
	s.t.Helper()
	cfg, err := pgxpool.ParseConfig(fmt.Sprintf("postgres://nodedb:sesame@%s/nodedb?sslmode=disable&connect_timeout=10", s.addr))
	if err != nil {
		s.t.Fatal(err)
	}
	cfg.MaxConns = n
	p, err := pgxpool.NewWithConfig(context.Background(), cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

// one runs a query that returns a single value, and returns that value.
func one[T any](t testing.TB, p *pgxpool.Pool, sql string, args ...any) (v T) {
	t.Helper()
	if err := p.QueryRow(context.Background(), sql, args...).Scan(&v); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return v
}

func mustExec(t testing.TB, p *pgxpool.Pool, sql string, args ...any) {
	t.Helper()
	if _, err := p.Exec(context.Background(), sql, args...); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}
