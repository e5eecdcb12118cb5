package protocol

// What may be done about an Error.
const (
	RetryNo          = "no"          // to send it again does not help, or would repeat a part of it
	RetryRequest     = "request"     // nothing was done: it may be sent again
	RetryTransaction = "transaction" // its transaction is lost, and may be run again
	RetryUnknown     = "unknown"     // it may or may not have taken effect
)

// Error is an error or a notice, with the fields that PostgreSQL's have.
type Error struct {
	// Severity is ERROR, FATAL if the connection ends, or that of a notice.
	Severity string
	// Code is the condition's name, as unique_violation.
	Code, SQLState string
	// Retry is one of the constants of that name.
	Retry string

	Message, Detail, Hint, Context string
	// Position counts characters of the statement from 1; 0 is unknown.
	Position int

	Schema, Table, Column, Type, Constraint string

	// Cause is why a connection has failed. It is not sent.
	Cause error
}

// Error returns message and SQLSTATE.
func (e *Error) Error() string { return e.Message + " (SQLSTATE " + e.SQLState + ")" }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) fields(c *codec) {
	c.string("severity", &e.Severity)
	c.string("code", &e.Code)
	c.string("sqlstate", &e.SQLState)
	c.string("retry", &e.Retry)
	c.string("message", &e.Message)
	c.string("detail", &e.Detail)
	c.string("hint", &e.Hint)
	c.string("context", &e.Context)
	c.int("position", &e.Position)
	c.string("schema", &e.Schema)
	c.string("table", &e.Table)
	c.string("column", &e.Column)
	c.string("type", &e.Type)
	c.string("constraint", &e.Constraint)
}
