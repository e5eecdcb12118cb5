package peer

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// Postgres is a PostgreSQL server that belongs to a test.
type Postgres struct {
	Addr           string // host:port
	User, Database string
}

// DSN returns the server's connection string.
func (p *Postgres) DSN() string {
	return fmt.Sprintf("postgres://%s@%s/%s?sslmode=disable", p.User, p.Addr, p.Database)
}

// SkipUnlessLivePostgres skips a test whose result depends on the installed release of
// PostgreSQL, so that a new point release cannot break `make test`. The test runs with
// NODEDB_TEST_LONG, which `make ci` sets, and whenever the -run flag selects tests.
func SkipUnlessLivePostgres(t testing.TB) {
	t.Helper()
	if run := flag.Lookup("test.run"); length.Sample() && run != nil && run.Value.String() == "" {
		t.Skip("depends on the installed PostgreSQL: runs with NODEDB_TEST_LONG=1 or -run")
	}
}

// StartPostgres starts a PostgreSQL 15 in a temporary directory, with the user and
// database "nodedb", no password, collation C, and the given settings
// ("name=value"). It stops when the test ends. The test is skipped if PostgreSQL is
// missing, and under the conditions of [SkipUnlessLivePostgres].
func StartPostgres(t testing.TB, settings ...string) *Postgres {
	t.Helper()
	SkipUnlessLivePostgres(t)
	bin := filepath.Dir(Find(t, "initdb"))
	if found := "/usr/lib/postgresql/15/bin"; isDir(found) {
		bin = found
	}
	dir, err := os.MkdirTemp("", "nodedb-pg-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	attr := &syscall.SysProcAttr{}
	if os.Getuid() == 0 {
		// PostgreSQL refuses to run as root.
		u, err := user.Lookup("nobody")
		if err != nil {
			t.Fatal(err)
		}
		uid, _ := strconv.Atoi(u.Uid)
		gid, _ := strconv.Atoi(u.Gid)
		if err := os.Chown(dir, uid, gid); err != nil {
			t.Fatal(err)
		}
		attr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	command := func(name string, args ...string) *exec.Cmd {
		c := exec.Command(filepath.Join(bin, name), args...)
		c.SysProcAttr, c.Dir, c.Env = attr, dir, append(os.Environ(), "HOME="+dir, "LC_ALL=C.UTF-8")
		return c
	}
	data := filepath.Join(dir, "data")
	if out, err := command("initdb", "-D", data, "-U", "nodedb", "-A", "trust", "-E", "UTF8", "--locale=C", "--lc-ctype=C.UTF-8", "-N").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	port := strconv.Itoa(Port(t))
	args := []string{"-D", data, "-p", port, "-h", "127.0.0.1", "-k", dir}
	for _, s := range settings {
		args = append(args, "-c", s)
	}
	server := command("postgres", args...)
	startServer(t, server, "ready to accept connections", syscall.SIGQUIT)
	if out, err := command("createdb", "-h", "127.0.0.1", "-p", port, "-U", "nodedb", "nodedb").CombinedOutput(); err != nil {
		t.Fatalf("createdb: %v\n%s", err, out)
	}
	return &Postgres{Addr: "127.0.0.1:" + port, User: "nodedb", Database: "nodedb"}
}

// startServer starts a server and waits until it logs a line containing words, which means that it
// accepts connections. The server receives the signal end when the test ends.
func startServer(t testing.TB, server *exec.Cmd, words string, end os.Signal) {
	t.Helper()
	log, err := server.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	server.Stdout = server.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ready := make(chan bool, 1)
	read := make(chan struct{})
	var said strings.Builder // the output until the server is ready
	go func() {
		defer close(read)
		lines := bufio.NewScanner(log)
		for lines.Scan() {
			fmt.Fprintln(&said, lines.Text())
			if strings.Contains(lines.Text(), words) {
				ready <- true
				io.Copy(io.Discard, log)
				return
			}
		}
		ready <- false
	}()
	t.Cleanup(func() {
		server.Process.Signal(end)
		<-read
		server.Wait()
	})
	if !<-ready {
		t.Fatalf("%s exited before it was ready:\n%s", server.Path, said.String())
	}
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
