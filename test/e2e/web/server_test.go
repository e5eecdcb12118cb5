package web

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/process"
)

const password = "secret"

// server is a frontend that the tests access as the first user.
type server struct {
	t    *testing.T
	addr string
	stop func()
}

// start starts a database in dir and passes flags to its frontend.
func start(t *testing.T, dir string, flags ...string) *server {
	t.Helper()
	services := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password})
	set := config.NewSet("test")
	services.Frontend.Configure(set)
	must(t, set.Flags().Parse(flags))
	p, err := process.Start(process.Options{Name: "nodedb", DataDir: dir}, services.All...)
	must(t, err)
	stop := func() {
		p.Shutdown()
		<-p.Done()
	}
	t.Cleanup(stop)
	must(t, p.Ready(t.Context()))
	return &server{t, services.Frontend.Addr("http").String(), stop}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// request builds a request from "METHOD path". Headers are written as "Name: value", and one
// without a value is removed.
func (s *server) request(ctx context.Context, line, body string, headers ...string) *http.Request {
	method, path, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+s.addr+"/v1/"+path, strings.NewReader(body))
	must(s.t, err)
	r.SetBasicAuth(embedded.User, password)
	r.Header.Set("Content-Type", "application/json")
	for _, h := range headers {
		name, v, _ := strings.Cut(h, ":")
		if r.Header.Del(name); v != "" {
			r.Header.Set(name, v[1:])
		}
	}
	r.Host = r.Header.Get("Host")
	return r
}

type answer struct {
	*http.Response
	text string
}

func (s *server) do(line, body string, headers ...string) answer {
	s.t.Helper()
	res, err := http.DefaultClient.Do(s.request(s.t.Context(), line, body, headers...))
	must(s.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	must(s.t, err)
	return answer{res, string(text)}
}

func (s *server) want(status int, line, body string, headers ...string) answer {
	s.t.Helper()
	a := s.do(line, body, headers...)
	if a.StatusCode != status {
		s.t.Fatalf("%s %.100s: got %d %.500s, want %d", line, body, a.StatusCode, a.text, status)
	}
	return a
}

// field returns a field of the JSON response, without quotes.
func (a answer) field(name string) string {
	var fields map[string]json.RawMessage
	json.Unmarshal([]byte(a.text), &fields)
	text := string(fields[name])
	json.Unmarshal(fields[name], &text)
	return text
}

func queryOf(sql string) string {
	body, _ := json.Marshal(map[string]string{"sql": sql})
	return string(body)
}

// sql returns the rows of the last statement.
func (s *server) sql(sql string) string {
	s.t.Helper()
	var results []struct{ Rows json.RawMessage }
	must(s.t, json.Unmarshal([]byte(s.want(200, "POST query", queryOf(sql)).field("results")), &results))
	return string(results[len(results)-1].Rows)
}

func (s *server) wantRows(sql, want string) {
	s.t.Helper()
	if got := s.sql(sql); got != want {
		s.t.Errorf("%s: got %s, want %s", sql, got, want)
	}
}

// await polls until a condition is true.
func (s *server) await(what string, is func() bool) {
	s.t.Helper()
	for begin, tick := time.Now(), time.Tick(5*time.Millisecond); !is(); <-tick {
		if time.Since(begin) > time.Minute {
			s.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (s *server) awaitRunning(sql, count string) {
	s.t.Helper()
	s.await(count+" of "+sql, func() bool {
		return s.sql("SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = '"+sql+"'") == "[["+count+"]]"
	})
}
