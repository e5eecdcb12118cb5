package cluster

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// Tokens, idempotency keys, notifications, API keys and denials are shared by all frontends of a
// cluster.
func TestHTTPAtTwoFrontends(t *testing.T) {
	length.Long(t)
	c := Start(t, Config{Frontends: 2})
	var at []string
	for _, p := range c.Of(Frontend) {
		at = append(at, "http://"+regexp.MustCompile(`listener\W+http\W+addr\W+([\d.:]+)`).FindStringSubmatch(p.logTail(maxLines))[1]+"/v1/")
	}
	header := http.Header{"Content-Type": {"application/json"}}
	do := func(method, url, body, want string) []byte {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		r.Header = header.Clone()
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode/100 != 2 || !strings.Contains(string(text), want) {
			t.Fatalf("%s %s: got %s, %v; want %s", url, body, text, err, want)
		}
		return text
	}
	var login struct{ Token string }
	json.Unmarshal(do("POST", at[0]+"login", `{"user":"nodedb","password":"`+Password+`"}`, "token"), &login)
	header.Set("Authorization", "Bearer "+login.Token)

	ws, _, err := websocket.Dial(t.Context(), at[1]+"ws", &websocket.DialOptions{HTTPHeader: header})
	if err != nil {
		t.Fatal(err)
	}
	defer ws.CloseNow()
	hear := func(want string) {
		t.Helper()
		if _, text, err := ws.Read(t.Context()); !strings.Contains(string(text), want) {
			t.Fatalf("got %s, %v; want %s", text, err, want)
		}
	}
	ws.Write(t.Context(), websocket.MessageText, []byte(`{"jsonrpc":"2.0","id":1,"method":"listen","params":{"channel":"c"}}`))
	hear("result")
	do("POST", at[0]+"query", `{"sql":"SELECT pg_notify('c', $1)","params":["hello"]}`, "")
	hear("hello")

	do("POST", at[0]+"query", `{"sql":"CREATE COLLECTION c"}`, "")
	do("POST", at[0]+"query", `{"sql":"INSERT INTO c (id) SELECT g::text FROM generate_series(1, 9000) g RETURNING *","max_rows":1}`, "truncated")
	do("POST", at[0]+"query", `{"sql":"SELECT generate_series(1, 1000000000000)","max_rows":1}`, "truncated")
	do("GET", at[1]+"collections/c", "", "next")
	header.Set("Idempotency-Key", "k")
	do("POST", at[1]+"collections/c", "{}", string(do("POST", at[0]+"collections/c", "{}", "id")))
	header.Del("Idempotency-Key")
	do("POST", at[1]+"query", `{"sql":"SELECT count(*) FROM c"}`, "[[9001]]")

	var o rpcclient.Overview
	json.Unmarshal(do("GET", at[0]+"cluster", "", "findings"), &o)
	if len(o.Nodes) != len(c.All()) || len(o.Shards) != 4 || !o.Nodes[0].Ready {
		t.Errorf("got %+v", o)
	}

	made := do("POST", at[0]+"query", `{"sql":"CREATE USER ada; CREATE API KEY hers ROLE ada"}`, "ndb_")
	hers := http.Header{"Authorization": {"Bearer " + regexp.MustCompile(`ndb_\w+`).FindString(string(made))}}
	if ws, _, err = websocket.Dial(t.Context(), at[1]+"ws", &websocket.DialOptions{HTTPHeader: hers}); err != nil {
		t.Fatal(err)
	}
	defer ws.CloseNow()
	do("POST", at[0]+"query", `{"sql":"DENY USER ada"}`, "DENY")
	hear("57P01")
}
