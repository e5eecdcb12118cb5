package events

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/test/cluster"
)

const hookKey = "a key that nothing may reveal"

var hookSecret = "whsec_" + base64.StdEncoding.EncodeToString([]byte(hookKey))

// hookRequest is a request that a test's own receiver has got.
type hookRequest struct {
	*http.Request
	body   []byte
	status int // of the response
	Data   struct {
		Source, Group string
		Events        []struct {
			Position, Table, Op, Payload string
			Partition                    int
			Key, Before, After           json.RawMessage
		}
	}
}

func (r *hookRequest) payloads() (all []string) {
	for _, e := range r.Data.Events {
		all = append(all, e.Payload)
	}
	return all
}

// hookServer is the only receiver that the database of these tests may connect to.
type hookServer struct {
	*httptest.Server
	mux *http.ServeMux
	dsn string
	log string // the name of the database's log file
}

// hookEndpoint is the path of one test on the hookServer.
type hookEndpoint struct {
	t        *testing.T
	url      string
	requests chan *hookRequest
}

// listen adds an endpoint whose responses have the status that respond returns, or 204 if respond is nil.
func (s *hookServer) listen(t *testing.T, respond func(*hookRequest, http.Header) int) *hookEndpoint {
	path := "/" + t.Name() + "/"
	e := &hookEndpoint{t: t, url: s.URL + path + "path-token", requests: make(chan *hookRequest, 1024)}
	var mu sync.Mutex
	s.mux.HandleFunc(path, func(w http.ResponseWriter, req *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		r := &hookRequest{Request: req, status: http.StatusNoContent}
		r.body, _ = io.ReadAll(req.Body)
		if json.Unmarshal(r.body, r); respond != nil { // The body of another format leaves Data empty.
			r.status = respond(r, w.Header())
		}
		e.requests <- r
		w.WriteHeader(r.status)
	})
	return e
}

func (e *hookEndpoint) next() *hookRequest {
	e.t.Helper()
	select {
	case r := <-e.requests:
		return r
	case <-time.After(waitTimeout):
		e.t.Fatal("no request arrived")
		return nil
	}
}

// wantAccepted waits until the receiver has accepted as many messages as want has, and compares them.
func (e *hookEndpoint) wantAccepted(want ...string) {
	e.t.Helper()
	var got []string
	for len(got) < len(want) {
		if r := e.next(); r.status == http.StatusNoContent {
			got = append(got, r.payloads()...)
		}
	}
	if !slices.Equal(got, want) {
		e.t.Errorf("the receiver accepted %q, want %q", got, want)
	}
}

// startUnlistedReceiver starts a loopback receiver that --webhook-allow does not list, and counts its connections.
func startUnlistedReceiver(t *testing.T) (url string, connections *atomic.Int32) {
	s, connections := httptest.NewUnstartedServer(http.NotFoundHandler()), new(atomic.Int32)
	s.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	s.Start()
	t.Cleanup(s.Close)
	return s.URL, connections
}

func TestWebhooks(t *testing.T) {
	length.Long(t)
	s := &hookServer{mux: http.NewServeMux(), log: filepath.Join(t.TempDir(), "log")}
	s.Server = httptest.NewServer(s.mux)
	t.Cleanup(s.Close)
	log, err := os.Create(s.log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	s.dsn = cluster.Open(t, embedded.Config{
		WebhookAllow: s.Listener.Addr().String(), Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}).DSN()
	for name, test := range map[string]func(*testing.T, *hookServer, *client){
		"signed_changes": hookSignedChanges, "retries": hookRetries, "rejections": hookRejections, "max_attempts": hookMaxAttempts,
		"partitions": hookPartitions, "unlisted": hookUnlisted, "redirects": hookRedirects, "privileges": hookPrivileges,
		"secrets": hookSecrets, "alertmanager": hookAlertmanager, "invalid_options": hookInvalidOptions,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, s, connectToSchema(t, s.dsn))
		})
	}
}

const ownWebhooks = "FROM nodedb_webhooks WHERE schema = current_schema()"

func hookSignedChanges(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, nil)
	c.do("CREATE TABLE t (id int PRIMARY KEY, v text)")
	c.do(fmt.Sprintf("CREATE CHANGE STREAM s ON t WITH (webhook_url = '%s', webhook_secret = '%s', retention = '1 hour')", e.url, hookSecret))
	var got []string
	for _, sql := range []string{"INSERT INTO t VALUES (1, 'a')", "UPDATE t SET v = 'b'", "DELETE FROM t"} {
		c.do(sql)
		r := e.next()
		mac := hmac.New(sha256.New, []byte(hookKey))
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("webhook-id"), r.Header.Get("webhook-timestamp"), r.body)
		if got, want := r.Header.Get("webhook-signature"), "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)); got != want {
			t.Errorf("the signature is %q, want %q", got, want)
		}
		for _, ev := range r.Data.Events {
			got = append(got, fmt.Sprintf("%s %s %s %s %s>%s", r.Data.Source, ev.Table, ev.Op, ev.Key, ev.Before, ev.After))
		}
	}
	if want := []string{
		`signed_changes.s signed_changes.t insert {"id":1} >{"v":"a","id":1}`,
		`signed_changes.s signed_changes.t update {"id":1} {"v":"a","id":1}>{"v":"b","id":1}`,
		`signed_changes.s signed_changes.t delete {"id":1} {"v":"b","id":1}>`,
	}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	c.want("SELECT name, receiver, signed, state "+ownWebhooks, "webhook "+s.URL+" t active")
}

func hookRetries(t *testing.T, s *hookServer, c *client) {
	var recovered atomic.Bool
	e := s.listen(t, func(*hookRequest, http.Header) int {
		if recovered.Load() {
			return http.StatusNoContent
		}
		return http.StatusServiceUnavailable
	})
	c.do(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s')", e.url))
	c.do("PUBLISH TO jobs 'a'")
	first := e.next()
	c.await("SELECT state, last_error "+ownWebhooks, "failing the receiver responded with status 503")
	recovered.Store(true)
	for r := first; r.status != http.StatusNoContent; {
		if r = e.next(); string(r.body) != string(first.body) || r.Header.Get("webhook-id") != first.Header.Get("webhook-id") {
			t.Errorf("the retry %s differs from the first request %s", r.body, first.body)
		}
	}
	c.await("SELECT state, dead_letters, last_error "+ownWebhooks, "active 0")

	c.do("ALTER CONSUMER GROUP webhook ON jobs PAUSE")
	c.do("PUBLISH TO jobs 'b'")
	c.want("SELECT state "+ownWebhooks, "paused")
	c.do(fmt.Sprintf("ALTER CONSUMER GROUP webhook ON jobs SET (webhook_url = '%s2')", e.url))
	c.do("ALTER CONSUMER GROUP webhook ON jobs RESUME")
	if r := e.next(); !strings.HasSuffix(r.URL.Path, "path-token2") || fmt.Sprint(r.payloads()) != "[b]" {
		t.Errorf("got %s at %s, want b at the new URL", r.body, r.URL)
	}
}

func hookRejections(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, func(r *hookRequest, _ http.Header) int {
		if strings.Contains(string(r.body), "bad") {
			return http.StatusUnprocessableEntity
		}
		return http.StatusNoContent
	})
	c.do(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s')", e.url))
	c.do("INSERT INTO jobs (payload) VALUES ('a'), ('bad 1'), ('b'), ('bad 2'), ('bad 3'), ('c')")
	e.wantAccepted("a", "b", "c")
	const letters = "FROM nodedb_dead_letters WHERE schema = current_schema()"
	c.want("SELECT event->>'payload' "+letters+" ORDER BY position", "bad 1 bad 2 bad 3")
	c.want("SELECT DISTINCT kind, source, consumer, attempts, error "+letters, "webhook jobs webhook 1 the receiver responded with status 422")

	c.do("CREATE ROLE hook_stranger")
	stranger := c.as("hook_stranger")
	stranger.want("SHOW DEAD LETTERS", "")
	stranger.want("SHOW WEBHOOKS", "")
	stranger.want("DROP DEAD LETTERS OF CONSUMER GROUP webhook ON jobs", "42501")

	c.do("BEGIN; DROP DEAD LETTERS OF CONSUMER GROUP webhook ON jobs; ROLLBACK")
	c.do("DROP DEAD LETTERS OF CONSUMER GROUP webhook ON jobs AT '" + c.ask("SELECT min(position) "+letters) + "'")
	c.want("SELECT dead_letters "+ownWebhooks, "2")
	c.do("DROP DEAD LETTERS OF CONSUMER GROUP webhook ON jobs")
	c.want("SELECT count(*) "+letters, "0")
}

func hookMaxAttempts(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, func(r *hookRequest, _ http.Header) int {
		if slices.Contains(r.payloads(), "bad") {
			return http.StatusInternalServerError
		}
		return http.StatusNoContent
	})
	c.do(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s', webhook_max_attempts = 2, webhook_batch_size = 1)", e.url))
	c.do("INSERT INTO jobs (payload) VALUES ('bad'), ('a')")
	e.wantAccepted("a")
	c.want("SELECT event->>'payload', attempts FROM nodedb_dead_letters WHERE schema = current_schema()", "bad 2")
}

// A partition whose request fails is retried, and keeps its order, without repeating the other partitions.
func hookPartitions(t *testing.T, s *hookServer, c *client) {
	failed := false
	e := s.listen(t, func(*hookRequest, http.Header) int {
		if failed {
			return http.StatusNoContent
		}
		failed = true
		return http.StatusTooManyRequests
	})
	c.do("CREATE TOPIC jobs")
	c.do(fmt.Sprintf("CREATE CONSUMER GROUP g ON jobs WITH (partitions = 4, webhook_url = '%s', webhook_batch_size = 30)", e.url))
	c.do("INSERT INTO jobs SELECT i % 20, i FROM generate_series(1, 100) i")
	last, seen := map[int]string{}, map[string]bool{}
	for len(seen) < 100 {
		r := e.next()
		for i := 0; i < len(r.Data.Events) && r.status == http.StatusNoContent; i++ {
			ev := r.Data.Events[i]
			if ev.Partition != r.Data.Events[0].Partition || ev.Position <= last[ev.Partition] {
				t.Fatalf("message %s is repeated, out of order or in the request of another partition", ev.Payload)
			}
			last[ev.Partition], seen[ev.Payload] = ev.Position, true
		}
	}
	if len(last) < 2 {
		t.Errorf("the messages were in %d partitions", len(last))
	}
}

func hookUnlisted(t *testing.T, s *hookServer, c *client) {
	url, connections := startUnlistedReceiver(t)
	c.do(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s', webhook_max_attempts = 1)", url))
	if len(c.notices) != 1 || !strings.Contains(c.notices[0], "--webhook-allow") {
		t.Errorf("the notices are %q, want a warning about --webhook-allow", c.notices)
	}
	c.do("PUBLISH TO jobs 'a'")
	c.await("SELECT state, dead_letters, last_error "+ownWebhooks, "failing 0 --webhook-allow does not list the address of the receiver")
	e := s.listen(t, nil)
	c.do(fmt.Sprintf("ALTER CONSUMER GROUP webhook ON jobs SET (webhook_url = '%s')", e.url))
	if e.wantAccepted("a"); connections.Load() != 0 {
		t.Error("the unlisted receiver got a connection")
	}
}

func hookRedirects(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, func(r *hookRequest, response http.Header) int {
		if strings.HasSuffix(r.URL.Path, "moved") {
			t.Error("the redirect was followed")
		}
		response.Set("Location", "moved")
		return http.StatusTemporaryRedirect
	})
	c.do(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s')", e.url))
	c.do("PUBLISH TO jobs 'a'")
	c.await("SELECT last_error "+ownWebhooks, "the receiver responded with status 307")
}

func hookPrivileges(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, nil)
	c.do(`CREATE ROLE hook_user; CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t ENABLE ROW LEVEL SECURITY;
		CREATE POLICY even ON t USING (id % 2 = 0); CREATE CHANGE STREAM s ON t;
		GRANT SELECT ON t TO hook_user; GRANT SELECT ON CHANGE STREAM s TO hook_user`)
	user, create := c.as("hook_user"), fmt.Sprintf("CREATE CONSUMER GROUP g ON s WITH (webhook_url = '%s')", e.url)
	user.want(create, "42501")
	user.want(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s')", e.url), "42501")
	user.want(fmt.Sprintf("CREATE ALERT a ON t WHEN count(*) > 0 THEN WEBHOOK '%s'", e.url), "42501")
	c.want("SELECT to_regclass('jobs'), to_regclass('a')", "")
	c.do("GRANT pg_use_webhooks TO hook_user")
	user.do(create)

	c.do("REVOKE pg_use_webhooks FROM hook_user")
	c.do("INSERT INTO t VALUES (1), (2)")
	user.await("SELECT state, last_error LIKE '%pg_use_webhooks%' "+ownWebhooks, "failing t")
	user.want("ALTER CONSUMER GROUP g ON s SET (webhook_batch_size = 1)", "42501")
	if len(e.requests) > 0 {
		t.Error("a request was sent without pg_use_webhooks")
	}
	c.do("GRANT pg_use_webhooks TO hook_user")
	if r := e.next(); len(r.Data.Events) != 1 || string(r.Data.Events[0].Key) != `{"id":2}` {
		t.Errorf("got %s, want only the row that the policy shows", r.body)
	}
}

func hookSecrets(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, func(*hookRequest, http.Header) int { return http.StatusBadRequest })
	c.do("CREATE TABLE t (id int)")
	c.do(fmt.Sprintf("CREATE TOPIC jobs WITH (webhook_url = '%s?query-token', webhook_secret = '%s')", e.url, hookSecret))
	c.do("ALTER CONSUMER GROUP webhook ON jobs SET (webhook_secret = unquoted_token)")
	c.do(fmt.Sprintf(`CREATE ALERT a ON t WHEN count(*) > 0 THEN WEBHOOK '%s' WITH (secret = "quoted-token")`, e.url))
	c.do("PUBLISH TO jobs 'a'")
	c.await("SELECT sum(dead_letters) "+ownWebhooks, "1")
	_, invalid := c.query("ALTER CONSUMER GROUP webhook ON jobs SET (webhook_secret = 'whsec_invalid-token')")
	log, _ := os.ReadFile(s.log)
	shown := map[string]string{"the log": string(log), "an error": fmt.Sprint(invalid)}

	holder, waiter := connectToSchema(t, s.dsn), connectToSchema(t, s.dsn)
	holder.do("BEGIN; ALTER CONSUMER GROUP webhook ON jobs PAUSE")
	wait := waiter.start("ALTER CONSUMER GROUP webhook ON jobs SET (webhook_secret = 'running-token')")
	c.await(fmt.Sprintf("SELECT state FROM pg_stat_activity WHERE pid = %d", waiter.PID()), "active")
	for _, sql := range []string{
		"TABLE pg_stat_activity", "TABLE pg_stat_statements", "SHOW AUDIT LOG", "SHOW WEBHOOKS", "SHOW DEAD LETTERS", "SHOW CONSUMER GROUPS", "SHOW ALERTS", "TABLE nodedb_tasks",
	} {
		if shown[sql] = fmt.Sprint(c.rows(sql)); !strings.Contains(shown[sql], "webhook") && sql != "SHOW ALERTS" {
			t.Errorf("%s does not mention a webhook, so the test proves nothing", sql)
		}
	}
	holder.do("ROLLBACK")
	wait()
	for where, text := range shown {
		for _, secret := range []string{"-token", "_token", hookSecret[6:], hookKey} {
			if at := strings.Index(text, secret); at >= 0 {
				t.Errorf("%s reveals a secret: %s", where, text[max(0, at-200):at+len(secret)])
			}
		}
	}
}

func hookAlertmanager(t *testing.T, s *hookServer, c *client) {
	e := s.listen(t, nil)
	c.do(`CREATE TABLE t ("host name" text, load int)`)
	c.do(fmt.Sprintf(`CREATE ALERT busy ON t WHEN max(load) > 5 GROUP BY "host name" EVERY '100 ms' THEN WEBHOOK '%s' WITH (format = 'alertmanager')`, e.url))
	next := func() (resolved bool) {
		var alerts []struct {
			Labels, Annotations map[string]string
			StartsAt, EndsAt    time.Time
		}
		r := e.next()
		if err := json.Unmarshal(r.body, &alerts); err != nil || len(alerts) != 1 || !strings.HasSuffix(r.URL.Path, "/api/v2/alerts") || alerts[0].StartsAt.IsZero() ||
			fmt.Sprint(alerts[0].Labels, alerts[0].Annotations) != "map[alertname:busy alertschema:alertmanager host_name:a] map[value:9]" {
			t.Fatalf("got %s at %s: %v", r.body, r.URL, err)
		}
		return alerts[0].EndsAt.After(alerts[0].StartsAt)
	}
	c.do("INSERT INTO t VALUES ('a', 9)")
	if next() {
		t.Error("the firing alert has an end")
	}
	// A webhook that starts repeats the firing alerts at once, and then every minute.
	c.await("SELECT lag FROM nodedb_consumer_groups WHERE schema = current_schema()", "00:00:00")
	c.do("ALTER CONSUMER GROUP webhook ON busy_events RESUME")
	if next() {
		t.Error("the repeated alert has an end")
	}
	c.do("DELETE FROM t")
	for !next() {
	}
	c.do("PUBLISH TO busy_events 'not a transition'")
	c.await("SELECT dead_letters "+ownWebhooks, "1")
}

func hookInvalidOptions(t *testing.T, s *hookServer, c *client) {
	c.do("CREATE TOPIC jobs; CREATE CONSUMER GROUP plain ON jobs")
	url := fmt.Sprintf("webhook_url = '%s', ", s.URL)
	for _, options := range []string{
		"webhook_url = 'file:///x'", "webhook_url = 'http://'", "webhook_url", "webhook_secret = 'x'", url + "webhook_secret = 'whsec_!'",
		url + "webhook_batch_size = 0", url + "webhook_batch_size = 'x'", url + "webhook_max_attempts = -1", url + "webhook_format = 'xml'",
		url + "webhook_format = 'alertmanager'", url + "webhook_other = 1",
	} {
		c.want("CREATE CONSUMER GROUP g ON jobs WITH ("+options+")", "22023")
	}
	c.want("ALTER CONSUMER GROUP plain ON jobs PAUSE", "42809")
	c.want("SELECT count(*) "+ownWebhooks, "0")
}
