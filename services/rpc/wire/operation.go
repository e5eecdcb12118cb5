package wire

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
)

// Operation reads or changes rows of one collection as documents, without SQL. It is a
// statement in all other respects. Its rows are key (text[]), ETag and document (text), and
// for List the cursor behind the row if it is the last of a page that others follow. Its tag
// ends with the number of rows that it found.
type Operation struct {
	Verb Verb
	// Schema is empty for the search path.
	Schema, Collection string
	// Key has the text of each column of the primary key. Insert and List have none.
	Key []string
	// Document is a JSON object; for Patch a merge patch (RFC 7396).
	Document string
	// IfMatch demands that there is a row with one of these ETags; "*" is any.
	IfMatch []string
	// IfAbsent demands of Put that there is none.
	IfAbsent bool
	// Cursor and Limit choose a page of List: the zero values the first 100 rows.
	Cursor string
	Limit  int
}

// Verb says what an Operation does.
type Verb uint8

// The verbs. They are sent by number.
const (
	Get    Verb = iota + 1
	Put         // the whole row, whether there was one or not
	Insert      // a new row, whose key is in the document or a default
	Patch
	Delete
	List // in the order of keys
)

var verbs = [...]string{Get: "get", Put: "put", Insert: "insert", Patch: "patch", Delete: "delete", List: "list"}

// String returns the verb's name; none for what is no verb.
func (v Verb) String() string {
	if int(v) >= len(verbs) {
		return ""
	}
	return verbs[v]
}

// Writes tells whether the operation may change a row.
func (o *Operation) Writes() bool { return o.Verb != Get && o.Verb != List }

func packOperation(o *Operation) []byte {
	if o == nil {
		return nil
	}
	b := appendString(appendString([]byte{byte(o.Verb)}, o.Schema), o.Collection)
	b = appendString(appendList(b, o.Key, appendString), o.Document)
	b = appendBool(appendList(b, o.IfMatch, appendString), o.IfAbsent)
	return binary.AppendVarint(appendString(b, o.Cursor), int64(o.Limit))
}

func (f *fields) operation(p []byte) *Operation {
	if len(p) == 0 {
		return nil
	}
	r := &reader{bytereader.New(p)}
	o := &Operation{
		Verb: Verb(r.Byte()), Schema: r.string(), Collection: r.string(),
		Key: list(r, 1, (*reader).string), Document: r.string(),
		IfMatch: list(r, 1, (*reader).string), IfAbsent: r.bool(),
		Cursor: r.string(), Limit: int(r.Varint()),
	}
	return field(f, o, r.end())
}
