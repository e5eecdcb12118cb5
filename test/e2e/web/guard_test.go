package web

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"nodedb.internal/services/auth/security"
)

func TestFailedRequestsSayWhatStays(t *testing.T) {
	s := start(t, t.TempDir())
	s.sql("CREATE TABLE t (id int PRIMARY KEY)")
	for _, end := range []string{"COMMIT", "/**/ END", "COMMIT AND CHAIN"} {
		s.want(400, "POST query", queryOf("BEGIN; INSERT INTO t VALUES (1);"+end), "Idempotency-Key: k")
	}
	s.want(200, "POST query", queryOf("SAVEPOINT a; INSERT INTO t VALUES (2); ROLLBACK TO a; INSERT INTO t VALUES (3)"), "Idempotency-Key: k")
	s.wantRows("TABLE t", "[[3]]")

	a := s.do("POST query", `{"statements":[{"sql":"DELETE FROM t"},{"sql":"SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(1000)"}]}`)
	if retry := a.field("retry"); retry != "no" && retry != "unknown" || a.Header.Get("Retry-After") != "" {
		t.Errorf("a request that has committed a part: got %v %s", a.Header, a.text)
	}
}

func TestWritesGoWhereTheirURLSays(t *testing.T) {
	s := start(t, t.TempDir())
	s.sql("CREATE COLLECTION c")
	s.want(200, "PUT collections/c/a?schema=public", "{}")
	for _, key := range []string{"/a", "b/../a", "a?schema=x;y", "a?schema=%zz", "a?shema=x"} {
		s.want(400, "DELETE collections/c/"+key, "")
	}
	s.want(200, "GET collections/c/a?fresh=1", "")
}

func TestAnEmptyIdempotencyKeyIsNotPassedOver(t *testing.T) {
	start(t, t.TempDir()).want(400, "POST query", `{"sql":""}`, "Idempotency-Key: ")
}

func TestFormsOfPasswords(t *testing.T) {
	s := start(t, t.TempDir())
	s.sql("CREATE USER ada")
	login := func(status int, set, given string) answer {
		t.Helper()
		s.sql("ALTER USER ada PASSWORD '" + set + "'")
		return s.want(status, "POST login", fmt.Sprintf(`{"user":"ada","password":%q}`, given))
	}
	verifier, err := security.ScramVerifier("one")
	must(t, err)
	login(401, "", "")
	login(200, "a\u200bb", "a\u200bb")
	login(401, verifier, verifier)
	bearer := "Authorization: Bearer " + login(200, verifier, "one").field("token")
	s.want(413, "POST query", queryOf("ALTER USER ada PASSWORD '"+strings.Replace(verifier, "4096", "2000000000", 1)+"'"), bearer)
	s.want(403, "POST query", queryOf("SET log_min_duration_statement = -1"), bearer)
}

func TestShortRequestsTakeLittle(t *testing.T) {
	s := start(t, t.TempDir(), "--http-max-message=64KiB")
	s.sql("CREATE COLLECTION c")
	for number, status := range map[string]int{"1e100000,": 413, "1E-16000,": 413, "1e308,": 200} {
		s.want(status, "PUT collections/c/a", `{"a":[`+strings.Repeat(number, 4000)+"0]}")
	}
	s.want(413, "POST query", queryOf("SELECT repeat('x', 100000), 1"))
	if a := s.want(400, "POST query", queryOf("SELECT repeat('x', 100000)::int")); len(a.text) > 64<<10 {
		t.Errorf("an error has %d bytes", len(a.text))
	}
}

func TestStalledMessagesEndTheirSockets(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), "--http-start-timeout=2s")
	short, long := s.dial(), s.dial()
	w, err := short.Writer(t.Context(), websocket.MessageText)
	must(t, err)
	io.WriteString(w, strings.Repeat(" ", 10<<10))
	w, err = long.Writer(t.Context(), websocket.MessageText)
	must(t, err)
	io.WriteString(w, strings.Repeat(" ", 200<<10))
	short.expect("", "timed out reading the message")
	long.expect("", "timed out reading the message")
}

func TestRequestsOfBalancers(t *testing.T) {
	s := start(t, t.TempDir())
	for request, want := range map[string]string{"GET /v1/status": "200", "OPTIONS *": "400"} {
		c, err := net.Dial("tcp", s.addr)
		must(t, err)
		defer c.Close()
		io.WriteString(c, request+" HTTP/1.0\r\n\r\n")
		if got, _ := io.ReadAll(c); !strings.HasPrefix(string(got), "HTTP/1.0 "+want) {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
}
