package protocol

// These are the values of Error.Retry.
const (
	RetryNo          = "no"          // A retry would not help, or would repeat part of the request.
	RetryRequest     = "request"     // The request had no effect and can be sent again.
	RetryTransaction = "transaction" // The transaction was aborted and can be run again.
	RetryUnknown     = "unknown"     // The request may or may not have taken effect.
)

// Error is an error or a notice, with the same fields as in PostgreSQL.
type Error struct {
	// Severity is ERROR, FATAL if the connection ends, or the level of a notice.
	Severity string
	// Code is the condition name, such as unique_violation.
	Code, SQLState string
	// Retry is RetryNo, RetryRequest, RetryTransaction or RetryUnknown.
	Retry string

	Message, Detail, Hint, Context string
	// Position is the 1-based character position in the statement, or 0 if it is unknown.
	Position int

	Schema, Table, Column, Type, Constraint string

	// Cause is the underlying error of a connection failure. It is not transmitted.
	Cause error
}

// Error returns the message and the SQLSTATE.
func (e *Error) Error() string { return e.Message + " (SQLSTATE " + e.SQLState + ")" }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) fields(c *codec) {
	c.stringField("severity", &e.Severity)
	c.stringField("code", &e.Code)
	c.stringField("sqlstate", &e.SQLState)
	c.stringField("retry", &e.Retry)
	c.stringField("message", &e.Message)
	c.stringField("detail", &e.Detail)
	c.stringField("hint", &e.Hint)
	c.stringField("context", &e.Context)
	c.intField("position", &e.Position)
	c.stringField("schema", &e.Schema)
	c.stringField("table", &e.Table)
	c.stringField("column", &e.Column)
	c.stringField("type", &e.Type)
	c.stringField("constraint", &e.Constraint)
}
