package redis

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

// tool runs redis-cli or redis-benchmark and returns all of its output.
func (s *server) tool(t *testing.T, program, input string, args ...string) string {
	t.Helper()
	host, port, _ := net.SplitHostPort(s.addr)
	first := []string{"-h", host, "-p", port, "-a", password}
	if program == "redis-cli" {
		first = append(first, "--no-auth-warning")
	}
	c := exec.CommandContext(bounded(t), peer.Find(t, program), append(first, args...)...)
	c.Stdin, c.Env = strings.NewReader(input), []string{"HOME=" + t.TempDir()}
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return string(out)
}

func TestRedisCLI(t *testing.T) {
	t.Parallel()
	s := start(t)
	script := filepath.Join(t.TempDir(), "add.lua")
	if err := os.WriteFile(script, []byte("return redis.call('INCRBY', KEYS[1], ARGV[1])"), 0o644); err != nil {
		t.Fatal(err)
	}
	var load strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&load, "SET key:%d %d\r\n*3\r\n$5\r\nRPUSH\r\n$4\r\nlong\r\n$1\r\nx\r\n", i, i)
	}
	for _, c := range []struct{ name, input, args, want string }{
		{"a command", "", "SET greeting hello", "OK\n"},
		{"databases are apart", "", "-n 2 --no-raw GET greeting", "(nil)\n"},
		{"by name", "", "--user " + user + " GET greeting", "hello\n"},
		{"lines", "HSET h a 1\nMULTI\nINCR n\nLPOP n\nEXEC\n", "--no-raw", "(integer) 1\nOK\nQUEUED\nQUEUED\n1) (integer) 1\n2) (error) WRONGTYPE"},
		{"RESP3", "", "-3 --no-raw HGETALL h", `1# "a" => "1"`},
		{"a value from the input", "a\x00b", "-x SET binary", "OK\n"},
		{"a script", "", "--eval " + script + " n , 41", "42\n"},
		{"mass insertion", load.String(), "--pipe", "errors: 0, replies: 6000\n"},
		{"the largest keys", "", "--bigkeys", `Biggest   list found '"long"' has 3000 items`},
		{"keys by memory", "", "--memkeys", `Biggest   list found '"long"'`},
		{"INFO", "", "INFO keyspace", "db0:keys=3005,expires=0"},
	} {
		if got := s.tool(t, "redis-cli", c.input, strings.Fields(c.args)...); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q in it", c.name, got, c.want)
		}
	}
	keys := strings.Fields(s.tool(t, "redis-cli", "", "--scan", "--pattern", "key:1*"))
	if slices.Sort(keys); len(slices.Compact(keys)) != 1111 {
		t.Errorf("--scan has found %d keys, want 1111", len(slices.Compact(keys)))
	}
}

// redis-benchmark exits at the first error reply.
func TestRedisBenchmark(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, args := range []string{"-c 10 -n 100", "-c 4 -n 256 -P 16 -r 1000"} {
		out := s.tool(t, "redis-benchmark", "", append(strings.Fields(args), "--csv")...)
		if lines := strings.Split(strings.TrimSpace(out), "\n"); len(lines) != 21 || strings.Contains(out, "WARNING") {
			t.Errorf("%s: want a heading and 20 results, got\n%s", args, out)
		}
	}
}
