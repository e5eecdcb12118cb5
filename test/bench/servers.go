package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	"nodedb.internal/test/cluster"
)

// server is a database under load: NodeDB or the reference PostgreSQL.
type server struct {
	name string
	args []string // connection arguments for psql and pgbench
	db   string
	env  []string
	pid  int
	stop func()
}

// pair holds a NodeDB server and a PostgreSQL 15 server on the same disk, both with durable writes.
type pair struct{ ours, reference *server }

func (p *pair) stop() {
	for _, s := range []*server{p.ours, p.reference} {
		if s != nil && s.stop != nil {
			s.stop()
		}
	}
}

// startPair starts NodeDB and PostgreSQL, each in its own directory.
func startPair(dir string) (*pair, error) {
	if _, err := pgProgram("pgbench"); err != nil {
		return nil, err
	}
	p := &pair{}
	var err error
	if p.reference, err = startPostgres(filepath.Join(dir, "pg")); err != nil {
		return nil, err
	}
	if p.ours, err = startNodeDB(dir); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

// pgProgram returns the path of a PostgreSQL program.
func pgProgram(name string) (string, error) {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		sort.Strings(found)
		return found[len(found)-1], nil
	}
	if path, err := exec.LookPath(name); err == nil {
		return path, nil
	}
	return "", skipped(name + " is missing (Debian: postgresql-15)")
}

func freePort() (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer ln.Close()
	_, port, err := net.SplitHostPort(ln.Addr().String())
	return port, err
}

// startNodeDB starts `nodedb start` and waits until it is ready.
func startNodeDB(dir string, more ...string) (*server, error) {
	bin, err := cluster.Binary()
	if err != nil {
		return nil, err
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(bin, "start", "--data", filepath.Join(dir, "nodedb"), "--listen", "127.0.0.1:"+port, "--metrics", "")
	cmd.Args = append(cmd.Args, more...)
	cmd.Env = append(os.Environ(), "NODEDB_PASSWORD=bench")
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ready := make(chan bool, 1)
	go func() {
		for sc := bufio.NewScanner(out); sc.Scan(); {
			if strings.Contains(sc.Text(), "is ready") {
				ready <- true
			}
		}
		ready <- false
	}()
	s := &server{
		name: "nodedb", args: []string{"-h", "127.0.0.1", "-p", port, "-U", "nodedb"}, db: "nodedb",
		// pgbench uses TLS if the server offers it, and PostgreSQL does not by default.
		env: []string{"PGPASSWORD=bench", "PGSSLMODE=disable"}, pid: cmd.Process.Pid,
		stop: func() {
			cmd.Process.Signal(syscall.SIGTERM)
			cmd.Wait()
		},
	}
	select {
	case ok := <-ready:
		if ok {
			return s, nil
		}
	case <-time.After(time.Minute):
	}
	s.stop()
	return nil, fmt.Errorf("nodedb did not become ready")
}

// startPostgres creates and starts a PostgreSQL with default settings, which are durable. more is
// added to its command line.
func startPostgres(dir string, more ...string) (*server, error) {
	initdb, err := pgProgram("initdb")
	if err != nil {
		return nil, err
	}
	postgres, err := pgProgram("postgres")
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	as, err := unprivilegedAttrs(dir)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(initdb, "-D", filepath.Join(dir, "data"), "-A", "trust", "-U", "postgres", "--no-instructions")
	cmd.SysProcAttr = as
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initdb: %w\n%s", err, out)
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	cmd = exec.Command(postgres, "-D", filepath.Join(dir, "data"), "-p", port, "-k", dir,
		"-c", "listen_addresses=127.0.0.1", "-c", "max_connections=200")
	cmd.Args = append(cmd.Args, more...)
	cmd.SysProcAttr = as
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s := &server{
		name: "postgresql", args: []string{"-h", "127.0.0.1", "-p", port, "-U", "postgres"}, db: "postgres",
		env: []string{"PGSSLMODE=disable"},
		stop: func() {
			cmd.Process.Signal(syscall.SIGINT)
			cmd.Wait()
		},
	}
	for until := time.Now().Add(30 * time.Second); ; {
		if err = s.runPsql("SELECT 1"); err == nil {
			return s, nil
		}
		if time.Now().After(until) {
			s.stop()
			return nil, err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// unprivilegedAttrs returns the attributes with which root starts PostgreSQL, which refuses to run as
// root. It runs as the user postgres, which becomes the owner of dir.
func unprivilegedAttrs(dir string) (*syscall.SysProcAttr, error) {
	if os.Getuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return nil, skipped("root needs the user postgres to run PostgreSQL")
	}
	uid, err := strconv.Atoi(u.Uid)
	if err != nil {
		return nil, err
	}
	gid, err := strconv.Atoi(u.Gid)
	if err != nil {
		return nil, err
	}
	if err := os.Chown(dir, uid, gid); err != nil {
		return nil, err
	}
	// That user must be able to traverse the parent directories.
	for d := filepath.Dir(dir); strings.Contains(filepath.Base(d), "nodedb-bench-"); d = filepath.Dir(d) {
		if err := os.Chmod(d, 0o755); err != nil {
			return nil, err
		}
	}
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}, nil
}

// runPsql runs statements on the server with psql.
func (s *server) runPsql(sql ...string) error {
	_, err := s.askPsql(sql...)
	return err
}

// askPsql is like runPsql, and returns the rows that psql prints.
func (s *server) askPsql(sql ...string) (string, error) {
	psql, err := pgProgram("psql")
	if err != nil {
		return "", err
	}
	args := append([]string{"-q", "-X", "-A", "-t", "-v", "ON_ERROR_STOP=1"}, s.args...)
	for _, q := range sql {
		args = append(args, "-c", q)
	}
	cmd := exec.Command(psql, append(args, s.db)...)
	cmd.Env = append(os.Environ(), s.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: psql: %w\n%s", s.name, err, out)
	}
	return string(out), nil
}

// runPgbench runs pgbench and returns its output.
func (s *server) runPgbench(args ...string) ([]byte, error) {
	bin, err := pgProgram("pgbench")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(bin, append(append(args, s.args...), s.db)...)
	cmd.Env = append(os.Environ(), s.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: pgbench: %w\n%s", s.name, err, out)
	}
	return out, nil
}

// measurePgbench runs a script for the given number of seconds, and returns the transactions per second
// and the mean latency in ms. Without a script it runs the built-in TPC-B.
func (s *server) measurePgbench(script string, clients int, mode string, seconds int) (tps, ms float64, err error) {
	args := []string{"-n", "-M", mode, "-c", strconv.Itoa(clients), "-j", "1", "-T", strconv.Itoa(seconds)}
	if script != "" {
		args = append(args, "-f", script)
	}
	out, err := s.runPgbench(args...)
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(out)) {
		fmt.Sscanf(line, "tps = %f", &tps)
		fmt.Sscanf(line, "latency average = %f", &ms)
		if strings.HasPrefix(line, "number of failed transactions:") && !strings.Contains(line, ": 0 ") {
			return 0, 0, fmt.Errorf("%s: pgbench: %s", s.name, line)
		}
	}
	if tps == 0 {
		return 0, 0, fmt.Errorf("%s: pgbench printed no rate:\n%s", s.name, out)
	}
	return tps, ms, nil
}
