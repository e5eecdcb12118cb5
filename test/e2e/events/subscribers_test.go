package events

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	nodedb "nodedb.internal/client"
	"nodedb.internal/embedded"
)

// ports reaches the client protocols of a database as one user.
type ports struct {
	t              *testing.T
	ctx            context.Context
	db             *embedded.DB
	user, password string
	schema         string
}

// portsFor returns the superuser's ports and a SQL session, both for the schema of the test.
func portsFor(t *testing.T, db *embedded.DB) (ports, *client) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	t.Cleanup(cancel)
	c := connectToSchema(t, db.DSN())
	return ports{t, ctx, db, db.User(), db.Password(), c.ask("SELECT current_schema")}, c
}

// newUser creates a user and returns its ports.
func (p ports) newUser(admin *client, name string) ports {
	admin.do("CREATE USER " + name + " PASSWORD 'sesame'")
	p.user, p.password = name, "sesame"
	return p
}

func (p ports) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// subscriber is a subscription over some protocol. It returns the next events, or the error that ended it.
type subscriber func() (nodedb.EventBatch, error)

// These tables list the protocols that can follow a stream or a topic, and a LIVE SELECT.
var (
	streamProtocols = map[string]func(ports, nodedb.Source) subscriber{
		"go": ports.overGo, "websocket": ports.overWebSocket, "sse": ports.overSSE, "poll": ports.overPolls,
	}
	liveProtocols = map[string]func(ports, nodedb.Source) subscriber{
		"go": ports.overGo, "websocket": ports.overWebSocket, "pgwire": ports.overNotifications,
	}
)

// take returns the events of the next batches, until there are at least n.
func (p ports) take(next subscriber, n int) (events []nodedb.Event) {
	p.t.Helper()
	for len(events) < n {
		b, err := next()
		if err != nil {
			p.t.Fatalf("after %d of %d events: %v", len(events), n, err)
		}
		events = append(events, b.Events...)
	}
	return events
}

// catchUp returns the events up to the first batch that has caught up.
func (p ports) catchUp(next subscriber) (events []nodedb.Event) {
	p.t.Helper()
	for {
		b, err := next()
		p.must(err)
		if events = append(events, b.Events...); b.CaughtUp {
			return events
		}
	}
}

// wantEnd checks that a subscription ends with a SQLSTATE, without further events.
func (p ports) wantEnd(next subscriber, state string) {
	p.t.Helper()
	for {
		b, err := next()
		if len(b.Events) > 0 || err != nil && stateOf(err) != state {
			p.t.Errorf("got events %s and error %v, want %s", summarize(b.Events), err, state)
		}
		if err != nil {
			return
		}
	}
}

// stateOf returns the SQLSTATE of an error from any protocol.
func stateOf(err error) string {
	if e, ok := errors.AsType[*nodedb.Error](err); ok {
		return e.SQLState
	}
	return code(err)
}

var compactJSON = strings.NewReplacer("null", "", `"`, "", " ", "")

// summarize returns the operation and the row of each event, or its payload.
func summarize(events []nodedb.Event) string {
	var all []string
	for _, e := range events {
		text := e.Op + string(e.Before) + string(e.After) + string(e.Row) + strings.TrimSpace(e.Payload)
		all = append(all, compactJSON.Replace(text))
	}
	return strings.Join(all, " ")
}

func (p ports) goConfig() nodedb.Config {
	return nodedb.Config{Addrs: []string{p.db.Addr("native")}, User: p.user, Password: p.password, Settings: map[string]string{"search_path": p.schema}}
}

func (p ports) goConn() *nodedb.Conn {
	p.t.Helper()
	c, err := nodedb.Connect(p.ctx, p.goConfig())
	p.must(err)
	p.t.Cleanup(func() { c.Close() })
	return c
}

func (p ports) overGo(s nodedb.Source) subscriber {
	sub, err := p.goConn().Subscribe(p.ctx, s)
	return func() (nodedb.EventBatch, error) {
		if err != nil {
			return nodedb.EventBatch{}, err
		}
		return sub.Next(p.ctx)
	}
}

// httpReply has the fields of all JSON objects that the tests receive.
type httpReply struct {
	Events                    []nodedb.Event
	Position                  any // text in a batch, and a number in an error
	Receipt                   string
	CaughtUp                  bool `json:"caught_up"`
	Subscription              int
	SQLState, Detail, Message string
	Error, Data               *httpReply
}

func (r *httpReply) err() error {
	switch {
	case r.Error != nil:
		return cmp.Or(r.Error.Data, r.Error).err()
	case r.SQLState != "":
		return &nodedb.Error{SQLState: r.SQLState, Message: r.Detail + r.Message}
	}
	return nil
}

func (r *httpReply) batch() (nodedb.EventBatch, error) {
	position, _ := r.Position.(string)
	return nodedb.EventBatch{Events: r.Events, Position: position, CaughtUp: r.CaughtUp}, r.err()
}

func (p ports) httpHeader() http.Header {
	return http.Header{
		"Content-Type":  {"application/json"},
		"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(p.user+":"+p.password))},
	}
}

// request sends an HTTP request for the test's schema. headers holds names and values in turn.
func (p ports) request(method, path, body string, headers ...string) *http.Response {
	p.t.Helper()
	path, query, _ := strings.Cut(path, "?")
	r, err := http.NewRequestWithContext(p.ctx, method, "http://"+p.db.Addr("http")+"/v1/"+path+"?schema="+p.schema+"&"+query, strings.NewReader(body))
	p.must(err)
	r.Header, r.Close = p.httpHeader(), true
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	p.must(err)
	p.t.Cleanup(func() { res.Body.Close() })
	return res
}

func (p ports) readReply(res *http.Response) (r httpReply) {
	p.t.Helper()
	if err := json.NewDecoder(res.Body).Decode(&r); err != io.EOF {
		p.must(err)
	}
	return r
}

func (p ports) post(path, body string, headers ...string) httpReply {
	p.t.Helper()
	return p.readReply(p.request("POST", path, body, headers...))
}

func sourcePath(s nodedb.Source) string {
	if s.Topic != "" {
		return "topics/" + url.PathEscape(s.Topic)
	}
	return "streams/" + url.PathEscape(s.Stream)
}

func (p ports) overPolls(s nodedb.Source) subscriber {
	wait := "0s"
	return func() (nodedb.EventBatch, error) {
		body, _ := json.Marshal(map[string]any{"after": s.After, "snapshot": s.Snapshot, "limit": s.Limit, "wait": wait})
		r := p.post(sourcePath(s)+"/poll", string(body))
		b, err := r.batch()
		if s.After, s.Snapshot = b.Position, false; b.CaughtUp {
			wait = "5m"
		}
		return b, err
	}
}

// overSSE resumes as a browser does: the URL always asks for the beginning, and After is Last-Event-ID.
func (p ports) overSSE(s nodedb.Source) subscriber {
	path := sourcePath(s) + "/events"
	if s.Snapshot {
		path += "?snapshot=true"
	}
	res := p.request("GET", path, "", "Last-Event-ID", s.After)
	lines := bufio.NewReader(res.Body)
	return func() (b nodedb.EventBatch, _ error) {
		if res.StatusCode != http.StatusOK {
			return new(p.readReply(res)).batch()
		}
		fields := map[string]string{}
		for {
			line, err := lines.ReadString('\n')
			if err != nil {
				return b, err
			}
			name, value, ok := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
			if !ok {
				break
			}
			fields[name] = value
		}
		b.Position, b.CaughtUp = fields["id"], fields["event"] == "ready"
		switch data := []byte(fields["data"]); {
		case fields["event"] == "closing":
			var r httpReply
			p.must(json.Unmarshal(data, &r))
			return r.batch()
		case fields["event"] == "" && len(data) > 0:
			b.Events = make([]nodedb.Event, 1)
			if p.must(json.Unmarshal(data, &b.Events[0])); b.Events[0].Position != b.Position {
				p.t.Errorf("event %s has the ID %q", data, b.Position)
			}
		}
		return b, nil
	}
}

// rpcSocket is a WebSocket that sets notifications aside while it waits for a response.
type rpcSocket struct {
	ports
	ws            *websocket.Conn
	notifications []*httpReply
}

func (p ports) dialSocket() *rpcSocket {
	p.t.Helper()
	ws, _, err := websocket.Dial(p.ctx, "ws://"+p.db.Addr("http")+"/v1/ws", &websocket.DialOptions{HTTPHeader: p.httpHeader()})
	p.must(err)
	ws.SetReadLimit(-1)
	p.t.Cleanup(func() { ws.CloseNow() })
	s := &rpcSocket{ports: p, ws: ws}
	p.must(s.call("query", map[string]any{"sql": "SELECT 1", "settings": map[string]string{"search_path": p.schema}}).err())
	return s
}

// read reads one message, and returns it if it is a response.
func (s *rpcSocket) read() *httpReply {
	s.t.Helper()
	_, text, err := s.ws.Read(s.ctx)
	s.must(err)
	var m struct{ Params, Result, Error *httpReply }
	if s.must(json.Unmarshal(text, &m)); m.Params != nil {
		s.notifications = append(s.notifications, m.Params)
		return nil
	}
	return cmp.Or(m.Result, &httpReply{Error: m.Error})
}

func (s *rpcSocket) call(method string, params map[string]any) (response *httpReply) {
	s.t.Helper()
	text, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
	s.must(s.ws.Write(s.ctx, websocket.MessageText, text))
	for response == nil {
		response = s.read()
	}
	return response
}

func (s *rpcSocket) next() (nodedb.EventBatch, error) {
	for len(s.notifications) == 0 {
		s.read()
	}
	first := s.notifications[0]
	s.notifications = s.notifications[1:]
	return first.batch()
}

func (p ports) overWebSocket(s nodedb.Source) subscriber {
	socket := p.dialSocket()
	params := map[string]any{"stream": s.Stream, "topic": s.Topic, "group": s.Group, "after": s.After, "snapshot": s.Snapshot, "limit": s.Limit}
	if s.SQL != "" {
		params["sql"], params["params"] = s.SQL, s.Args
	}
	if r := socket.call("subscribe", params); r.err() != nil {
		return r.batch
	}
	return socket.next
}

// overNotifications runs a LIVE SELECT over the PostgreSQL protocol. Its arguments must be strings.
func (p ports) overNotifications(s nodedb.Source) subscriber {
	dsn, err := url.Parse(p.db.DSN())
	p.must(err)
	dsn.User = url.UserPassword(p.user, p.password)
	c := connect(p.t, dsn.String())
	c.do(`SET search_path = "` + p.schema + `"`)
	var params [][]byte
	for _, arg := range s.Args {
		params = append(params, []byte(arg.(string)))
	}
	res := c.ExecParams(p.ctx, s.SQL, params, nil, nil, nil).Read()
	return func() (b nodedb.EventBatch, _ error) {
		if res.Err != nil {
			return b, res.Err
		}
		for len(c.notifications) == 0 {
			if err := c.WaitForNotification(p.ctx); err != nil {
				return b, err
			}
		}
		payload, ok := bytes.CutPrefix([]byte(c.notifications[0]), []byte(string(res.Rows[0][0])+":"))
		if c.notifications = c.notifications[1:]; !ok {
			p.t.Fatalf("notification %s is not on the channel %s", payload, res.Rows[0][0])
		}
		var e nodedb.Event
		var failure httpReply
		p.must(errors.Join(json.Unmarshal(payload, &e), json.Unmarshal(payload, &failure)))
		if b.CaughtUp = e.Op == "ready"; !b.CaughtUp && e.Op != "error" {
			b.Events = []nodedb.Event{e}
		}
		return b, failure.err()
	}
}

// awaitMetric waits until the database reports a line among its metrics.
func (p ports) awaitMetric(line string) {
	p.t.Helper()
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		res, err := http.Get("http://" + p.db.MetricsAddr() + "/metrics")
		p.must(err)
		text, _ := io.ReadAll(res.Body)
		if res.Body.Close(); strings.Contains(string(text), line+"\n") {
			return
		}
		if p.ctx.Err() != nil {
			p.t.Fatalf("the metrics never had the line %s", line)
		}
	}
}
