package rights

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/client"
	"nodedb.internal/embedded"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/test/e2e/doors"
)

// startPrivateServer starts a separate server for a test whose login rules, denials or wrong passwords would
// disturb other tests.
func startPrivateServer(t *testing.T, dir string, flags ...string) *server {
	t.Helper()
	s := &server{dir: dir, services: embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 1})}
	set := config.NewSet("test")
	s.services.Frontend.Configure(set)
	log, err := os.Create(filepath.Join(dir, "log"))
	if err == nil {
		t.Cleanup(func() { log.Close() })
		err = set.Flags().Parse(flags)
	}
	if err == nil {
		s.Process, err = process.Start(process.Options{
			DataDir: filepath.Join(dir, "data"), Metrics: "127.0.0.1:0", Budget: waitTimeout,
			Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		}, append(s.services.All, s)...)
	}
	if err == nil {
		t.Cleanup(func() { s.Stop(context.Background()) })
		err = s.Ready(bounded(t))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// logsIn tries to log in on every protocol. want is the session's user, or an SQLSTATE and the
// beginning of a message.
func (s *server) logsIn(t *testing.T, user, secret, want string) {
	t.Helper()
	for _, door := range doors.Names() {
		if got := s.whoAt(t, door, user, secret); !strings.HasPrefix(got, want) {
			t.Errorf("%s at %s: got %s, want %s", user, door, got, want)
		}
	}
}

func (s *server) whoAt(t *testing.T, door, user, secret string) string {
	c, err := doors.Dial(bounded(t), door, s.addr, user, secret)
	if err != nil {
		return strings.Replace(err.Error(), " at 0:", "", 1)
	}
	defer c.Close()
	who, err := c.Who(bounded(t))
	if err != nil {
		t.Fatalf("%s at %s: %v", user, door, err)
	}
	return who
}

// answerOfHTTP holds the fields of an HTTP response that these tests check.
type answerOfHTTP struct{ User, Token, SQLState, Detail string }

// ask sends a GET, or a POST if there is a body. header holds alternating names and values.
func (s *server) ask(t *testing.T, over *tls.Config, path, body string, header ...string) (a answerOfHTTP) {
	t.Helper()
	method, scheme := "GET", "http://"
	if body != "" {
		method = "POST"
	}
	if over != nil {
		scheme = "https://"
	}
	req, _ := http.NewRequestWithContext(bounded(t), method, scheme+s.addr("http")+path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	for ; len(header) > 0; header = header[2:] {
		req.Header.Set(header[0], header[1])
	}
	resp, err := (&http.Transport{TLSClientConfig: over, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return answerOfHTTP{SQLState: err.Error()}
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&a); err != nil {
		t.Fatal(err)
	}
	return a
}

func (s *server) bearerIs(t *testing.T, token, want string) {
	t.Helper()
	if a := s.ask(t, nil, "/v1/session", "", "Authorization", "Bearer "+token); a.User+a.SQLState != want {
		t.Errorf("the bearer: got %+v, want %s", a, want)
	}
}

func (s *server) token(t *testing.T, user, secret string) string {
	return s.ask(t, nil, "/v1/login", fmt.Sprintf(`{"user":%q,"password":%q}`, user, secret)).Token
}

func (c session) newKey(t *testing.T, text string) string {
	t.Helper()
	return strings.Fields(c.must(t, text))[1]
}

// endsSessions checks that end terminates a user's sessions. On each protocol the user has one
// running statement and, where possible, one idle connection.
func (s *server) endsSessions(t *testing.T, admin session, user, secret string, end func()) {
	t.Helper()
	admin.must(t, doors.Prepare)
	dial := func(door string) doors.Client {
		c, err := doors.Dial(bounded(t), door, s.addr, user, secret)
		if err != nil {
			t.Fatalf("%s at %s: %v", user, door, err)
		}
		t.Cleanup(c.Close)
		return c
	}
	idle, ended := map[string]doors.Client{}, make(chan error, len(doors.Names()))
	for _, door := range doors.Names() {
		c := dial(door)
		if c.Keeps() {
			idle[door] = dial(door)
		}
		go func() { ended <- fmt.Errorf("at %s: %w", door, c.Sleep(bounded(t))) }()
	}
	for tick := time.Tick(5 * time.Millisecond); admin.must(t, doors.Sleepers) != fmt.Sprintf("[[%d]]", cap(ended)); <-tick {
		if len(ended) > 0 {
			t.Fatalf("too early: %v", <-ended)
		}
	}
	end()
	for range cap(ended) {
		if err := <-ended; doors.State(err) != "57P01" {
			t.Errorf("a running statement of %s: got %v", user, err)
		}
	}
	for door, c := range idle {
		if c.Read(bounded(t)) == nil {
			t.Errorf("an idle session of %s at %s goes on", user, door)
		}
	}
}

func (s *server) logged(t *testing.T) string {
	b, err := os.ReadFile(filepath.Join(s.dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// metric returns the value of a metric that must exist.
func (s *server) metric(t *testing.T, name string) string {
	t.Helper()
	resp, err := http.Get("http://" + s.MetricsAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	all, _ := io.ReadAll(resp.Body)
	_, rest, found := strings.Cut(string(all), "\n"+name+" ")
	if !found {
		t.Fatalf("there is no %s:\n%s", name, all)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

func TestAPIKeys(t *testing.T) {
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "SET log_min_duration_statement = 0; CREATE ROLE loader LOGIN; CREATE USER ada PASSWORD 'unsaid'")
	key := admin.newKey(t, "CREATE API KEY my_ci ROLE loader EXPIRES '90d'")
	admin.fails(t, "42710", "CREATE API KEY my_ci ROLE loader")
	admin.fails(t, "42710", `CREATE ROLE "key.other"; CREATE API KEY other ROLE loader`)
	admin.fails(t, "42704", "CREATE API KEY other ROLE nobody")
	admin.fails(t, "22023", `CREATE API KEY "a b" ROLE loader`)
	admin.fails(t, "22023", "CREATE API KEY other ROLE loader EXPIRES '2001-01-01'")
	admin.must(t, "BEGIN; CREATE API KEY undone ROLE loader; ROLLBACK; DROP API KEY IF EXISTS undone")
	if a := s.ask(t, nil, "/v1/query", `{"sql":"CREATE API KEY kept ROLE loader"}`, "Idempotency-Key", "k",
		"Authorization", "Bearer "+s.token(t, embedded.User, password)); a.SQLState != "0A000" {
		t.Errorf("a key for the table of answers: got %+v", a)
	}
	list := admin.must(t, "SHOW API KEYS")
	if f := strings.Fields(list); len(f) != 5 || f[0]+f[1]+f[4] != "[[my_ciloadervalid]]" || f[3] <= f[2] {
		t.Errorf("SHOW API KEYS: got %s", list)
	}

	s.logsIn(t, "key.my_ci", key, "loader")
	s.logsIn(t, "key.my_ci", key[:len(key)-1]+"0", "28P01")
	s.logsIn(t, key, "", "28")
	s.bearerIs(t, key, "loader")
	token := s.token(t, "loader", key)
	s.bearerIs(t, token, "loader")
	if s.token(t, "ada", key) != "" {
		t.Error("the key is good for another user")
	}
	c, err := client.Connect(bounded(t), client.Config{Addrs: []string{s.addr("native")}, Key: key, TLS: &tls.Config{InsecureSkipVerify: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Query(bounded(t), "CREATE API KEY mine ROLE nodedb"); !strings.Contains(fmt.Sprint(err), "42501") {
		t.Errorf("the holder makes a key: got %v", err)
	}
	if _, err := c.Query(bounded(t), "SELECT length('"+key+"')"); err != nil {
		t.Fatal(err)
	}
	seen := s.logged(t) + admin.must(t, "SELECT query FROM pg_stat_activity") + admin.must(t, "SELECT query FROM pg_stat_statements")
	if strings.Contains(seen, key[len(key)-26:len(key)-1]) || strings.Contains(seen, "unsaid") || !strings.Contains(seen, "CREATE USER ada") {
		t.Errorf("a secret is shown, or nothing:\n%s", seen)
	}

	s.endsSessions(t, admin, "key.my_ci", key, func() { admin.must(t, "DENY KEY my_ci") })
	s.logsIn(t, "key.my_ci", key, `28000 API key "my_ci" is denied`)
	s.bearerIs(t, token, "28000")
	admin.must(t, "ALLOW KEY my_ci")
	s.endsSessions(t, admin, "key.my_ci", key, func() { admin.must(t, "DROP API KEY my_ci; CREATE API KEY my_ci ROLE loader") })
	s.bearerIs(t, token, "28000")

	admin.must(t, "DENY KEY my_ci; DENY USER loader; DROP ROLE loader")
	if left := admin.must(t, "SHOW API KEYS") + admin.must(t, "SHOW DENIED"); left != "[][]" {
		t.Errorf("a dropped role leaves %s", left)
	}
}

func TestAKeyExpiresUnderItsSession(t *testing.T) {
	t.Parallel()
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, "CREATE USER short_lived; "+doors.Prepare)
	at := []string{"native", "resp"}
lives:
	for life := 1; ; life *= 4 { // retry with a longer lifetime if the machine is too busy to log in in time
		key := admin.newKey(t, fmt.Sprintf("CREATE API KEY brief%d ROLE short_lived EXPIRES '%ds'", life, life))
		user, ended := fmt.Sprint("key.brief", life), make(chan error, len(at))
		for _, door := range at {
			c, err := doors.Dial(bounded(t), door, s.addr, user, key)
			if doors.State(err) == "28000" && life < 60 {
				continue lives
			} else if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			ctx := bounded(t)
			go func() { ended <- fmt.Errorf("at %s: %w", door, c.Sleep(ctx)) }()
		}
		for range at {
			if err := <-ended; doors.State(err) != "57P01" {
				t.Errorf("got %v, want 57P01", err)
			}
		}
		s.logsIn(t, user, key, fmt.Sprintf(`28000 API key "brief%d" has expired`, life))
		return
	}
}

func TestDenyList(t *testing.T) {
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE USER ada PASSWORD 'sesame'; CREATE USER bob PASSWORD 'sesame'")
	for _, text := range []string{"DENY USER bob", "ALLOW USER bob", "SHOW DENIED", "SHOW API KEYS", "SHOW LOGIN RULES", "CREATE LOGIN RULE 1 USING key"} {
		s.at(t, "native", "ada").fails(t, "42501", text)
	}
	admin.fails(t, "55000", "DENY USER current_user")
	admin.fails(t, "55000", "DENY ADDRESS '127.0.0.0/8'")
	admin.fails(t, "22023", "DENY ADDRESS '192.0.2.1/24'")
	admin.fails(t, "42704", "DENY KEY none_such")

	token, key := s.token(t, "ada", password), admin.newKey(t, "CREATE API KEY hers ROLE ada")
	s.endsSessions(t, admin, "ada", password, func() { admin.must(t, "DENY USER ada") })
	s.logsIn(t, "ada", password, `28000 role "ada" is denied`)
	s.logsIn(t, "ada", "wrong", "28P01")
	s.bearerIs(t, token, "28000")
	s.bearerIs(t, key, "28000")
	_, err := s.env.Directory().Gateway().Describe(bounded(t), &rpcclient.DescribeRequest{Session: &rpcclient.Session{User: "ada"}, SQL: "SELECT"})
	if dberr.CodeOf(err) != dberr.InvalidAuthorization {
		t.Errorf("at the gateway: got %v", err)
	}
	if got := admin.must(t, "SHOW DENIED"); !strings.HasPrefix(got, "[[user ada nodedb 2") {
		t.Errorf("SHOW DENIED: got %s", got)
	}
	admin.must(t, "DENY USER ada; ALLOW USER ada; ALLOW USER ada")
	s.logsIn(t, "ada", password, "ada")
	renamed := s.at(t, "native", "ada")
	admin.must(t, "ALTER USER ada RENAME TO eve")
	renamed.must(t, "SELECT")
	admin.must(t, "DENY USER eve; ALTER USER eve RENAME TO ada")
	s.bearerIs(t, key, "28000")
	admin.must(t, "ALLOW USER ada")
	s.endsSessions(t, admin, "bob", password, func() { admin.must(t, "DROP USER bob; CREATE USER bob PASSWORD 'sesame'") })

	cfg, _ := pgconn.ParseConfig(embedded.DSN(s.addr("pgwire"), password))
	cfg.DialFunc = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext
	other, err := pgconn.ConnectConfig(bounded(t), cfg)
	if err != nil {
		t.Skipf("loopback has no second address: %v", err)
	}
	defer other.Close(t.Context())
	s.endsSessions(t, admin, "ada", password, func() {
		if err := other.Exec(bounded(t), "DENY ADDRESS '127.0.0.0/31'").Close(); err != nil {
			t.Fatal(err)
		}
	})
	s.logsIn(t, "nobody", "wrong", `28000 host "127.0.0.1" is denied`)
	s.bearerIs(t, key, "28000")
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE USER ada PASSWORD 'sesame'")
	token := s.token(t, "ada", password)
	for _, c := range []struct{ do, undo, want, ofToken string }{
		{"ALTER USER ada NOLOGIN", "ALTER USER ada LOGIN", `28000 role "ada" is not permitted to log in`, "28000"},
		{"ALTER USER ada CONNECTION LIMIT 0", "ALTER USER ada CONNECTION LIMIT -1", `53300 too many connections for role "ada"`, "53300"},
		{"REVOKE CONNECT ON DATABASE nodedb FROM PUBLIC", "GRANT CONNECT ON DATABASE nodedb TO PUBLIC", `42501 permission denied for database "nodedb"`, "42501"},
		{"ALTER USER ada VALID UNTIL '2001-01-01'", "ALTER USER ada VALID UNTIL 'infinity'", `28P01 password authentication failed for user "ada"`, "28000"},
	} {
		admin.must(t, c.do)
		s.logsIn(t, "ada", password, c.want)
		s.bearerIs(t, token, c.ofToken)
		admin.must(t, c.undo)
		s.bearerIs(t, token, "ada")
	}

	admin.must(t, "CREATE USER one PASSWORD 'sesame' CONNECTION LIMIT 1")
	for range 3 { // an HTTP connection does not count between its requests
		s.at(t, "http", "one")
	}
	s.at(t, "websocket", "one")
	s.logsIn(t, "one", password, "53300")
	admin.must(t, "ALTER USER one CONNECTION LIMIT 2")
	s.at(t, "resp", "one")
	s.logsIn(t, "one", password, "53300")

	for _, text := range []string{"ALTER USER nodedb PASSWORD NULL", "ALTER USER nodedb VALID UNTIL '2001-01-01'"} {
		admin.fails(t, "55000", text)
	}
}

func TestWrongPasswordsAreLoggedAndSlowed(t *testing.T) {
	length.Long(t)
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	clientKey, serverKey, _ := security.ScramKeys("", []byte("salt"), security.ScramIterations)
	b64, stored := base64.StdEncoding.EncodeToString, sha256.Sum256(clientKey)
	s.admin(t).must(t, fmt.Sprintf("CREATE USER bare PASSWORD 'SCRAM-SHA-256$4096:%s$%s:%s'", b64([]byte("salt")), b64(stored[:]), b64(serverKey)))
	s.logsIn(t, "bare", "", `28P01 password authentication failed for user "bare"`)
	failed := len(doors.Names())
	for _, door := range doors.Names() {
		// The first few failures are not delayed, and on a busy machine some of them expire in the
		// meantime.
		for before := s.metric(t, "nodedb_login_slowed_total"); s.metric(t, "nodedb_login_slowed_total") == before; failed++ {
			if got := s.whoAt(t, door, "nobody", "a guess"); got != `28P01 password authentication failed for user "nobody"` || failed > 30 {
				t.Fatalf("guess %d, at %s, was not slowed: %s", failed, door, got)
			}
		}
	}
	s.logsIn(t, embedded.User, password, embedded.User)

	if got := s.metric(t, `nodedb_login_failures_total{method="password"}`); got != fmt.Sprint(failed) {
		t.Errorf("%s failures are counted, want %d", got, failed)
	}
	log := s.logged(t)
	if strings.Count(log, "a login has failed") != failed || !strings.Contains(log, "user=nobody remote=127.0.0.1") || strings.Contains(log, "a guess") {
		t.Errorf("want %d failures, without their passwords:\n%s", failed, log)
	}
}

// The salt and iteration count are public, so a guessed password is enough to compute its token.
func TestATokenIsNoWayAroundRulesAndSlowing(t *testing.T) {
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE USER ada PASSWORD 'a guess'")
	wrong := s.token(t, "ada", "a guess")
	admin.must(t, "ALTER USER ada PASSWORD 'sesame'")
	right := s.token(t, "ada", password)
	s.bearerIs(t, wrong, "28000")
	s.bearerIs(t, right, "ada")
	if log := s.logged(t); strings.Count(log, `a login has failed" `) != 1 || !strings.Contains(log, "user=ada remote=") {
		t.Errorf("want one failure of ada:\n%s", log)
	}

	admin.must(t, "CREATE LOGIN RULE 1 FOR nodedb USING PASSWORD")
	answer := func(token string) answerOfHTTP {
		return s.ask(t, nil, "/v1/session", "", "Authorization", "Bearer "+token)
	}
	if a, b := answer(wrong), answer(right); a != b || a.SQLState != "28000" {
		t.Errorf("a user without a login rule can tell which guess is right: %+v, %+v", a, b)
	}
}
