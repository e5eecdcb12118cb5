package wire

import "encoding/binary"

// GraphQuery holds the arguments of Neighbors and Path. They are those of the SQL functions neighbors
// and shortest_path, and empty fields have the same defaults. The operation's Collection is the
// property graph, and its Key is the source vertex.
//
// Each result row describes a vertex. Its document has the columns that the SQL function returns.
type GraphQuery struct {
	// Target holds the text of each key column of the vertex at which a Path ends.
	Target                   []string
	SourceTable, TargetTable string
	EdgeLabel, Direction     string
	Weight                   string // only for Path
	Hops                     int    // only for Neighbors
}

// Traverses reports whether the verb works on a property graph.
func (v Verb) Traverses() bool { return v == Neighbors || v == Path }

func appendGraphQuery(b []byte, q *GraphQuery) []byte {
	if q == nil {
		q = &GraphQuery{}
	}
	b = appendList(b, q.Target, appendString)
	for _, s := range []string{q.SourceTable, q.TargetTable, q.EdgeLabel, q.Direction, q.Weight} {
		b = appendString(b, s)
	}
	return binary.AppendVarint(b, int64(q.Hops))
}

func (r *reader) readGraphQuery() *GraphQuery {
	return &GraphQuery{
		Target: readList(r, 1, (*reader).readString), SourceTable: r.readString(), TargetTable: r.readString(),
		EdgeLabel: r.readString(), Direction: r.readString(), Weight: r.readString(), Hops: int(r.Varint()),
	}
}
