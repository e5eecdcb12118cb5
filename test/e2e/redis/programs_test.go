package redis

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// Debian's paths. Other interpreters in PATH do not see Debian's packages.
const (
	python   = "/usr/bin/python3"
	packages = "/usr/lib/python3/dist-packages/"
	ruby     = "/usr/bin/ruby"
	gems     = "/usr/share/rubygems-integration/*/specifications/"
)

func TestRedisPy(t *testing.T) {
	need(t, packages+"redis")
	runProgram(t, "redis-py", python, "main.py")
}

func TestCelery(t *testing.T) {
	length.Long(t)
	onlyOnce(t)
	need(t, packages+"redis", packages+"celery")
	runProgram(t, "celery", python, "main.py")
}

func TestSidekiq(t *testing.T) {
	length.Long(t)
	onlyOnce(t)
	need(t, ruby, gems+"sidekiq-[0-9]*")
	runProgram(t, "sidekiq", ruby, "main.rb")
}

func TestRailsCache(t *testing.T) {
	length.Long(t)
	onlyOnce(t)
	need(t, ruby, gems+"activesupport-[0-9]*", gems+"redis-[0-9]*")
	runProgram(t, "rails", ruby, "main.rb")
}

// onlyOnce skips a slow test in the additional passes of CI.
func onlyOnce(t *testing.T) {
	if onCluster || os.Getenv("NODEDB_TEST_TRANSPORT") != "" {
		t.Skip("it runs where neither NODEDB_TEST_CLUSTER nor NODEDB_TEST_TRANSPORT is set")
	}
}

// need skips or fails the test, as peer.Missing does, unless each pattern matches a file.
func need(t *testing.T, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if found, err := filepath.Glob(p); err != nil || len(found) == 0 {
			peer.Missing(t, p)
		}
	}
}

// url returns a URL for database 1, so that clients have to select a database.
func (s *server) url() string { return fmt.Sprintf("redis://%s:%s@%s/1", user, password, s.addr) }

// runProgram runs a program in a copy of its folder, with REDIS_URL set for a new database.
func runProgram(t *testing.T, folder, program string, args ...string) {
	t.Parallel()
	s := start(t)
	c := exec.CommandContext(bounded(t), program, args...)
	c.Dir, c.WaitDelay = t.TempDir(), time.Second
	// Use a process group, so that its workers are killed with it.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	if err := os.CopyFS(c.Dir, os.DirFS(filepath.Join("testdata", folder))); err != nil {
		t.Fatal(err)
	}
	c.Env = []string{"HOME=" + c.Dir, "PATH=/usr/bin", "LC_ALL=C.UTF-8", "REDIS_URL=" + s.url()}
	if out, err := c.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "all is well\n") {
		t.Fatalf("%v\n%s", err, out)
	}
}
