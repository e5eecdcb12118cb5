package web

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
)

// problem is an error in the form of RFC 9457.
type problem struct {
	Type       string `json:"type"`
	Title      string `json:"title"`
	Status     int    `json:"status"`
	Detail     string `json:"detail"`
	Code       string `json:"code"`
	SQLState   string `json:"sqlstate"`
	Retry      string `json:"retry"`
	Position   int    `json:"position,omitempty"`
	Index      *int   `json:"index,omitempty"`
	Details    string `json:"details,omitempty"`
	Advice     string `json:"advice,omitempty"`
	Schema     string `json:"schema,omitempty"`
	Table      string `json:"table,omitempty"`
	Column     string `json:"column,omitempty"`
	Constraint string `json:"constraint,omitempty"`
	RequestID  string `json:"request_id"`
}

// withStatus is an error with an HTTP status that overrides the default for its code.
type withStatus struct {
	error
	status int
}

// Unwrap returns the wrapped error.
func (e *withStatus) Unwrap() error { return e.error }

// atIndex is the error of the statement or operation at index in a request.
type atIndex struct {
	error
	index int
}

// Unwrap returns the wrapped error.
func (e *atIndex) Unwrap() error { return e.error }

// partlyCommitted is the error of a request that has already committed some of its statements.
type partlyCommitted struct{ error }

// Unwrap returns the wrapped error.
func (e partlyCommitted) Unwrap() error { return e.error }

func errMalformed(format string, args ...any) error {
	return dberr.New(dberr.ProtocolViolation, format, args...)
}

func newStatusError(status int, message string) error {
	return &withStatus{errMalformed("%s", message), status}
}

// truncateMessage truncates a message, which may quote a value of any length.
func truncateMessage(text string) string {
	if len(text) <= smallBuffer {
		return text
	}
	return strings.ToValidUTF8(text[:smallBuffer], "") + "..."
}

func problemOf(err error, requestID string) *problem {
	t := listener.ToClientError(err)
	p := &problem{
		Type: "urn:nodedb:error:" + t.Name, Title: strings.ReplaceAll(t.Name, "_", " "), Status: t.HTTP, Detail: truncateMessage(t.Message),
		Code: t.Name, SQLState: t.SQLState, Retry: t.Retry(), Position: t.Position, Details: truncateMessage(t.Detail), Advice: t.Hint,
		Schema: t.Schema, Table: t.Table, Column: t.Column, Constraint: t.Constraint, RequestID: requestID,
	}
	if e, ok := errors.AsType[*withStatus](err); ok {
		p.Status = e.status
	} else if p.Status == http.StatusRequestTimeout { // browsers automatically repeat a request after a 408
		p.Status = http.StatusGatewayTimeout
	}
	if e, ok := errors.AsType[*atIndex](err); ok {
		p.Index = &e.index
	}
	if errors.As(err, new(partlyCommitted)) && t.Safety != dberr.Unknown {
		p.Retry = "no"
	}
	return p
}

// toProblem counts and logs an error, and converts it for the client.
func (c *call) toProblem(err error) *problem {
	if code := dberr.CodeOf(err); code == dberr.QueryCanceled || code == dberr.Internal {
		if cause := cmp.Or(c.terminationCause(), err); errors.As(err, new(partlyCommitted)) {
			err = partlyCommitted{cause}
		} else {
			err = cause
		}
	}
	if c.user == nil {
		c.s.listener.Metrics.Refuse(err)
	} else {
		c.s.listener.Metrics.Failure(err)
	}
	p := problemOf(err, c.id)
	switch {
	case p.Status == http.StatusInternalServerError && c.ctx.Err() == nil:
		c.s.listener.Logger.Error("a request failed", "request", c.id, "remote", c.conn.Remote, "err", err)
	case p.Status == http.StatusUnauthorized && err != error(errNoLogin):
		c.s.listener.Logger.Info("a client was refused", "request", c.id, "remote", c.conn.Remote, "err", err)
	}
	return p
}

// terminationCause returns the reason if the server has terminated the connection, and nil otherwise.
func (c *call) terminationCause() error {
	if err := c.conn.Lost(); err != listener.ErrCloseSilently {
		return err
	}
	return nil
}

// sendError sends an error instead of the response.
func (c *call) sendError(err error) {
	p := c.toProblem(err)
	for _, name := range responseHeaders {
		c.header.Del(name)
	}
	switch p.Status {
	case http.StatusServiceUnavailable:
		if p.Retry == "request" || p.Retry == "transaction" {
			c.header.Set("Retry-After", "1")
		}
		c.header.Set("Connection", "close")
	case http.StatusUnauthorized:
		c.header.Set("WWW-Authenticate", `Bearer realm="NodeDB"`)
		if !strings.HasPrefix(c.r.UserAgent(), "Mozilla/") { // a browser would show its own login dialog
			c.header.Add("WWW-Authenticate", `Basic realm="NodeDB", charset="UTF-8"`)
		}
	}
	c.status, c.out.b = p.Status, c.out.b[:0]
	c.out.writeJSON(p)
	c.sendResponse([]string{"application/problem+json"})
}
