package web

import (
	"encoding/json"
	"strconv"
	"strings"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// These are the error codes of JSON-RPC 2.0.
const (
	rpcParse    = -32700
	rpcRequest  = -32600
	rpcMethod   = -32601
	rpcParams   = -32602
	rpcDatabase = -32000
)

// request is a JSON-RPC 2.0 request.
type request struct {
	Version string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id"`
	Method  string          `json:"method"`
	Params  json.RawMessage `json:"params"`

	text *buffer
	err  error
	code int // JSON-RPC code of err
}

// parse reports whether the text is a valid request. An invalid one always gets an error response,
// even if it has no ID.
func (r *request) parse() bool {
	r.err = decodeStrictJSON(r.text.b, r)
	if r.err == nil && (r.Version != "2.0" || r.Method == "") {
		r.err = errMalformed(`a request must have "jsonrpc": "2.0" and a "method"`)
	}
	if r.code = rpcDatabase; r.err == nil {
		return true
	}
	if r.code = rpcRequest; !json.Valid(r.text.b) {
		r.code = rpcParse
	}
	if r.ID == nil {
		r.ID = json.RawMessage("null")
	}
	return false
}

// procedure implements a JSON-RPC method. It appends the fields of its result to out.
type procedure func(s *socket, r *request, out *buffer) error

// withParams returns a procedure that decodes the request's parameters and calls f.
func withParams[P any](f func(*socket, *P, *buffer) error) procedure {
	return func(s *socket, r *request, out *buffer) error {
		params := new(P)
		if r.Params != nil {
			if err := decodeStrictJSON(r.Params, params); err != nil {
				r.code = rpcParams
				return err
			}
		}
		return f(s, params, out)
	}
}

var procedures = map[string]procedure{
	"query":       withParams((*socket).runQuery),
	"batch":       withParams((*socket).runBatch),
	"prepare":     withParams((*socket).prepare),
	"execute":     withParams((*socket).execute),
	"deallocate":  withParams((*socket).deallocate),
	"begin":       withParams((*socket).begin),
	"commit":      withParams((*socket).commit),
	"rollback":    withParams(func(s *socket, _ *struct{}, _ *buffer) error { return s.runSQL("ROLLBACK") }),
	"listen":      withParams(func(s *socket, p *channel, _ *buffer) error { return s.runSQL("LISTEN " + p.quoted()) }),
	"unlisten":    withParams(func(s *socket, p *channel, _ *buffer) error { return s.runSQL("UNLISTEN " + p.quoted()) }),
	"notify":      withParams((*socket).notifyChannel),
	"subscribe":   withParams((*socket).subscribe),
	"ack":         withParams(func(s *socket, p *subscribed, _ *buffer) error { return s.sess.Ack(s.ctx, p.Subscription) }),
	"unsubscribe": withParams((*socket).unsubscribe),
	"ping":        doNothing,
	"cancel":      doNothing, // receive has already canceled the statement
}

func doNothing(*socket, *request, *buffer) error { return nil }

var transactionStates = map[rpcclient.TxnStatus]string{rpcclient.Idle: "idle", rpcclient.Open: "open", rpcclient.Failed: "failed"}

// handleRequest executes a request and sends the response. It returns an error only if the socket fails.
func (s *socket) handleRequest(r *request) error {
	defer r.text.free()
	out := s.newBuffer()
	defer out.free()
	head := len(out.writeRaw(`{"jsonrpc":"2.0","id":`).writeRaw(string(r.ID)).b)
	inBlock := s.sess.Status() != rpcclient.Idle
	switch f := procedures[r.Method]; {
	case r.err != nil:
	case f == nil:
		r.code, r.err = rpcMethod, errMalformed("unknown method %.40q", r.Method)
	default:
		r.err = f(s, r, out.writeRaw(`,"result":{`))
	}
	if r.err == nil {
		out.writeComma().writeRaw(`"transaction":`).writeString(transactionStates[s.sess.Status()])
	} else {
		s.sess.Refuse() // fail the transaction, so that a pipelined commit cannot commit the rest
		p := s.toProblem(s.sess.Cause(r.err))
		if p.Retry == "request" && (inBlock || s.sess.Status() != rpcclient.Idle) {
			p.Retry = "transaction"
		}
		out.b = out.b[:head]
		out.writeRaw(`,"error":{"code":`).writeRaw(strconv.Itoa(r.code)).writeRaw(`,"message":`).writeString(p.Detail).writeRaw(`,"data":`).writeJSON(p)
	}
	if r.ID == nil {
		return nil
	}
	return s.write(out.writeRaw("}}"))
}

func (s *socket) runSQL(sql string) error { return s.sess.Query(s.ctx, sql, "", session.Discard{}) }

func (s *socket) runQuery(q *query, out *buffer) error {
	if err := q.prepare(s.ctx, s.sess); err != nil {
		return err
	}
	return s.collectQuery(q, out)
}

type named struct {
	Name string `json:"name"`
}

type preparation struct {
	named
	SQL string `json:"sql"`
}

func (s *socket) prepare(p *preparation, out *buffer) error {
	if p.Name == "" || value.TruncateName(p.Name) != p.Name {
		return errMalformed("a prepared statement needs a name of up to 63 bytes")
	}
	if err := value.CheckText(p.Name + p.SQL); err != nil {
		return err
	}
	if err := s.sess.Parse(s.ctx, p.Name, p.SQL, nil); err != nil {
		return err
	}
	d, err := s.sess.Describe(s.ctx, p.Name)
	if err != nil {
		return err
	}
	out.writeRaw(`"params":[`)
	for _, t := range d.Params {
		out.writeComma().typeName(t)
	}
	out.writeRaw("],").writeColumns(d.Columns)
	return nil
}

type execution struct {
	named
	Params json.RawMessage `json:"params"`
	shape
}

func (s *socket) execute(e *execution, out *buffer) error {
	if err := e.check(); err != nil {
		return err
	}
	return s.collectResults(e.shape, out, func(r *results) error { return s.sess.QueryPrepared(s.ctx, e.Name, string(e.Params), r) })
}

func (s *socket) deallocate(p *named, _ *buffer) error {
	s.sess.CloseStatement(p.Name)
	return nil
}

type transactionModes struct {
	Isolation string `json:"isolation"`
	ReadOnly  bool   `json:"read_only"`
}

func (s *socket) begin(m *transactionModes, _ *buffer) error {
	sql := "BEGIN"
	switch level := strings.ToUpper(m.Isolation); level {
	case "":
	case "READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE":
		sql += " ISOLATION LEVEL " + level
	default:
		return dberr.New(dberr.InvalidParameterValue, "invalid isolation level %.40q", m.Isolation)
	}
	if m.ReadOnly {
		sql += " READ ONLY"
	}
	return s.runSQL(sql)
}

// commit commits the open transaction. It returns an error where SQL's COMMIT would return the tag
// ROLLBACK.
func (s *socket) commit(*struct{}, *buffer) error {
	var end tagged
	if err := s.sess.Script(s.ctx, "COMMIT", &end); err != nil || end.tag == "COMMIT" {
		return err
	}
	return dberr.New(dberr.InFailedTransaction, "the transaction had failed, and was rolled back").WithHint("Run the transaction again.")
}

type channel struct {
	Channel string `json:"channel"`
}

func (c *channel) quoted() string { return `"` + strings.ReplaceAll(c.Channel, `"`, `""`) + `"` }

type notification struct {
	channel
	Payload string `json:"payload"`
}

func (s *socket) notifyChannel(n *notification, _ *buffer) error {
	params := new(buffer).writeJSON([]string{n.Channel, n.Payload})
	return s.sess.Query(s.ctx, "SELECT pg_notify($1, $2)", string(params.b), session.Discard{})
}
