package rights

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"nodedb.internal/client"
	"nodedb.internal/client/protocol"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/test/e2e/doors"
)

// request is a row of the matrix for operations without SQL.
type request struct {
	verb          wire.Verb
	key, document string
	must          privilegeLevel
}

// requests leave the collections unchanged when they are run in order.
var requests = []request{
	{wire.Get, "1", "", granted},
	{wire.Get, "2", "", granted},
	{wire.List, "", "", granted},
	{wire.Patch, "1", `{"v":"open"}`, granted},
	{wire.Patch, "2", `{"v":"secret"}`, granted},
	{wire.Put, "1", `{"v":"open"}`, granted},
	{wire.Put, "2", `{"v":"secret"}`, unlimited},
	{wire.Insert, "", `{"KEY":"3","v":"open"}`, granted},
	{wire.Delete, "3", "", granted},
}

func verbs() (all []wire.Verb) {
	for v := wire.Get; v.String() != ""; v++ {
		all = append(all, v)
	}
	return all
}

// asker sends a request for a collection in schema m, and returns the SQLSTATE and the response.
type asker func(r request, collection string) (state, told string)

// askers returns one asker for each way of sending a request.
func (s *server) askers(t *testing.T, user string) map[string]asker {
	native, err := client.Connect(bounded(t), client.Config{Addrs: []string{s.addr("native")}, User: user, Password: password, ConnectTimeout: waitTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { native.Close() })
	socket, _, err := websocket.Dial(bounded(t), "ws://"+s.addr("http")+"/v1/ws", &websocket.DialOptions{HTTPHeader: loggedIn(user)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.CloseNow() })
	return map[string]asker{
		"native": func(r request, collection string) (string, string) {
			o, err := native.Do(bounded(t), r.native(collection))
			return doors.State(err), fmt.Sprint(o, err)
		},
		"native batch": func(r request, collection string) (string, string) {
			o, err := native.Batch(bounded(t), r.native(collection))
			return doors.State(err), fmt.Sprint(o, err)
		},
		"http": func(r request, collection string) (string, string) {
			method := map[wire.Verb]string{wire.Get: "GET", wire.List: "GET", wire.Put: "PUT", wire.Insert: "POST", wire.Patch: "PATCH", wire.Delete: "DELETE"}[r.verb]
			return s.http(t, loggedIn(user), method, strings.TrimSuffix("collections/"+collection+"/"+r.key, "/")+"?schema=m", r.document)
		},
		"http batch": func(r request, collection string) (string, string) {
			body, _ := json.Marshal(r.batch(collection))
			return s.http(t, loggedIn(user), "POST", "batch", string(body))
		},
		"websocket": func(r request, collection string) (string, string) {
			var reply struct {
				Result json.RawMessage
				Error  struct {
					Data struct{ SQLState, Detail string }
				}
			}
			err := wsjson.Write(bounded(t), socket, map[string]any{"jsonrpc": "2.0", "id": 1, "method": "batch", "params": r.batch(collection)})
			if err == nil {
				err = wsjson.Read(bounded(t), socket, &reply)
			}
			if err != nil {
				t.Fatal(err)
			}
			return reply.Error.Data.SQLState, string(reply.Result) + reply.Error.Data.Detail
		},
	}
}

func (r request) native(collection string) client.Operation {
	op := client.Operation{Op: protocol.Get + protocol.Op(r.verb-wire.Get), Schema: "m", Collection: collection, Document: r.document}
	if r.key != "" {
		op.Key = []string{r.key}
	}
	return op
}

func (r request) batch(collection string) any {
	op := map[string]any{"op": r.verb.String(), "schema": "m", "collection": collection}
	if r.key != "" {
		op["key"] = r.key
	}
	if r.document != "" {
		op["document"] = json.RawMessage(r.document)
	}
	return map[string]any{"operations": []any{op}}
}

func loggedIn(user string) http.Header {
	r := http.Request{Header: http.Header{"Content-Type": {"application/json"}}}
	r.SetBasicAuth(user, password)
	return r.Header
}

// http returns the SQLSTATE of an error and the body of the response. A missing key does not count
// as an error.
func (s *server) http(t *testing.T, header http.Header, method, path, body string) (state, told string) {
	req, _ := http.NewRequestWithContext(bounded(t), method, "http://"+s.addr("http")+"/v1/"+path, strings.NewReader(body))
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	all, _ := io.ReadAll(resp.Body)
	var problem struct{ SQLState string }
	if resp.StatusCode >= http.StatusBadRequest && (resp.StatusCode != http.StatusNotFound || strings.Contains(string(all), "42P01")) {
		if err := json.Unmarshal(all, &problem); err != nil || problem.SQLState == "" {
			t.Fatalf("%s %s: %s %s", method, path, resp.Status, all)
		}
	}
	return problem.SQLState, string(all)
}

func TestRequestsWithoutSQL(t *testing.T) {
	s := matrix(t)
	for _, column := range columns {
		for way, ask := range s.askers(t, column.user) {
			state, told := ask(request{verb: wire.List}, "plain_kv")
			checkAccess(t, column.user+" by "+way+": list plain_kv", column.is, granted, state, told)
			for collection, key := range map[string]string{"t": "id", "docs": "id", "kv": "key"} {
				for _, r := range requests {
					r.document = strings.Replace(r.document, "KEY", key, 1)
					if r.verb == wire.List && collection == "kv" && column.is < owner {
						r.must = nobody // listing is unsupported for roles that policies apply to
					}
					state, told := ask(r, collection)
					checkAccess(t, fmt.Sprintf("%s by %s: %s %s %s", column.user, way, r.verb, collection, r.key), column.is, r.must, state, told)
					if r.verb == wire.List && r.must != nobody && column.is >= unlimited && !strings.Contains(told, "secret") {
						t.Errorf("%s by %s: %s has %s", column.user, way, collection, told)
					}
				}
			}
		}
		if _, all := s.http(t, loggedIn(column.user), "GET", "collections", ""); strings.Contains(all, `"docs"`) != (column.is >= granted) {
			t.Errorf("%s is told of %s", column.user, all)
		}
		if state, told := s.http(t, loggedIn(column.user), "GET", "cluster", ""); state != "42501" {
			t.Errorf("%s is told of the cluster: %s", column.user, told)
		}
	}
}

// Users can neither read nor forge the stored responses for idempotency keys, and cannot take the
// name of the schema that holds them.
func TestKeptAnswers(t *testing.T) {
	s := shared(t)
	s.admin(t).must(t, "CREATE USER keeper PASSWORD '"+password+"'; GRANT CREATE ON DATABASE nodedb TO keeper; CREATE TABLE keepers (n int); GRANT INSERT ON keepers TO keeper")
	c := s.at(t, "pgwire", "keeper")
	c.fails(t, "42939", "CREATE SCHEMA nodedb_http")
	send := func(key, text string) (state, told string) {
		header := loggedIn("keeper")
		header.Set("Idempotency-Key", key)
		return s.http(t, header, "POST", "query", fmt.Sprintf(`{"sql": %q}`, text))
	}
	for range 2 {
		if state, told := send("a", "INSERT INTO keepers VALUES (1); SELECT current_user"); state != "" || !strings.Contains(told, `"keeper"`) {
			t.Errorf("got %s", told)
		}
	}
	if n := s.admin(t).must(t, "SELECT count(*) FROM keepers"); n != "[[1]]" {
		t.Errorf("there are %s rows", n)
	}
	if state, told := send("b", "TABLE nodedb_http.answers"); state != "42501" {
		t.Errorf("got %s", told)
	}
}

// In data from a version without privileges, the table of stored responses belongs to the first
// user who needed it.
func TestOnlyPlainAnswersAreTakenOver(t *testing.T) {
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE USER first PASSWORD '"+password+"'; CREATE TABLE secrets (n int)")
	first := s.at(t, "pgwire", "first")
	const owner = "SELECT relowner::regrole::text FROM pg_class WHERE relname = 'answers'"
	send := func() string {
		header := loggedIn("first")
		header.Set("Idempotency-Key", "k")
		state, _ := s.http(t, header, "POST", "query", `{"sql": "SELECT"}`)
		return state
	}
	for change, want := range map[string]string{
		"SELECT": "[[nodedb]]",
		"DROP TABLE answers; CREATE VIEW answers AS TABLE public.secrets": "55000[[first]]",
		"GRANT SELECT ON answers TO PUBLIC":                               "55000[[first]]",
		"GRANT SELECT (body) ON answers TO PUBLIC":                        "55000[[first]]",
		"ALTER TABLE answers ADD who text DEFAULT current_user":           "55000[[first]]",
		"ALTER TABLE answers ADD CHECK (key <> '')":                       "55000[[first]]",
	} {
		admin.must(t, "DROP SCHEMA IF EXISTS nodedb_http CASCADE")
		send()
		admin.must(t, "ALTER SCHEMA nodedb_http OWNER TO first; ALTER TABLE nodedb_http.answers OWNER TO first")
		first.must(t, "SET search_path = nodedb_http; "+change)
		if got := send() + admin.must(t, owner); got != want {
			t.Errorf("after %s: got %s, want %s", change, got, want)
		}
	}
}
