package badinput

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
)

// waitTimeout is the timeout for anything that must finish. It never affects the result for a working
// server.
const waitTimeout = 90 * time.Second

// memoryLimit is the most memory that the server may use, whatever it receives. It covers the
// cache, the memory for long messages, and the working memory of a few statements.
const memoryLimit = 1 << 30

// serve is the environment variable that is set in the child process that a test starts as its
// server.
const serve = "NODEDB_TEST_BADINPUT_SERVE"

func TestMain(m *testing.M) {
	if os.Getenv(serve) != "" {
		if err := run(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// run runs a server until standard input is closed.
func run() error {
	db, err := embedded.Start(embedded.Config{Dir: os.Getenv(serve), StartTimeout: time.Minute})
	if err != nil {
		return err
	}
	fmt.Println(db.DSN())
	io.Copy(io.Discard, os.Stdin)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return db.Stop(ctx)
}

// server is a database that runs in a separate process.
type server struct {
	t   *testing.T
	dsn string
	cmd *exec.Cmd
}

func start(t *testing.T) *server {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), serve+"="+t.TempDir())
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = &tail{t: t}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		cmd.Process.Kill()
		t.Fatalf("server: %v, %v", err, cmd.Wait())
	}
	s := &server{t: t, dsn: strings.TrimSpace(line), cmd: cmd}
	t.Cleanup(func() {
		if peak := s.peak(); peak > memoryLimit {
			t.Errorf("the server took up to %d MiB", peak>>20)
		} else {
			t.Logf("the server took up to %d MiB", peak>>20)
		}
		stdin.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the server did not shut down cleanly: %v", err)
		}
	})
	return s
}

// tail logs the server's error output, such as a panic.
type tail struct {
	mu sync.Mutex
	t  *testing.T
	n  int
}

func (w *tail) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.n < 20_000 {
		w.t.Logf("server: %s", p[:min(len(p), 20_000)])
	}
	w.n += len(p)
	return len(p), nil
}

// peak returns the server's peak memory usage in bytes.
func (s *server) peak() uint64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	if err != nil {
		return 0 // not Linux
	}
	for _, line := range strings.Split(string(text), "\n") {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == "VmHWM:" {
			kb, err := strconv.ParseUint(f[1], 10, 64)
			if err != nil {
				s.t.Fatal(err)
			}
			return kb << 10
		}
	}
	return 0
}

// addr is where the server listens.
func (s *server) addr() string {
	c, err := pgx.ParseConfig(s.dsn)
	if err != nil {
		s.t.Fatal(err)
	}
	return net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port)))
}

// connect opens a session without encryption.
func (s *server) connect() *pgx.Conn {
	s.t.Helper()
	c, err := s.tryConnect()
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func (s *server) tryConnect() (*pgx.Conn, error) {
	cfg, err := pgx.ParseConfig(s.dsn)
	if err != nil {
		return nil, err
	}
	cfg.TLSConfig, cfg.Fallbacks = nil, nil
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return pgx.ConnectConfig(ctx, cfg)
}

// raw opens a session and returns its socket, so that the test can send arbitrary messages.
func (s *server) raw() net.Conn {
	s.t.Helper()
	pc := s.connect().PgConn()
	if err := pc.SyncConn(s.t.Context()); err != nil { // after a slow write pgx reads in the background
		s.t.Fatal(err)
	}
	h, err := pc.Hijack()
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { h.Conn.Close() })
	h.Conn.SetDeadline(time.Now().Add(waitTimeout))
	return h.Conn
}

// dial opens a socket without starting a session.
func (s *server) dial() net.Conn {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitTimeout))
	return c
}

// alive checks that another client can still write and read a row.
func (s *server) alive() {
	s.t.Helper()
	c, err := s.tryConnect()
	if err != nil {
		s.t.Fatalf("nobody can connect any more: %v", err)
	}
	defer c.Close(context.Background())
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	for _, text := range []string{
		"CREATE TABLE IF NOT EXISTS alive (id int PRIMARY KEY, n int)",
		"INSERT INTO alive VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = alive.n + 1",
	} {
		if _, err := c.Exec(ctx, text); err != nil {
			s.t.Fatalf("%s: %v", text, err)
		}
	}
	var n int
	if err := c.QueryRow(ctx, "SELECT n FROM alive WHERE id = 1").Scan(&n); err != nil || n < 1 {
		s.t.Fatalf("got %d, %v", n, err)
	}
}

// message builds a protocol message. Kind 0 builds one without a type byte.
func message(kind byte, body string) []byte {
	var b []byte
	if kind != 0 {
		b = append(b, kind)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(body)+4))
	return append(b, body...)
}

// messageWithLength builds a message whose header declares n bytes, whatever the actual length of body.
func messageWithLength(kind byte, n uint32, body string) []byte {
	var b []byte
	if kind != 0 {
		b = append(b, kind)
	}
	return append(binary.BigEndian.AppendUint32(b, n), body...)
}

// state returns the SQLSTATE of err, or "" if it has none.
func state(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// readResponse reads until the server closes the connection or sends ReadyForQuery. It returns the
// SQLSTATE of the first error and whether the connection was closed.
func readResponse(c net.Conn) (sqlstate string, closed bool, err error) {
	r := bufio.NewReader(c)
	for {
		var head [5]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			var timeout net.Error
			if errors.As(err, &timeout) && timeout.Timeout() {
				return sqlstate, false, errors.New("neither answer nor end")
			}
			return sqlstate, true, nil
		}
		n := binary.BigEndian.Uint32(head[1:])
		if n < 4 || n > 1<<28 {
			return sqlstate, false, fmt.Errorf("message %q of %d bytes", head[0], n)
		}
		body := make([]byte, n-4)
		if _, err := io.ReadFull(r, body); err != nil {
			return sqlstate, true, nil
		}
		switch head[0] {
		case 'E':
			if sqlstate == "" {
				for _, f := range strings.Split(string(body), "\x00") {
					if strings.HasPrefix(f, "C") {
						sqlstate = f[1:]
					}
				}
			}
		case 'Z':
			return sqlstate, false, nil
		}
	}
}
