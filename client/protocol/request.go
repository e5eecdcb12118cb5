package protocol

// These limit the lengths of the lists in a request.
const (
	MaxParams  = 65_535
	MaxBatch   = 1000
	maxStrings = 256 // limit on key parts, ETags and settings
)

// Request is the body of every request. The opcode determines which fields are used.
type Request struct {
	// These fields belong to Hello and Proof. A client sends either Password or SCRAM-SHA-256
	// messages.
	Version                         int
	User, Database, Password, SCRAM string
	Settings                        []Setting

	SQL    string
	Name   string // the name of a prepared statement
	Params []any  // nil, bool, int64, float64, string or []byte
	Text   bool   // return all values as text

	// These fields belong to Begin.
	Isolation string
	ReadOnly  bool

	Operation
	Batch []Operation

	// Lines are the points of Ingest in InfluxDB's line protocol. They go to the collections of Schema.
	// Precision is the unit of their timestamps: "ns" or empty, "us", "ms", "s", "m" or "h".
	Lines, Precision string

	// Source belongs to Subscribe, which also uses Schema and Limit, and SQL and Params for a LIVE SELECT.
	Source *Source
	// Subscription is the number that Ack and Unsubscribe refer to.
	Subscription int
}

func (r *Request) fields(c *codec) {
	c.intField("version", &r.Version)
	c.stringField("user", &r.User)
	c.stringField("database", &r.Database)
	c.stringField("password", &r.Password)
	c.stringField("scram", &r.SCRAM)
	objectListField(c, "settings", &r.Settings, maxStrings)
	c.stringField("sql", &r.SQL)
	c.stringField("name", &r.Name)
	listField(c, "params", &r.Params, MaxParams, (*codec).value)
	c.boolField("text", &r.Text)
	c.stringField("isolation", &r.Isolation)
	c.boolField("read_only", &r.ReadOnly)
	r.Operation.fields(c)
	objectListField(c, "batch", &r.Batch, MaxBatch)
	c.stringField("lines", &r.Lines)
	c.stringField("precision", &r.Precision)
	optionalField(c, "source", &r.Source)
	c.intField("subscription", &r.Subscription)
}

// Append appends r as a frame.
func (r *Request) Append(dst []byte, op Op) []byte { return encode(dst, op, r) }

// Decode replaces r with the contents of body. It does not retain body.
func (r *Request) Decode(body []byte) error {
	*r = Request{}
	return decode(body, r, true)
}

// Setting is an initial session setting.
type Setting struct{ Name, Value string }

func (s *Setting) fields(c *codec) {
	c.stringField("name", &s.Name)
	c.stringField("value", &s.Value)
}

// Operation reads or changes documents of a collection, rows of a table or entries of a
// key-value collection, without SQL.
type Operation struct {
	// Op is an opcode from Get to Path, except Batch. Outside a batch, the frame's opcode is used instead.
	Op Op
	// If Schema is empty, the collection is looked up in the search path.
	Schema, Collection string
	// Key holds the text of each primary key column. Insert and List have no key.
	Key []string
	// Document is a JSON object. For Patch, it is a merge patch (RFC 7396).
	Document string
	// IfMatch requires an existing document with one of these ETags. "*" matches any ETag.
	IfMatch []string
	// IfAbsent makes Put fail if the document exists.
	IfAbsent bool
	// Cursor and Limit select a page for List. The zero values select the first 100 documents.
	Cursor string
	Limit  int
	// Search holds the arguments of Search, whose Limit defaults to 10.
	Search *SearchQuery
	// Graph holds the arguments of Neighbors and Path.
	Graph *GraphQuery
}

func (o *Operation) fields(c *codec) {
	c.opField("op", &o.Op)
	c.stringField("schema", &o.Schema)
	c.stringField("collection", &o.Collection)
	listField(c, "key", &o.Key, maxStrings, (*codec).text)
	c.stringField("document", &o.Document)
	listField(c, "if_match", &o.IfMatch, maxStrings, (*codec).text)
	c.boolField("if_absent", &o.IfAbsent)
	c.stringField("cursor", &o.Cursor)
	c.intField("limit", &o.Limit)
	optionalField(c, "search", &o.Search)
	optionalField(c, "graph", &o.Graph)
}
