package protocol

import "github.com/tinylib/msgp/msgp"

// MaxDimensions limits the length of a vector.
const MaxDimensions = 16_000

// SearchQuery holds the arguments of Search. It needs a text, a vector or both.
type SearchQuery struct {
	Text        string
	TextColumns []string

	Vector               []float32
	VectorColumn, Metric string

	// Filter is a JSON object with conditions on columns.
	Filter string
	// Fields names the columns to return.
	Fields []string
}

func (q *SearchQuery) fields(c *codec) {
	c.stringField("text", &q.Text)
	listField(c, "text_columns", &q.TextColumns, maxStrings, (*codec).text)
	listField(c, "vector", &q.Vector, MaxDimensions, func(c *codec, x *float32) { scalar(c, x, readDimension, msgp.AppendFloat32) })
	c.stringField("vector_column", &q.VectorColumn)
	c.stringField("metric", &q.Metric)
	c.stringField("filter", &q.Filter)
	listField(c, "fields", &q.Fields, maxStrings, (*codec).text)
}

// readDimension accepts any number, because many MessagePack libraries choose its format by its value.
func readDimension(b []byte) (float32, []byte, error) {
	if t := msgp.NextType(b); t == msgp.IntType || t == msgp.UintType {
		n, rest, err := msgp.ReadInt64Bytes(b)
		return float32(n), rest, err
	}
	x, rest, err := msgp.ReadFloat64Bytes(b)
	return float32(x), rest, err
}
