package protocol

// GraphQuery holds the arguments of Neighbors and Path. The operation's Collection is the property
// graph, and its Key is the source vertex.
type GraphQuery struct {
	// Target holds the text of each key column of the vertex at which a Path ends.
	Target                   []string
	SourceTable, TargetTable string
	EdgeLabel, Direction     string
	Weight                   string // only for Path
	Hops                     int    // only for Neighbors
}

func (q *GraphQuery) fields(c *codec) {
	listField(c, "target", &q.Target, maxStrings, (*codec).text)
	c.stringField("source_table", &q.SourceTable)
	c.stringField("target_table", &q.TargetTable)
	c.stringField("edge_label", &q.EdgeLabel)
	c.stringField("direction", &q.Direction)
	c.stringField("weight", &q.Weight)
	c.intField("hops", &q.Hops)
}
