package ilp

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"nodedb.internal/frontend-svc/internal/lineprotocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
)

// errorBody is the JSON of an error. Clients of InfluxDB 1 read Error, and those of InfluxDB 2 read
// Code, Message and Line.
type errorBody struct {
	Error    string `json:"error"`
	Code     string `json:"code"`
	Message  string `json:"message"`
	Line     int64  `json:"line,omitempty"`
	SQLState string `json:"sqlstate"`
	Hint     string `json:"hint,omitempty"`
	// The remaining fields describe the lines of a write that were read.
	Stored     *int           `json:"stored,omitempty"`
	Rejected   int            `json:"rejected,omitempty"`
	Rejections []rejectedLine `json:"rejections,omitempty"`
}

type rejectedLine struct {
	Line    int64  `json:"line"`
	Message string `json:"message"`
}

// influxCodes has the error codes of InfluxDB 2 by HTTP status.
var influxCodes = map[int]string{
	http.StatusBadRequest:            "invalid",
	http.StatusUnauthorized:          "unauthorized",
	http.StatusForbidden:             "forbidden",
	http.StatusNotFound:              "not found",
	http.StatusMethodNotAllowed:      "method not allowed",
	http.StatusRequestEntityTooLarge: "request too large",
	http.StatusUnsupportedMediaType:  "unsupported media type",
	http.StatusInternalServerError:   "internal error",
	http.StatusServiceUnavailable:    "unavailable",
}

// statusError is an error whose HTTP status does not follow from its code.
type statusError struct {
	error
	status int
}

// Unwrap returns the underlying error.
func (e *statusError) Unwrap() error { return e.error }

func newStatusError(status int, message string) error {
	return &statusError{dberr.New(dberr.ProtocolViolation, "%s", message), status}
}

// writeError is the outcome of a write that did not store all its lines.
type writeError struct {
	cause  error // why the write stopped; nil if it reached the end of the body
	report lineprotocol.Report
}

// Error returns the text of the cause.
func (e *writeError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the cause, or else an error that names the first rejected line.
func (e *writeError) Unwrap() error {
	if e.cause != nil {
		return e.cause
	}
	first := e.report.Rejections[0]
	otherReason := func(r lineprotocol.Rejection) bool { return r.Code != dberr.InsufficientPrivilege }
	if e.report.Stored+e.report.Invalid == 0 && !slices.ContainsFunc(e.report.Rejections, otherReason) {
		return dberr.New(first.Code, "%s", first.Reason)
	}
	// Clients recognize "partial write", and do not send the batch again.
	text := fmt.Sprintf("partial write: line %d: %s (stored=%d dropped=%d)", first.Line, first.Reason, e.report.Stored, e.report.Rejected())
	return &statusError{dberr.New(first.Code, "%s", text), http.StatusBadRequest}
}

// statusOf returns the HTTP status for an error. Clients drop a batch after most 4xx statuses, and
// retry after 5xx, so the status follows from whether a retry can help.
func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	if isTemporary(err) {
		return http.StatusServiceUnavailable
	}
	if status := listener.ToClientError(err).HTTP; influxCodes[status] != "" {
		return status
	}
	return http.StatusBadRequest
}

func (r *request) sendError(err error) {
	var body errorBody
	if e, ok := errors.AsType[*writeError](err); ok {
		err, body.Stored, body.Rejected = e.Unwrap(), &e.report.Stored, e.report.Rejected()
		// A temporary failure lists no lines, because clients search its whole text for reasons not to retry.
		if statusOf(err) != http.StatusServiceUnavailable {
			for _, line := range e.report.Rejections {
				body.Line, body.Rejections = cmp.Or(body.Line, line.Line), append(body.Rejections, rejectedLine{line.Line, line.Reason})
			}
		}
	}
	if cut := r.conn.Lost(); cut != listener.ErrCloseSilently && r.login != nil {
		err, body.Rejections = cut, nil
	}
	told, status, ln := listener.ToClientError(err), statusOf(err), r.server.listener
	if r.login == nil {
		ln.Metrics.Refuse(err)
	} else {
		ln.Metrics.Failure(err)
	}
	switch status {
	case http.StatusInternalServerError:
		if r.Context().Err() == nil {
			ln.Logger.Error("a request failed", "remote", r.conn.Remote, "err", err)
		}
	case http.StatusUnauthorized:
		r.w.Header().Set("WWW-Authenticate", `Basic realm="NodeDB", charset="UTF-8"`)
	case http.StatusServiceUnavailable: // The retry may then reach another frontend.
		r.w.Header().Set("Connection", "close")
	}
	if r.ContentLength != 0 { // net/http discards the rest of the body.
		r.setReadDeadline(time.Now().Add(r.server.cfg.StartTimeout))
	}
	body.Error, body.Message, body.Code, body.SQLState, body.Hint = told.Message, told.Message, influxCodes[status], told.SQLState, told.Hint
	sendJSON(r.w, status, body)
}
