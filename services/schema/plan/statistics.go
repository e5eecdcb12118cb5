package plan

// Statistics returns a shard leader's statistics of a table as one row: their stamp (int8), the
// stamp of the last Analyze (int8, or 0 if there was none), and a stats.Summary (bytea). The
// summary is NULL if its stamp equals Have.
type Statistics struct {
	Table  Table
	Effort Effort
	Have   int64
}

// Effort determines how much a shard samples before it returns its statistics.
type Effort uint8

const (
	// SampleIfStale takes a quick sample only if the shard knows that its statistics are far off.
	SampleIfStale Effort = iota
	// QuickSample always takes a quick sample, because the requester has written many rows.
	QuickSample
	// Analyze takes a full sample.
	Analyze
)

func (*Statistics) Kind() Kind { return KindStatistics }

func (o *Statistics) About() About {
	return About{Class: Reads, Table: o.Table, Open: true}.withScan(Access{})
}
