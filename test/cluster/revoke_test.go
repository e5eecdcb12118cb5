package cluster

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// relay forwards TCP connections while it has a target.
type relay struct {
	net.Listener
	mu     sync.Mutex
	target string
	conns  []net.Conn
}

func newRelay(t *testing.T, addr, target string) *relay {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		t.Skipf("cannot listen at %s: %v", addr, err)
	}
	r := &relay{Listener: ln, target: target}
	t.Cleanup(func() {
		ln.Close()
		r.setTarget("")
	})
	go func() {
		for in, err := ln.Accept(); err == nil; in, err = ln.Accept() {
			r.pass(in)
		}
	}()
	return r
}

func (r *relay) pass(in net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.target == "" {
		in.Close()
		return
	}
	out, err := net.Dial("tcp", r.target)
	if err != nil {
		in.Close()
		return
	}
	r.conns = append(r.conns, in, out)
	go io.Copy(in, out)
	go io.Copy(out, in)
}

// setTarget closes all connections and forwards later ones to target. If target is "", they are closed.
func (r *relay) setTarget(target string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Close()
	}
	r.target, r.conns = target, nil
}

// watched is a session that records its warnings.
type watched struct {
	*pgconn.PgConn
	warnings []string
}

func (p *Process) watched(t *testing.T, user, password string) *watched {
	t.Helper()
	cfg, err := pgconn.ParseConfig(fmt.Sprintf("postgres://%s:%s@%s/nodedb?sslmode=disable", user, password, p.SQL()))
	if err != nil {
		t.Fatal(err)
	}
	w := &watched{}
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { w.warnings = append(w.warnings, n.Severity+": "+n.Message) }
	if w.PgConn, err = pgconn.ConnectConfig(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Conn().Close() })
	return w
}

// runScript runs a script and returns its warnings and error as one string.
func (w *watched) runScript(t *testing.T, sql string) string {
	w.warnings = nil
	if _, err := w.Exec(t.Context(), sql).ReadAll(); err != nil {
		w.warnings = append(w.warnings, err.Error())
	}
	return strings.Join(w.warnings, "\n")
}

// awaitOutput repeats a script until its warnings or error contain want. If want is "", it waits until
// there are none.
func (w *watched) awaitOutput(t *testing.T, sql, want string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		got := w.runScript(t, sql)
		if got == want || want != "" && strings.Contains(got, want) {
			return
		} else if time.Now().After(end) {
			t.Fatalf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestRevokingReachesWhoIsCutOff(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() || clusterMode(t) == containers {
		t.Skip("starts a cluster of processes")
	}
	// The catalog is distributed over TCP. To make that path breakable, the member advertises a
	// dead-end address, so each process can reach it only through its --join address.
	c := Start(t, Config{Members: 1, Storage: 1, Shards: 1, Args: map[string][]string{Membership: {"--replication", "1"}}})
	member, near, front := c.Of(Membership)[0], c.Of(Gateway)[0], c.Of(Frontend)[0]
	newRelay(t, fmt.Sprintf("127.0.0.2:%d", member.control), "")
	member.Stop()
	c.cfg.Args[Membership] = append(c.cfg.Args[Membership], "--advertise", "127.0.0.2")
	member.Start()
	way := newRelay(t, "127.0.0.1:0", member.Control())
	add := func(role string, args ...string) *Process {
		c.cfg.Args[role] = append([]string{"--join", way.Addr().String()}, args...)
		return c.Add(role)
	}
	far, farFront := add(Gateway), add(Frontend)
	leased, leasedFront := add(Gateway, "--rights-lease", "2s"), add(Frontend, "--rights-lease", "2s")
	cutOff := []*Process{far, farFront, leased, leasedFront}

	admin := front.watched(t, "nodedb", Password)
	admin.awaitOutput(t, "CREATE USER ada PASSWORD 'x'; CREATE TABLE t (a int PRIMARY KEY); GRANT ALL ON t TO ada", "")
	admin.awaitOutput(t, "REVOKE DELETE ON t FROM ada", "")
	c.Cut(front, far)
	c.Cut(front, leased)
	c.Cut(farFront, near)
	c.Cut(farFront, leased)
	ada, adaLeased := farFront.watched(t, "ada", "x"), leasedFront.watched(t, "ada", "x")
	const read = "SELECT * FROM t WHERE a = 1"
	ada.awaitOutput(t, read, "")
	adaLeased.awaitOutput(t, read, "")
	admin.awaitOutput(t, "SELECT 1", "")
	check := append([]string{"cluster", "check"}, c.AdminArgs()...)
	if out, err := c.Nodedb(check...); err != nil || !strings.Contains(out, "all processes agree") {
		t.Errorf("the recovery check of a sound cluster: %s: %v", out, err)
	}

	way.setTarget("")
	for _, p := range cutOff {
		c.Cut(p, member)
	}
	const named = "WARNING: the privilege change is committed, but not confirmed by frontend-2, frontend-3, gateway-2, gateway-3:"
	if got := admin.runScript(t, "BEGIN; REVOKE SELECT ON t FROM ada; CREATE TABLE later (); COMMIT"); !strings.HasPrefix(got, named) {
		t.Errorf("REVOKE says %q", got)
	}
	if got := admin.runScript(t, "REVOKE SELECT ON t FROM ada"); !strings.HasPrefix(got, named) {
		t.Errorf("REVOKE once more says %q", got)
	}
	res := ada.ExecParams(t.Context(), "SELECT count(*) FROM pg_class WHERE relname = 'later'", nil, nil, nil, nil).Read()
	if res.Err != nil || string(res.Rows[0][0]) != "0" {
		t.Errorf("the gateway is not cut off: %q, %v", res.Rows, res.Err)
	}
	if got := ada.runScript(t, read); !strings.Contains(got, "42501") {
		t.Errorf("storage answers a gateway that is cut off with %q", got)
	}
	adaLeased.awaitOutput(t, "SELECT 1", "its privilege lease has expired")
	if _, err := pgconn.Connect(t.Context(), "postgres://ada:x@"+leasedFront.SQL()+"/nodedb?sslmode=disable"); err == nil || !strings.Contains(err.Error(), "57P03") {
		t.Errorf("a login without a lease: got %v", err)
	}

	way.setTarget(member.Control())
	c.Heal()
	adaLeased.awaitOutput(t, read, "42501")
	admin.awaitOutput(t, "REVOKE SELECT ON t FROM ada", "")

	verify := []string{"audit", "verify", "--url", c.DSN()}
	out, err := c.Nodedb(verify...)
	head := out[strings.LastIndexByte(strings.TrimSpace(out), '\n')+1:]
	if _, again := c.Nodedb(append(verify, "--head", strings.TrimSpace(head))...); err != nil || again != nil {
		t.Errorf("audit verify: %s: %v, and with its head: %v", out, err, again)
	}
	if out, err := c.Nodedb(append(verify, "--head", "1:"+strings.Repeat("0", 64))...); err == nil || err.Error() != "exit status 3" {
		t.Errorf("audit verify with the head of another log: %s: %v", out, err)
	}
}
