package wire

import (
	"encoding/binary"
	"math"
)

// SearchQuery holds the arguments of the operation Search, which ranks rows by a text, by a vector
// or by both. Its result rows have no ETag, and two more columns of type float8: the BM25 score and
// the distance. Each is NULL if the query or the row has no such value.
type SearchQuery struct {
	// Text is a query in the syntax of the function search. If TextColumns is empty, it applies to all
	// columns that have a search index.
	Text        string
	TextColumns []string
	// Vector is compared with VectorColumn, which may be empty if only one column qualifies. Metric
	// is "cosine", "l2", "inner_product" or "l1". It defaults to that of the column's index.
	Vector               []float32
	VectorColumn, Metric string
	// Filter is a JSON object with conditions on columns.
	Filter string
	// Fields names the columns to return. By default, those of vector and tsvector types are omitted.
	Fields []string
}

func appendSearchQuery(b []byte, q *SearchQuery) []byte {
	if q == nil {
		q = &SearchQuery{}
	}
	b = appendList(appendString(b, q.Text), q.TextColumns, appendString)
	b = appendList(b, q.Vector, func(b []byte, x float32) []byte { return binary.BigEndian.AppendUint32(b, math.Float32bits(x)) })
	b = appendString(appendString(appendString(b, q.VectorColumn), q.Metric), q.Filter)
	return appendList(b, q.Fields, appendString)
}

func (r *reader) readSearchQuery() *SearchQuery {
	return &SearchQuery{
		Text: r.readString(), TextColumns: readList(r, 1, (*reader).readString),
		Vector:       readList(r, 4, func(r *reader) float32 { return math.Float32frombits(r.Uint32()) }),
		VectorColumn: r.readString(), Metric: r.readString(), Filter: r.readString(),
		Fields: readList(r, 1, (*reader).readString),
	}
}
