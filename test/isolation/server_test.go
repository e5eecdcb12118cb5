package isolation

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// server is a nodedb process running on a data directory.
type server struct {
	addr string
	cmd  *exec.Cmd
	done chan struct{}
}

// freeAddr returns an address that is reserved for the test.
func freeAddr(t testing.TB) string { return fmt.Sprintf("127.0.0.1:%d", peer.Port(t)) }

// serve starts nodedb on dir and waits until it is ready.
func serve(t testing.TB, dir, addr string) *server {
	t.Helper()
	path, err := cluster.Binary()
	if err != nil {
		t.Fatal(err)
	}
	s := &server{addr: addr, done: make(chan struct{})}
	s.cmd = exec.Command(path, "start", "--data", dir, "--listen", addr, "--metrics", "")
	s.cmd.Env = append(os.Environ(), "NODEDB_PASSWORD=sesame")
	r, w := io.Pipe()
	s.cmd.Stdout, s.cmd.Stderr = w, w
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ready := make(chan struct{})
	var out strings.Builder // read only after done is closed
	read := make(chan struct{})
	go func() {
		defer close(read)
		var once sync.Once
		for sc := bufio.NewScanner(r); sc.Scan(); {
			out.WriteString(sc.Text() + "\n")
			if strings.Contains(sc.Text(), "is ready") {
				once.Do(func() { close(ready) })
			}
		}
	}()
	go func() {
		s.cmd.Wait()
		w.Close()
		<-read
		close(s.done)
	}()
	select {
	case <-ready:
	case <-s.done:
		t.Fatalf("the server ended:\n%s", out.String())
	case <-time.After(time.Minute):
		s.kill()
		t.Fatalf("the server is not ready after a minute:\n%s", out.String())
	}
	return s
}

func (s *server) dsn() string {
	return fmt.Sprintf("postgres://nodedb:sesame@%s/nodedb?sslmode=disable&connect_timeout=10", s.addr)
}

// kill simulates a crash with SIGKILL.
func (s *server) kill() {
	s.cmd.Process.Signal(syscall.SIGKILL)
	<-s.done
}
