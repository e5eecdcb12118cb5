package web

import (
	"encoding/json"
	"math"
	"strconv"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// searchQuery is the body of a search, or the field "search" of an operation in a batch.
type searchQuery struct {
	Text         string          `json:"text"`
	TextColumns  list[string]    `json:"text_columns"`
	Vector       vector          `json:"vector"`
	VectorColumn string          `json:"vector_column"`
	Metric       string          `json:"metric"`
	Filter       json.RawMessage `json:"filter"`
	Fields       list[string]    `json:"fields"`
	Limit        int             `json:"limit"`
}

// vector is an array of numbers.
type vector []float32

// UnmarshalJSON uses the parser of the SQL type, which has the same syntax and limits the length.
func (v *vector) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	parsed, err := value.Parse(value.Of(value.Vector), string(text), nil)
	if err == nil {
		*v = value.VectorFloats(parsed, nil)
	}
	return err
}

// addTo makes q the query of op.
func (q *searchQuery) addTo(op *rpcclient.Operation) {
	op.Search = &rpcclient.SearchQuery{
		Text: q.Text, TextColumns: q.TextColumns, Vector: q.Vector, VectorColumn: q.VectorColumn, Metric: q.Metric, Fields: q.Fields,
	}
	if string(q.Filter) != "null" {
		op.Search.Filter = string(q.Filter)
	}
	if q.Limit != 0 {
		op.Limit = q.Limit
	}
}

func (c *call) serveSearch() error {
	var q searchQuery
	if err := c.decodeBody(&q); err != nil {
		return err
	}
	op := &rpcclient.Operation{Verb: rpcclient.Search, Schema: c.r.URL.Query().Get("schema"), Collection: c.r.PathValue("name")}
	q.addTo(op)
	o, err := c.session().Operate(c.ctx, op)
	if err != nil {
		return err
	}
	c.s.listener.Metrics.Completed(counted[op.Verb])
	return c.out.writeRaw("{").writeHits(op.Search, &o).writeRaw("}").reserveGrowth()
}

func (b *buffer) writeHits(q *rpcclient.SearchQuery, o *session.Outcome) *buffer {
	b.writeRaw(`"hits":[`)
	for _, d := range o.Documents {
		b.writeComma().writeRaw(`{"key":[`)
		for _, part := range d.Key {
			b.writeComma().writeString(part)
		}
		if b.writeRaw("]"); q.Text != "" {
			b.writeRaw(`,"score":`).writeNumber(d.Score)
		}
		if len(q.Vector) > 0 {
			b.writeRaw(`,"distance":`).writeNumber(d.Distance)
		}
		b.writeRaw(`,"document":`).writeRaw(d.JSON).writeRaw("}")
	}
	return b.writeRaw("]")
}

// writeNumber writes null for a number that JSON cannot represent.
func (b *buffer) writeNumber(x float64) *buffer {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return b.writeRaw("null")
	}
	return b.writeRaw(strconv.FormatFloat(x, 'g', -1, 64))
}
