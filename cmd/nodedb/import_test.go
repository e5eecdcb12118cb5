package main

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/redisdiff"
)

// keysAt logs in and returns a function that runs semicolon-separated commands and returns their
// replies on one line.
func keysAt(t *testing.T, addr, password string) func(commands string) string {
	t.Helper()
	c, err := redisdiff.Dial(addr, []string{"AUTH", password})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return func(commands string) string {
		t.Helper()
		var all [][]string
		for one := range strings.SplitSeq(commands, ";") {
			all = append(all, strings.Fields(one))
		}
		replies, err := c.Do(false, all)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(string(replies)), " ")
	}
}

// TestImportOfARedis runs `nodedb import redis` between redis-server and `nodedb start`.
func TestImportOfARedis(t *testing.T) {
	from, to, dir := peer.Redis(t, "--requirepass", "sesame"), fmt.Sprint("127.0.0.1:", peer.Port(t)), t.TempDir()
	in := start(t, dir, "--resp-addr", to)
	password, err := embedded.Password(dir)
	if err != nil {
		t.Fatal(err)
	}
	theirs, ours := keysAt(t, from, "sesame"), keysAt(t, to, password)
	imports := func(wantCode int, wantOut, wantErrs string, flags ...string) {
		t.Helper()
		out, errs, code := run(t, append([]string{"import", "redis", from, "--to", to, "--data", dir}, flags...)...)
		if code != wantCode || !strings.HasPrefix(out, wantOut) || !strings.Contains(errs, wantErrs) {
			t.Fatalf("%v: exit code %d, %q, %q; want %d, %q, %q", flags, code, out, errs, wantCode, wantOut, wantErrs)
		}
	}
	has := func(commands, want string) {
		t.Helper()
		if got := ours(commands); got != want {
			t.Errorf("%s: got %s, want %s", commands, got, want)
		}
	}
	theirs("SET a 1; RPUSH jobs x y; SELECT 2; SET b 2 EX 3600")

	t.Setenv("REDISCLI_AUTH", "")
	imports(1, "", "NOAUTH")
	t.Setenv("REDISCLI_AUTH", "sesame")
	imports(1, "", "NOAUTH", "--data", t.TempDir())

	imports(0, "Copied 1 keys of 1 databases, ", "; database 2\n", "--db", "2")
	has("DBSIZE; SELECT 2; GET b; PERSIST b; SELECT 0", ":0 +OK $1 2 :1 +OK")
	imports(0, "Copied 3 keys of 2 databases, ", "2 keys, ")
	has("GET a; LRANGE jobs 0 -1", "$1 1 *2 $1 x $1 y")

	// A second import replaces existing keys, but does not remove any.
	theirs("SELECT 0; DEL a; LPOP jobs; RPUSH jobs z")
	imports(0, "Copied 1 keys of 1 databases, ", "; database 0\n", "--db", "0")
	has("GET a; LRANGE jobs 0 -1", "$1 1 *2 $1 y $1 z")

	theirs("SET " + strings.Repeat("k", 64<<10+1) + " 1; SET c 3")
	imports(1, "Copied 3 keys of 2 databases, ", `not copied: key "kkk`)
	has("GET c; DBSIZE", "$1 3 :3")
	in.stop(t)
}
