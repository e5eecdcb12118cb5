package client

import (
	"context"
	"encoding/json"

	"nodedb.internal/client/protocol"
)

// Search describes a search by text, by vector or by both. With both, the two rankings are fused.
type Search struct {
	// If Schema is empty, the collection is looked up in the search path.
	Schema string
	// Text is a query such as `raft "log index" -paxos`. It applies to TextColumns, or to all columns
	// that have a search index.
	Text        string
	TextColumns []string
	// Vector is compared with VectorColumn, or with the only vector column. Metric is "cosine", "l2",
	// "inner_product" or "l1", and defaults to that of the column's index.
	Vector               []float32
	VectorColumn, Metric string
	// Filter maps columns to the values that they must equal, or to maps of the operators eq, ne, lt,
	// lte, gt, gte, in and contains.
	Filter map[string]any
	// Fields names the columns to return. The default is all columns except vectors.
	Fields []string
	// Limit is the number of hits. The default is 10.
	Limit int
}

// Hit is a row that a search has found.
type Hit struct {
	// Key holds the text of each primary key column.
	Key []string
	// Document is the row as a JSON object.
	Document json.RawMessage
	// Score is the BM25 score, which is higher for better matches. It is 0 if no word matches.
	Score float64
	// Distance is the distance from the query's vector. It is 0 in a search without a vector, and NaN
	// for a row that has no vector.
	Distance float64
}

// Search returns the rows of a collection that match best, in that order.
func (r requests) Search(ctx context.Context, collection string, s Search) ([]Hit, error) {
	query := &protocol.SearchQuery{
		Text: s.Text, TextColumns: s.TextColumns, Vector: s.Vector, VectorColumn: s.VectorColumn, Metric: s.Metric, Fields: s.Fields,
	}
	if len(s.Filter) > 0 {
		filter, err := marshalJSON(s.Filter)
		if err != nil {
			return nil, err
		}
		query.Filter = string(filter)
	}
	o, err := r.Do(ctx, Operation{Op: protocol.Search, Schema: s.Schema, Collection: collection, Limit: s.Limit, Search: query})
	if err != nil {
		return nil, err
	}
	hits := make([]Hit, len(o.Documents))
	for i, d := range o.Documents {
		hits[i] = Hit{Key: d.Key, Document: json.RawMessage(d.JSON), Score: d.Score, Distance: d.Distance}
	}
	return hits, nil
}
