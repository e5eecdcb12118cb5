package wire

import "nodedb.internal/services/base/dberr"

// Signal marks errors that a program compares by identity rather than by code.
type Signal uint8

// The signals. Never renumber.
const (
	NoSignal Signal = 0
	Enough   Signal = 1 // the receiver needs no more rows
	Canceled Signal = 2 // context.Canceled
	Deadline Signal = 3 // context.DeadlineExceeded
)

type errorForm struct {
	Signal        uint8
	Code          string // the code's name; see dberr.Parse
	SQLState      string
	Message       string
	Detail        string
	Hint          string
	Position      int64
	Schema        string
	Table         string
	Column        string
	Type          string
	Constraint    string
	Leader        string
	LeaderTerm    uint64
	Context       string
	Row           []byte
	Query         string
	QueryPosition int64
}

// AppendError appends the encoding of an error. It does not encode the errors that wrap e or that e
// wraps. The text of a cause is transmitted only as part of the message of an error without its own
// code.
func AppendError(dst []byte, e *dberr.Error, s Signal) []byte {
	return marshal(dst, &errorForm{
		Signal: uint8(s), Code: e.Code.String(), SQLState: e.ReportedState(),
		Message: e.Message, Detail: e.Detail, Hint: e.Hint, Position: int64(e.Position),
		Schema: e.Schema, Table: e.Table, Column: e.Column, Type: e.Type, Constraint: e.Constraint,
		Leader: e.Leader, LeaderTerm: e.LeaderTerm, Context: e.Context, Row: packStrings(e.Row), Query: e.Query, QueryPosition: int64(e.QueryPosition),
	})
}

// DecodeError decodes the output of AppendError. The last result is non-nil if b is malformed.
func DecodeError(b []byte) (*dberr.Error, Signal, error) {
	var w errorForm
	if err := unmarshal(b, &w); err != nil {
		return nil, NoSignal, err
	}
	if w.Position < 0 || w.Position > 1<<31-1 || w.QueryPosition < 0 || w.QueryPosition > 1<<31-1 {
		return nil, NoSignal, malformedError("position %d", w.Position)
	}
	row, err := unpackStrings(w.Row)
	if err != nil {
		return nil, NoSignal, err
	}
	e := &dberr.Error{
		Code: dberr.Parse(w.Code), Message: w.Message, Detail: w.Detail, Hint: w.Hint, Position: int(w.Position),
		Schema: w.Schema, Table: w.Table, Column: w.Column, Type: w.Type, Constraint: w.Constraint,
		Leader: w.Leader, LeaderTerm: w.LeaderTerm, Context: w.Context, Row: row, Query: w.Query, QueryPosition: int(w.QueryPosition),
	}
	if e.Code == dberr.RaiseException && len(w.SQLState) == 5 {
		e.State = w.SQLState
	}
	return e, Signal(w.Signal), nil
}
