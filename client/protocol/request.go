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
}

func (r *Request) fields(c *codec) {
	c.int("version", &r.Version)
	c.string("user", &r.User)
	c.string("database", &r.Database)
	c.string("password", &r.Password)
	c.string("scram", &r.SCRAM)
	objects(c, "settings", &r.Settings, maxStrings)
	c.string("sql", &r.SQL)
	c.string("name", &r.Name)
	list(c, "params", &r.Params, MaxParams, (*codec).value)
	c.bool("text", &r.Text)
	c.string("isolation", &r.Isolation)
	c.bool("read_only", &r.ReadOnly)
	r.Operation.fields(c)
	objects(c, "batch", &r.Batch, MaxBatch)
	c.string("lines", &r.Lines)
	c.string("precision", &r.Precision)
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
	c.string("name", &s.Name)
	c.string("value", &s.Value)
}

// Operation reads or changes documents of a collection, rows of a table or entries of a
// key-value collection, without SQL.
type Operation struct {
	// Op is an opcode from Get to List. Outside a batch, the frame's opcode is used instead.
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
}

func (o *Operation) fields(c *codec) {
	c.op("op", &o.Op)
	c.string("schema", &o.Schema)
	c.string("collection", &o.Collection)
	list(c, "key", &o.Key, maxStrings, (*codec).text)
	c.string("document", &o.Document)
	list(c, "if_match", &o.IfMatch, maxStrings, (*codec).text)
	c.bool("if_absent", &o.IfAbsent)
	c.string("cursor", &o.Cursor)
	c.int("limit", &o.Limit)
}
