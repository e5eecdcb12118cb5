package plan

// Statistics returns what a shard's leader knows of its rows of a table, as one row: the
// stamp of the figures (int8), that of the last ones that Analyze made (int8, 0 for none),
// and a stats.Summary (bytea), which is NULL if its stamp is Have.
type Statistics struct {
	Table  Table
	Effort Effort
	Have   int64
}

// Effort says what a shard does before it answers with its statistics.
type Effort uint8

const (
	// AsKept glances at the rows only where the shard knows its figures to be far off.
	AsKept Effort = iota
	// Glance does so in any case: who asks has written much.
	Glance
	// Analyze surveys them.
	Analyze
)

func (*Statistics) Kind() Kind { return KindStatistics }

func (o *Statistics) About() About {
	return About{Class: Reads, Table: o.Table, Open: true}.scanning(Access{})
}
