package peer

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// Redis starts a redis-server without persistence and returns its host:port. args are extra
// arguments, for example "--hz", "100". The server stops when the test ends. The test is skipped if
// Redis is not installed.
func Redis(t testing.TB, args ...string) string {
	t.Helper()
	program, port := Find(t, "redis-server"), strconv.Itoa(Port(t))
	server := exec.Command(program, append([]string{"--bind", "127.0.0.1", "--port", port, "--save", ""}, args...)...)
	// The order of SORT ALPHA depends on the locale.
	server.Dir, server.Env = t.TempDir(), append(os.Environ(), "LC_ALL=C")
	startServer(t, server, "Ready to accept connections", os.Kill)
	return "127.0.0.1:" + port
}
