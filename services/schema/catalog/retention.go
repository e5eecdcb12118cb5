package catalog

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// SeriesRetentionSetting names the session setting that holds the retention period of time-series
// collections that ingestion creates. If it is empty, they keep their rows forever.
const SeriesRetentionSetting = "nodedb.series_retention"

// DefaultRetentionPolicy is the name of a policy that WITH (retention = ...) creates.
const DefaultRetentionPolicy = "retention"

const (
	secondsPerDay   = 24 * 60 * 60
	secondsPerMonth = 30 * secondsPerDay
	secondsPerYear  = 365*secondsPerDay + secondsPerDay/4

	// maxRetention keeps the cut within the range of a point's time.
	maxRetention = 200 * secondsPerYear
)

// RetentionPolicy says how long a table, a time-series collection or a topic keeps its rows.
//
// The policy is part of the collection's descriptor. Changing it therefore raises the minimum
// schema version on all shards, which then refuse deletions that were planned with the old policy.
type RetentionPolicy struct {
	Name string `json:"name"`
	// DropAfter is the retention period in seconds.
	DropAfter int64 `json:"drop_after"`
	// Paused is set while the policy neither deletes nor rejects rows.
	Paused bool `json:"paused,omitempty"`
	// Column holds the time of a table's rows, and Version is incremented by every change of a table's
	// policy. Both are 0 for other collections.
	Column  uint32 `json:"column,omitempty"`
	Version uint32 `json:"version,omitempty"`
}

// ParseRetention converts the text of an interval to a retention period in seconds. As in
// extract(epoch FROM interval), a year has 365.25 days and a month has 30. A number without a unit
// is refused: as an interval it means seconds, so a user who meant days would lose almost all rows.
func ParseRetention(text string) (int64, error) {
	if _, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil {
		return 0, dberr.New(dberr.InvalidParameterValue, "the retention period \"%s\" has no unit", text).
			WithHint("Write an interval such as '30 days'.")
	}
	v, err := value.Parse(value.Of(value.Interval), text, nil)
	if err != nil {
		return 0, err
	}
	months, days, usec := value.IntervalParts(v)
	seconds := int64(months/12)*secondsPerYear + int64(months%12)*secondsPerMonth + int64(days)*secondsPerDay + usec/1e6
	return seconds, checkRetentionPeriod(seconds)
}

// Interval returns the retention period as a SQL interval.
func (p *RetentionPolicy) Interval() value.Value {
	return value.NewInterval(0, int32(p.DropAfter/secondsPerDay), p.DropAfter%secondsPerDay*1e6)
}

// OldestRetained returns the time of the oldest row that the collection must keep and accept at
// the time now, in nanoseconds since the Unix epoch. Without an active policy it is math.MinInt64.
func (c *Collection) OldestRetained(now time.Time) int64 {
	if c.Retention == nil || c.Retention.Paused {
		return math.MinInt64
	}
	return now.UnixNano() - c.Retention.DropAfter*int64(time.Second)
}

// ExpiredRowError returns the error for a row that is older than OldestRetained.
func (c *Collection) ExpiredRowError() *dberr.Error {
	return dberr.New(dberr.CheckViolation, "row is older than retention policy \"%s\" of time-series collection \"%s\" allows", c.Retention.Name, c.Name).
		WithDetail("The collection keeps rows for %s.", value.TextOf(c.Retention.Interval(), nil))
}

// CheckRetention returns an error unless the collection can have the policy p, which may be nil.
func (c *Collection) CheckRetention(p *RetentionPolicy) error {
	if p == nil {
		return nil
	}
	return cmp.Or(c.RequireRetentionSupport(), checkRetentionPeriod(p.DropAfter), c.checkRetentionColumn(p.Column))
}

// expiresByColumn reports whether a retention policy of the collection deletes single rows by the time in
// a column. That is the case for ordinary tables.
func (c *Collection) expiresByColumn() bool {
	return c.Engine == Document && c.View == nil && !IsTemp(c.Schema)
}

func (c *Collection) checkRetentionColumn(id uint32) error {
	switch col := c.Column(id); {
	case !c.expiresByColumn() && id != 0:
		return dberr.New(dberr.InvalidObjectDefinition, "the retention policy of %s \"%s\" cannot name a column", c.Kind(), c.Name)
	case !c.expiresByColumn():
	case id == 0 || col == nil:
		return dberr.New(dberr.InvalidObjectDefinition, "the retention policy of table \"%s\" must name a column", c.Name).
			WithHint("Write ON table (column), with the column that holds the time of each row.")
	default:
		return CheckRetentionType(col.Name, col.Type)
	}
	return nil
}

// CheckRetentionType returns an error unless a retention policy can use a column of type t.
func CheckRetentionType(column string, t value.Type) error {
	if t.Kind == value.Timestamptz || t.Kind == value.Timestamp || t.Kind == value.Date {
		return nil
	}
	return dberr.New(dberr.DatatypeMismatch, "column \"%s\" of a retention policy must have type timestamptz, timestamp or date", column)
}

// WithRowRetention returns the tables that have a retention policy, sorted by ID. It includes a table that
// is being rewritten.
func (s *Snapshot) WithRowRetention() []*Collection {
	all := slices.DeleteFunc(Collections.unsortedValues(s), func(c *Collection) bool {
		return c.Retention == nil || c.Retention.Column == 0 || c.Life != InUse && c.Life != Rewriting
	})
	slices.SortFunc(all, func(a, b *Collection) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// RequireRetentionSupport returns an error unless the collection's engine has retention policies.
func (c *Collection) RequireRetentionSupport() error {
	if c.Engine == TimeSeries || c.IsTopic() || c.expiresByColumn() {
		return nil
	}
	return dberr.New(dberr.FeatureNotSupported, "retention policies are not supported on %s \"%s\"", c.Kind(), c.Name).
		WithHint("Only permanent tables, time-series collections, topics and change streams can have a retention policy.")
}

func checkRetentionPeriod(seconds int64) error {
	if seconds < 1 || seconds > maxRetention {
		return dberr.New(dberr.InvalidParameterValue, "the retention period must be between 1 second and 200 years")
	}
	return nil
}
