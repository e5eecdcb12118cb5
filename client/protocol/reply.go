package protocol

// maxList is the maximum length of a list in a reply.
const maxList = 65_535

// Reply is the body of every reply except Row.
type Reply struct {
	// Error is the failure of a request in Done, or the content of a Notice.
	Error *Error
	// Transaction is set in a Done reply. It is "open", "failed", or empty outside a transaction.
	Transaction string

	Columns []Column // in Columns, and in the Done for Prepare
	Params  []Column // in the Done for Prepare; parameters have no names
	Tag     string   // set in a Complete reply
	// Outcomes has one element for each operation.
	Outcomes []Outcome

	SCRAM string
	PID   int // the new session, or the session that sent a notification

	Channel, Payload string // set in a Notify reply

	Server *Server // in the Done for Status

	Ingested *Ingested // in the Done for Ingest
}

func (r *Reply) fields(c *codec) {
	optional(c, "error", &r.Error)
	c.string("transaction", &r.Transaction)
	objects(c, "columns", &r.Columns, maxList)
	objects(c, "params", &r.Params, maxList)
	c.string("tag", &r.Tag)
	objects(c, "outcomes", &r.Outcomes, MaxBatch)
	c.string("scram", &r.SCRAM)
	c.int("pid", &r.PID)
	c.string("channel", &r.Channel)
	c.string("payload", &r.Payload)
	optional(c, "server", &r.Server)
	optional(c, "ingested", &r.Ingested)
}

// Append appends r as a frame.
func (r *Reply) Append(dst []byte, op Op) []byte { return encode(dst, op, r) }

// Decode replaces r with the contents of body. It does not retain body.
func (r *Reply) Decode(body []byte) error {
	*r = Reply{}
	return decode(body, r, false)
}

// Column holds the name of a column and the SQL name of its type.
type Column struct{ Name, Type string }

func (k *Column) fields(c *codec) {
	c.string("name", &k.Name)
	c.string("type", &k.Type)
}

// Outcome is the result of an Operation.
type Outcome struct {
	// Found reports whether a document was read, written or deleted.
	Found bool
	// Documents holds the documents that were read, or the new versions of those that were written.
	Documents []Document
	// Next is the cursor for the next page of a List operation. It is empty on the last page.
	Next string
}

func (o *Outcome) fields(c *codec) {
	c.bool("found", &o.Found)
	objects(c, "documents", &o.Documents, maxList)
	c.string("next", &o.Next)
}

// Document is a row as a JSON object.
type Document struct {
	Key        []string
	ETag, JSON string
}

func (d *Document) fields(c *codec) {
	list(c, "key", &d.Key, maxStrings, (*codec).text)
	c.string("etag", &d.ETag)
	c.string("document", &d.JSON)
}

// Ingested is the outcome of Ingest. Each line that has a point was either stored or rejected.
type Ingested struct {
	Stored, Rejected int
	// Rejections describes the first 100 rejected lines, in order.
	Rejections []Rejection
}

func (i *Ingested) fields(c *codec) {
	c.int("stored", &i.Stored)
	c.int("rejected", &i.Rejected)
	objects(c, "rejections", &i.Rejections, maxList)
}

// Rejection is a line that was not stored.
type Rejection struct {
	// Line counts from 1.
	Line int
	// Code, SQLState and Message are as in Error.
	Code, SQLState, Message string
}

func (r *Rejection) fields(c *codec) {
	c.int("line", &r.Line)
	c.string("code", &r.Code)
	c.string("sqlstate", &r.SQLState)
	c.string("message", &r.Message)
}

// Server describes the status of a server.
type Server struct {
	// State is "starting", "ready", "unavailable", "draining" or "failed". A server is
	// unavailable while it cannot reach a quorum of the metadata group.
	State string
	// Phase is the current startup or shutdown phase.
	Phase string
	// Waiting lists what the current startup phase is waiting for.
	Waiting []string
}

func (s *Server) fields(c *codec) {
	c.string("state", &s.State)
	c.string("phase", &s.Phase)
	list(c, "waiting", &s.Waiting, maxList, (*codec).text)
}
