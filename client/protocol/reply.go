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

	Subscription int // in the Done for Subscribe, and in Events
	// Batch is set in Events, unless Error ends the subscription.
	Batch *EventBatch
}

func (r *Reply) fields(c *codec) {
	optionalField(c, "error", &r.Error)
	c.stringField("transaction", &r.Transaction)
	objectListField(c, "columns", &r.Columns, maxList)
	objectListField(c, "params", &r.Params, maxList)
	c.stringField("tag", &r.Tag)
	objectListField(c, "outcomes", &r.Outcomes, MaxBatch)
	c.stringField("scram", &r.SCRAM)
	c.intField("pid", &r.PID)
	c.stringField("channel", &r.Channel)
	c.stringField("payload", &r.Payload)
	optionalField(c, "server", &r.Server)
	optionalField(c, "ingested", &r.Ingested)
	c.intField("subscription", &r.Subscription)
	optionalField(c, "batch", &r.Batch)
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
	c.stringField("name", &k.Name)
	c.stringField("type", &k.Type)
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
	c.boolField("found", &o.Found)
	objectListField(c, "documents", &o.Documents, maxList)
	c.stringField("next", &o.Next)
}

// Document is a row as a JSON object.
type Document struct {
	Key        []string
	ETag, JSON string
	// Score and Distance belong to a hit of Search, which has no ETag.
	Score, Distance float64
}

func (d *Document) fields(c *codec) {
	listField(c, "key", &d.Key, maxStrings, (*codec).text)
	c.stringField("etag", &d.ETag)
	c.stringField("document", &d.JSON)
	c.floatField("score", &d.Score)
	c.floatField("distance", &d.Distance)
}

// Ingested is the outcome of Ingest. Each line that has a point was either stored or rejected.
type Ingested struct {
	Stored, Rejected int
	// Rejections describes the first 100 rejected lines, in order.
	Rejections []Rejection
}

func (i *Ingested) fields(c *codec) {
	c.intField("stored", &i.Stored)
	c.intField("rejected", &i.Rejected)
	objectListField(c, "rejections", &i.Rejections, maxList)
}

// Rejection is a line that was not stored.
type Rejection struct {
	// Line counts from 1.
	Line int
	// Code, SQLState and Message are as in Error.
	Code, SQLState, Message string
}

func (r *Rejection) fields(c *codec) {
	c.intField("line", &r.Line)
	c.stringField("code", &r.Code)
	c.stringField("sqlstate", &r.SQLState)
	c.stringField("message", &r.Message)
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
	c.stringField("state", &s.State)
	c.stringField("phase", &s.Phase)
	listField(c, "waiting", &s.Waiting, maxList, (*codec).text)
}
