package web

import (
	"compress/gzip"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const ada = `{"user":"ada","password":"one"}`

func TestTokensAndKeysOutliveTheProcess(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir)
	s.sql("CREATE USER ada PASSWORD 'one'")
	s.sql("CREATE COLLECTION c")
	s.sql("GRANT SELECT, INSERT ON c TO ada")
	bearer := "Authorization: Bearer " + s.want(200, "POST login", ada).field("token")
	first := s.want(201, "POST collections/c", "{}", bearer, "Idempotency-Key: k")
	s.want(201, "POST collections/c", "{}", "Idempotency-Key: k") // idempotency keys are per user
	s.sql("INSERT INTO nodedb_http.answers VALUES ('0', '', now() - interval '25 hours')")
	s.stop()

	s = start(t, dir)
	again := s.want(201, "POST collections/c", "{}", bearer, "Idempotency-Key: k")
	if again.brief() != first.brief() || again.Header.Get("Idempotent-Replayed") != "true" {
		t.Errorf("got %s, want %s again", again.brief(), first.brief())
	}
	s.wantRows("SELECT (SELECT count(*) FROM c), count(*) FROM nodedb_http.answers", "[[2,2]]")
	s.want(403, "GET cluster", "", bearer)
	s.sql("ALTER USER ada PASSWORD 'two'")
	s.want(401, "GET session", "", bearer)
	s.want(401, "POST login", ada)
}

func TestCookies(t *testing.T) {
	s := start(t, t.TempDir())
	a := s.want(200, "POST login", `{"user":"nodedb","password":"secret","cookie":true}`)
	c := a.Cookies()[0]
	if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || a.field("token") != "" || a.Header.Get("Content-Security-Policy") == "" {
		t.Errorf("got %v %s", a.Header, a.text)
	}
	s.want(200, "GET session", "", "Authorization:", "Cookie: "+c.Name+"="+c.Value, "Origin: http://"+s.addr)
	if gone := s.want(204, "POST logout", "").Cookies()[0]; gone.Name != c.Name || gone.MaxAge >= 0 {
		t.Errorf("got %v", gone)
	}
	if v := s.want(200, "GET openapi.json", "", "Authorization:").field("openapi"); v != "3.1.0" {
		t.Errorf("got OpenAPI %q", v)
	}
}

func together(n int, f func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}

var kinds = map[string]string{
	"strict": "CREATE TABLE strict (id text PRIMARY KEY, n int)",
	"loose":  "CREATE COLLECTION loose",
	"keyed":  "CREATE COLLECTION keyed TYPE KEY_VALUE (id text PRIMARY KEY, n int)",
}

// increment increments a document with If-Match, and retries after a conflict.
func (s *server) increment(path string) {
	for {
		a := s.want(200, "GET "+path, "")
		n, _ := strconv.Atoi(a.field("n"))
		if s.do("PATCH "+path, fmt.Sprintf(`{"n":%d}`, n+1), "If-Match: "+a.Header.Get("ETag")).StatusCode != 412 {
			return
		}
	}
}

func TestNoUpdateIsLostOrDoubled(t *testing.T) {
	s := start(t, t.TempDir())
	for name, create := range kinds {
		s.sql(create)
		path := "collections/" + name + "/a"
		s.want(200, "PUT "+path, `{"n":0}`)
		together(12, func(int) { s.increment(path) })
		s.wantRows("SELECT n FROM "+name+" WHERE id = 'a'", "[[12]]")
	}
	together(12, func(i int) {
		s.want(200, "POST query", queryOf("UPDATE strict SET n = n + 1"), fmt.Sprint("Idempotency-Key: ", i%3))
	})
	s.wantRows("SELECT n FROM strict", "[[15]]")
}

func TestPagesHaveEachKeyOnce(t *testing.T) {
	s := start(t, t.TempDir())
	for name, create := range kinds {
		s.sql(create)
		s.sql("INSERT INTO " + name + " (id) SELECT g::text FROM generate_series(1, 250) g")
		var sizes []int
		for cursor := ""; cursor != "" || sizes == nil; {
			a := s.want(200, "GET collections/"+name+"?cursor="+url.QueryEscape(cursor), "")
			sizes, cursor = append(sizes, strings.Count(a.text, `"etag"`)), a.field("next")
			if etag := s.want(200, "GET collections/"+name+"/1", "").Header.Get("ETag"); strings.Contains(a.text, etag) != (len(sizes) == 1) {
				t.Errorf("%s: the first key's ETag belongs on the first page, and this is page %d", name, len(sizes))
			}
		}
		if fmt.Sprint(sizes) != "[100 100 50]" {
			t.Errorf("%s: got pages of %v", name, sizes)
		}
	}
}

func TestStatementsEndWithTheirClients(t *testing.T) {
	s := start(t, t.TempDir())
	for path, sql := range map[string]string{"query": endless, "query/stream": "SELECT generate_series(1, 1000000000000)"} {
		ctx, leave := context.WithCancel(t.Context())
		go http.DefaultClient.Do(s.request(ctx, "POST "+path, queryOf(sql)))
		s.awaitRunning(sql, "1")
		leave()
		s.awaitRunning(sql, "0")
	}
	a := s.want(200, "POST query/stream", queryOf("SELECT 1 / (5000 - g) FROM generate_series(1, 5000) g"))
	lines := strings.Split(strings.TrimSpace(a.text), "\n")
	if last := lines[len(lines)-1]; !strings.HasPrefix(last, `{"error":`) || !strings.Contains(last, "22012") {
		t.Errorf("a stream that fails ends with %s", last)
	}
}

func zipped(text string) string {
	var b strings.Builder
	z := gzip.NewWriter(&b)
	io.WriteString(z, text)
	z.Close()
	return b.String()
}

func TestLimits(t *testing.T) {
	s := start(t, t.TempDir(), "--http-max-message=64KiB", "--http-message-memory=128KiB")
	s.sql("CREATE COLLECTION c")
	long := queryOf("SELECT '" + strings.Repeat("x", 40<<10) + "'")
	for range 5 { // each request must release its memory
		if a := s.want(200, "POST query", zipped(long), "Content-Encoding: gzip"); !a.Uncompressed {
			t.Error("a long answer is not compressed")
		}
	}
	s.want(413, "POST query", long+long)
	s.want(413, "POST query", zipped(long+long), "Content-Encoding: gzip")
	s.want(413, "POST login", long)
	s.want(413, "POST batch", `{"operations":[{}`+strings.Repeat(",{}", 1000)+"]}")
	s.want(431, "GET status", "", "X-Long: "+long+"x")
	deep := strings.Repeat("[", 20000) + strings.Repeat("]", 20000)
	s.want(400, "POST query", `{"sql":"SELECT $1","params":`+deep+"}")
	s.want(400, "PUT collections/c/a", `{"a":`+deep+"}")
	s.want(400, "PUT collections/c/a", "{\"a\":\"\xff\"}")
}

func TestOneRoleCannotTakeAllMessageMemory(t *testing.T) {
	s := start(t, t.TempDir(), "--http-max-message=64KiB", "--http-message-memory=320KiB")
	s.sql("CREATE USER greedy PASSWORD 'sesame'")
	greedy := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("greedy:sesame"))
	padding := strings.Repeat(" ", 60<<10)
	const sleep = "SELECT pg_sleep(3600)"
	ctx, cancel := context.WithCancel(t.Context())
	var sleepers sync.WaitGroup
	defer sleepers.Wait()
	defer cancel()
	for i := range 4 {
		request := s.request(ctx, "POST query", queryOf(sleep)+padding, greedy)
		sleepers.Go(func() {
			if res, err := http.DefaultClient.Do(request); err == nil {
				res.Body.Close()
			}
		})
		s.awaitRunning(sleep, strconv.Itoa(i+1))
	}
	s.want(503, "POST query", queryOf("SELECT 1")+padding, greedy)
	s.want(200, "POST query", queryOf("SELECT 1")+padding)
}

// stall sends the headers of a request but not its body.
func (s *server) stall() net.Conn {
	c, err := net.Dial("tcp", s.addr)
	must(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	io.WriteString(c, "POST /v1/login HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{")
	return c
}

func TestSlowClientsHinderNobody(t *testing.T) {
	s := start(t, t.TempDir())
	for range 1000 {
		s.stall()
	}
	s.wantRows("SELECT 1", "[[1]]")

	s = start(t, t.TempDir(), "--http-start-timeout=100ms")
	s.await("408", func() bool { // under load the timeout may expire before the header is read
		text, _ := io.ReadAll(s.stall())
		return strings.HasPrefix(string(text), "HTTP/1.1 408")
	})
}
