package doors

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/client"
	"nodedb.internal/embedded"
)

// waitTimeout is the timeout for quick operations on a busy machine.
const waitTimeout = 2 * time.Minute

// listener is a protocol and a client for it.
type listener struct {
	name         string
	port, prefix string // the name of the frontend's listener, and the prefix of its flags
	// keepsSession is true if a connection keeps one session across statements.
	keepsSession bool
	requests     *requestSet
	logIn        func(ctx context.Context, addr, user, password string) (*conn, error)
}

// requestSet holds the standard test requests in one protocol's language.
type requestSet struct {
	who   string // returns the session's user
	read  string // needs a gateway
	long  string // returns a 12 MB response
	sleep string // runs until it is canceled
}

var (
	inSQL  = &requestSet{"SELECT session_user", "SELECT 1", "SELECT repeat('x', 10000) FROM generate_series(1, 1200)", "SELECT pg_sleep(3600)"}
	inRESP = &requestSet{"ACL WHOAMI", "GET nothing", "EVAL return(string.rep('x',12000000)) 0", "BLPOP nothing 0"}
)

const (
	// Prepare is a script for a superuser that allows all users to call Read and Sleep.
	Prepare = "CREATE COLLECTION IF NOT EXISTS db0 TYPE KEYSPACE; GRANT ALL ON db0 TO PUBLIC"
	// Sleepers is a query that counts the clients that are in Sleep.
	Sleepers = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query IN ('SELECT pg_sleep(3600)', 'blpop', 'WRITE')"
)

var listeners = []listener{
	{"pgwire", "pgwire", "pg", true, inSQL, dialPG},
	{"native", "native", "native", true, inSQL, dialNative},
	{"http", "http", "http", false, inSQL, dialHTTP},
	{"websocket", "http", "http", true, inSQL, dialWebSocket},
	{"resp", "resp", "resp", true, inRESP, dialRESP},
	{"ilp", "ilp", "ilp", false, inLines, dialILP},
}

var sqlListeners = slices.DeleteFunc(slices.Clone(listeners), func(d listener) bool { return d.requests != inSQL })

// Names returns the names of all protocols.
func Names() []string { return namesOf(listeners) }

// WithSQL returns the names of the protocols that accept SQL.
func WithSQL() []string { return namesOf(sqlListeners) }

func namesOf(some []listener) (names []string) {
	for _, d := range some {
		names = append(names, d.name)
	}
	return names
}

// Client is a logged-in client of one protocol.
type Client struct {
	c  *conn
	at listener
}

// Dial logs in with the named protocol. addr returns the address of a frontend listener.
func Dial(ctx context.Context, name string, addr func(port string) string, user, password string) (Client, error) {
	d := listeners[slices.Index(Names(), name)]
	c, err := d.logIn(ctx, addr(d.port), user, password)
	return Client{c, d}, err
}

// Query runs a script, and returns the rows of its last statement as text, or nil.
func (c Client) Query(ctx context.Context, text string, params ...any) ([][]any, error) {
	a, err := c.c.query(ctx, text, params...)
	return a.Rows, err
}

// Who returns the user of the session.
func (c Client) Who(ctx context.Context) (string, error) {
	rows, err := c.Query(ctx, c.at.requests.who)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(rows[0][0]), nil
}

// Read sends a request that needs a gateway.
func (c Client) Read(ctx context.Context) error {
	_, err := c.Query(ctx, c.at.requests.read)
	return err
}

// Sleep blocks until the request is canceled or the session is terminated.
func (c Client) Sleep(ctx context.Context) error {
	_, err := c.Query(ctx, c.at.requests.sleep)
	// A blocking command is retried internally, and a gateway may learn before the listener that its
	// user is denied.
	for tick := time.Tick(5 * time.Millisecond); c.at.requests == inRESP && sqlStateOf(err) == "28000"; <-tick {
		_, err = c.Query(ctx, c.at.requests.sleep)
	}
	return err
}

// Keeps reports whether the client keeps one session across requests.
func (c Client) Keeps() bool { return c.at.keepsSession }

// Close closes the connection.
func (c Client) Close() { c.c.close() }

// State returns the SQLSTATE of an error that a listener reported, or "" for any other error.
func State(err error) string { return sqlStateOf(err) }

// conn is a logged-in client. query returns the result of the last statement.
type conn struct {
	query func(ctx context.Context, text string, params ...any) (answer, error)
	close func()
}

// answer is a result. Its values are strings, or nil for NULL.
type answer struct {
	Columns []struct{ Name string }
	Rows    [][]any
	Tag     string
}

func (a *answer) addColumn(name string) { a.Columns = append(a.Columns, struct{ Name string }{name}) }

// refusal is an error that a listener reported, in a form that is the same for all protocols.
type refusal struct {
	SQLState string
	Message  string `json:"detail"`
	Position int
}

func (r refusal) Error() string {
	return fmt.Sprintf("%s at %d: %s", r.SQLState, r.Position, r.Message)
}

// toRefusal converts a client library's error to a refusal.
func toRefusal(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal{e.Code, e.Message, int(e.Position)}
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Cause == nil {
		return refusal{e.SQLState, e.Message, e.Position}
	}
	return err
}

func sqlStateOf(err error) string {
	r, _ := errors.AsType[refusal](toRefusal(err))
	return r.SQLState
}

func dialPG(ctx context.Context, addr, user, password string) (*conn, error) {
	c, err := pgconn.Connect(ctx, "postgres://"+url.UserPassword(user, password).String()+"@"+addr+"/"+embedded.Database+"?sslmode=disable")
	if err != nil {
		return nil, toRefusal(err)
	}
	return &conn{close: func() { c.Conn().Close() }, query: func(ctx context.Context, text string, params ...any) (a answer, err error) {
		if len(params) > 0 {
			raw := make([][]byte, len(params))
			for i, p := range params {
				if p != nil {
					raw[i] = []byte(fmt.Sprint(p))
				}
			}
			return readPG(c.ExecParams(ctx, text, raw, nil, nil, nil))
		}
		all := c.Exec(ctx, text)
		for all.NextResult() {
			a, _ = readPG(all.ResultReader())
		}
		return a, toRefusal(all.Close())
	}}, nil
}

func readPG(r *pgconn.ResultReader) (a answer, err error) {
	for _, f := range r.FieldDescriptions() {
		a.addColumn(f.Name)
	}
	for r.NextRow() {
		row := make([]any, len(r.Values()))
		for i, v := range r.Values() {
			if v != nil {
				row[i] = string(v)
			}
		}
		a.Rows = append(a.Rows, row)
	}
	tag, err := r.Close()
	a.Tag = tag.String()
	return a, toRefusal(err)
}

func dialNative(ctx context.Context, addr, user, password string) (*conn, error) {
	c, err := client.Connect(ctx, client.Config{
		Addrs: []string{addr}, User: user, Password: password, Text: true, ConnectTimeout: waitTimeout,
	})
	if err != nil {
		return nil, toRefusal(err)
	}
	return &conn{close: func() { c.Close() }, query: func(ctx context.Context, text string, params ...any) (answer, error) {
		res, err := c.Query(ctx, text, params...)
		if err != nil {
			return answer{}, toRefusal(err)
		}
		a := answer{Rows: res.Rows, Tag: res.Tag}
		for _, c := range res.Columns {
			a.addColumn(c.Name)
		}
		return a, nil
	}}, nil
}

// results is the response to an HTTP or WebSocket query.
type results struct{ Results []answer }

func (r results) last() answer {
	if len(r.Results) == 0 {
		return answer{}
	}
	return r.Results[len(r.Results)-1]
}

func queryOf(text string, params []any) map[string]any {
	q := map[string]any{"sql": text, "format": "text"}
	if len(params) > 0 {
		q["params"] = params
	}
	return q
}

func requestHeaders(user, password string) http.Header {
	r := http.Request{Header: http.Header{"Content-Type": {"application/json"}}}
	r.SetBasicAuth(user, password)
	return r.Header
}

func decodeErrorResponse(resp *http.Response) error {
	var r refusal
	if err := json.NewDecoder(resp.Body).Decode(&r); err != nil {
		return fmt.Errorf("%s: %w", resp.Status, err)
	}
	if r.SQLState == "57P03" && (resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "") {
		return fmt.Errorf("%v comes as %s, %v", r, resp.Status, resp.Header)
	}
	return r
}

func dialHTTP(ctx context.Context, addr, user, password string) (*conn, error) {
	transport := &http.Transport{DisableCompression: true, MaxConnsPerHost: 1}
	c := &conn{close: transport.CloseIdleConnections, query: func(ctx context.Context, text string, params ...any) (answer, error) {
		body, _ := json.Marshal(queryOf(text, params))
		req, _ := http.NewRequestWithContext(ctx, "POST", "http://"+addr+"/v1/query", bytes.NewReader(body))
		req.Header = requestHeaders(user, password)
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return answer{}, err
		}
		defer resp.Body.Close()
		defer io.Copy(io.Discard, resp.Body)
		if resp.StatusCode != http.StatusOK {
			return answer{}, decodeErrorResponse(resp)
		}
		var r results
		err = json.NewDecoder(resp.Body).Decode(&r)
		return r.last(), err
	}}
	if _, err := c.query(ctx, "SELECT"); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func dialWebSocket(ctx context.Context, addr, user, password string) (*conn, error) {
	c, resp, err := websocket.Dial(ctx, "ws://"+addr+"/v1/ws", &websocket.DialOptions{
		HTTPHeader: requestHeaders(user, password), HTTPClient: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: -1}},
	})
	if err != nil && resp != nil {
		return nil, decodeErrorResponse(resp)
	} else if err != nil {
		return nil, err
	}
	c.SetReadLimit(-1)
	return &conn{close: func() { c.CloseNow() }, query: func(ctx context.Context, text string, params ...any) (answer, error) {
		err := wsjson.Write(ctx, c, map[string]any{"jsonrpc": "2.0", "id": 1, "method": "query", "params": queryOf(text, params)})
		var reply struct {
			ID     int
			Result results
			Error  *struct{ Data refusal }
		}
		for err == nil && reply.ID == 0 { // notifications have no ID
			err = wsjson.Read(ctx, c, &reply)
		}
		if reply.Error != nil {
			err = reply.Error.Data
		}
		return reply.Result.last(), err
	}}, nil
}
