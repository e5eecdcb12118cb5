package wire

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/sql/series"
)

// Operation reads or changes the rows of one collection as documents, without SQL. In all other
// respects it is a statement. Its result rows hold the key (text[]), the ETag and the document
// (text). For List, the last row of a page also holds the cursor for the next page, if there is
// one. The command tag ends with the number of rows found.
//
// Ingest differs: it writes Points to a time-series collection, outside any transaction. Its result
// has one row for each rejected point, in ascending order: the position in Points (int8), the
// name of a dberr.Code (text) and the reason (text). Its tag ends with the number of points stored.
type Operation struct {
	Verb Verb
	// Schema and Collection name the target. If Schema is empty, the search path is used.
	Schema, Collection string
	// Key holds the text of each primary key column. It is empty for Insert and List.
	Key []string
	// Document is a JSON object. For Patch it is a merge patch (RFC 7396).
	Document string
	// IfMatch requires an existing row with one of these ETags. "*" matches any row.
	IfMatch []string
	// IfAbsent makes Put require that the row does not exist.
	IfAbsent bool
	// Cursor and Limit select a page for List. The zero values select the first 100 rows.
	Cursor string
	Limit  int
	// Points are the rows of Ingest.
	Points *series.Points
	// Search holds the arguments of Search, which also uses Limit.
	Search *SearchQuery
	// Graph holds the arguments of Neighbors and Path.
	Graph *GraphQuery
}

// MaxIngestBytes limits Points.Bytes in one operation, so that each shard's part fits one message.
const MaxIngestBytes = MaxMessage / 2

// Verb is the kind of an Operation.
type Verb uint8

// The verbs. They are sent by number.
const (
	Get    Verb = iota + 1
	Put         // inserts or replaces the whole row
	Insert      // inserts a row, whose key comes from the document or a default
	Patch
	Delete
	List      // returns rows in key order
	Ingest    // points of a time series
	Search    // returns the rows that match a text or a vector best
	Neighbors // returns the vertices of a property graph that are near one vertex
	Path      // returns the vertices of a shortest path
)

var verbs = [...]string{
	Get: "get", Put: "put", Insert: "insert", Patch: "patch", Delete: "delete", List: "list", Ingest: "ingest", Search: "search",
	Neighbors: "neighbors", Path: "path",
}

// String returns the verb's name, or "" for an invalid verb.
func (v Verb) String() string {
	if int(v) >= len(verbs) {
		return ""
	}
	return verbs[v]
}

// Writes reports whether the operation may change a row.
func (o *Operation) Writes() bool {
	return o.Verb != Get && o.Verb != List && o.Verb != Search && !o.Verb.Traverses()
}

func packOperation(o *Operation) []byte {
	if o == nil {
		return nil
	}
	b := appendString(appendString([]byte{byte(o.Verb)}, o.Schema), o.Collection)
	b = appendString(appendList(b, o.Key, appendString), o.Document)
	b = appendBool(appendList(b, o.IfMatch, appendString), o.IfAbsent)
	b = binary.AppendVarint(appendString(b, o.Cursor), int64(o.Limit))
	if o.Verb == Ingest {
		b = appendBytes(b, o.Points.Append(nil))
	}
	if o.Verb == Search {
		b = appendSearchQuery(b, o.Search)
	}
	if o.Verb.Traverses() {
		b = appendGraphQuery(b, o.Graph)
	}
	return b
}

func (f *fields) unpackOperation(p []byte) *Operation {
	if len(p) == 0 {
		return nil
	}
	r := &reader{bytereader.New(p)}
	o := &Operation{
		Verb: Verb(r.Byte()), Schema: r.readString(), Collection: r.readString(),
		Key: readList(r, 1, (*reader).readString), Document: r.readString(),
		IfMatch: readList(r, 1, (*reader).readString), IfAbsent: r.readBool(),
		Cursor: r.readString(), Limit: int(r.Varint()),
	}
	if o.Verb == Ingest {
		points, err := series.DecodePoints(r.Bytes())
		o.Points = keepFirstError(f, points, err)
	}
	if o.Verb == Search {
		o.Search = r.readSearchQuery()
	}
	if o.Verb.Traverses() {
		o.Graph = r.readGraphQuery()
	}
	return keepFirstError(f, o, r.checkEnd())
}
