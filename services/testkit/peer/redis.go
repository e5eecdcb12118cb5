package peer

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// Redis starts a redis-server that saves nothing, with further arguments ("--hz", "100"), and returns its
// host:port. It stops when the test ends. Where Redis is missing the test is skipped.
func Redis(t testing.TB, args ...string) string {
	t.Helper()
	program, port := Find(t, "redis-server"), strconv.Itoa(Port(t))
	server := exec.Command(program, append([]string{"--bind", "127.0.0.1", "--port", port, "--save", ""}, args...)...)
	// SORT ALPHA goes by the locale.
	server.Dir, server.Env = t.TempDir(), append(os.Environ(), "LC_ALL=C")
	start(t, server, "Ready to accept connections", os.Kill)
	return "127.0.0.1:" + port
}
