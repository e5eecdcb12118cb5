package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Defaults and limits of a time-series collection. Slices are in seconds.
const (
	DefaultSlice = 24 * 60 * 60
	MinSlice     = 60 // The number of a slice has to fit 32 bits.
	MaxSlice     = 366 * DefaultSlice

	DefaultMaxSeries = 1_000_000
	HighestMaxSeries = 1_000_000_000

	MaxSeriesColumns = 1024
)

// fieldKinds are the types that a field can have.
var fieldKinds = []value.Kind{value.Float8, value.Float4, value.Int8, value.Int4, value.Int2, value.Bool, value.Text, value.Timestamptz}

var seriesRules = engineRules{
	checkDefinition: checkSeries, checkAction: checkSeriesAction, checkFeature: checkSeriesFeature,
	formatOptions: formatSeriesOptions, parseOptions: parseSeriesOptions,
}

// RequireTimeSeries returns an error unless c is a time-series collection.
func (c *Collection) RequireTimeSeries() error {
	if c.Engine == TimeSeries {
		return nil
	}
	return dberr.New(dberr.WrongObjectType, "\"%s\" is not a time-series collection", c.Name)
}

func refuseOnSeries(c *Collection, what Feature) *dberr.Error {
	return dberr.New(dberr.FeatureNotSupported, "time-series collection \"%s\" cannot have %s", c.Name, what)
}

func checkSeriesFeature(c *Collection, f Feature) error {
	if f == FeatureIndexes || f == FeatureForeignKeys || f == FeatureReferences {
		return refuseOnSeries(c, f)
	}
	return nil
}

// checkSeries validates a new time-series collection, and refuses tags and series options on all others.
func checkSeries(c *Collection) error {
	if c.Engine != TimeSeries {
		if c.Series != nil || slices.ContainsFunc(c.Columns, func(col Column) bool { return col.SeriesRole != FieldRole }) {
			return errNoTags(c)
		}
		return nil
	}
	errNoTime := dberr.New(dberr.InvalidTableDefinition, "time-series collection \"%s\" needs a time column of type timestamptz", c.Name)
	if c.TimeColumn() == nil { // Otherwise a column of type timestamp would be reported as a bad field.
		return errNoTime
	}
	times := 0
	for i := range c.Columns {
		if err := checkSeriesColumn(c, &c.Columns[i]); err != nil {
			return err
		}
		if c.Columns[i].SeriesRole == TimeRole {
			times++
		}
	}
	switch {
	case IsTemp(c.Schema):
		return dberr.New(dberr.FeatureNotSupported, "temporary time-series collections are not supported")
	case times != 1 || c.Schemaless || c.View != nil || c.Series == nil:
		return errNoTime
	case len(c.Columns) > MaxSeriesColumns:
		return errSeriesColumns()
	case !c.HiddenKey && len(c.PrimaryKey) > 0 || len(c.PartitionBy) > 0:
		return errSeriesKey(c)
	case len(c.Checks)+len(c.Indexes)+len(c.ForeignKeys) > 0:
		return refuseOnSeries(c, "constraints or indexes")
	case c.Series.Slice < MinSlice || c.Series.Slice > MaxSlice:
		return dberr.New(dberr.InvalidParameterValue, "parameter \"slice\" must be between 1 minute and 366 days")
	}
	return checkMaxSeries(c.Series.MaxSeries)
}

func errNoTags(c *Collection) error {
	return dberr.New(dberr.WrongObjectType, "\"%s\" cannot have tags, because it is not a time-series collection", c.Name).
		WithHint("Use CREATE TIMESERIES.")
}

func errSeriesColumns() error {
	return dberr.New(dberr.TooManyColumns, "time-series collections can have at most %d columns", MaxSeriesColumns)
}

func errSeriesKey(c *Collection) error {
	return refuseOnSeries(c, "a primary key").WithDetail("A row is identified by its tags and its time.")
}

func checkMaxSeries(n int64) error {
	if n < 1 || n > HighestMaxSeries {
		return dberr.New(dberr.InvalidParameterValue, "parameter \"max_series\" must be between 1 and %d", HighestMaxSeries)
	}
	return nil
}

// checkSeriesColumn refuses everything that ingestion would bypass, because ingestion evaluates no expressions.
func checkSeriesColumn(c *Collection, col *Column) error {
	plain := col.Domain == 0 && col.Type == value.Of(col.Type.Kind)
	switch isTime := col.SeriesRole == TimeRole; {
	case col.Generated != nil || col.New != nil || col.Sequence != 0 || col.Identity != NoIdentity:
		return refuseOnSeries(c, "generated, identity or serial columns")
	case isTime && (!plain || col.Type.Kind != value.Timestamptz || !col.NotNull):
		return dberr.New(dberr.InvalidTableDefinition, "time column \"%s\" must be timestamptz NOT NULL, without a precision or domain", col.Name)
	case isTime:
	case col.Default != nil || col.Fill != nil || col.Missing != nil:
		return refuseOnSeries(c, "defaults for tags or fields")
	case col.NotNull:
		return refuseOnSeries(c, "NOT NULL constraints on tags or fields")
	case col.SeriesRole == TagRole:
		if !plain || col.Type.Kind != value.Text {
			return dberr.New(dberr.FeatureNotSupported, "tag \"%s\" must have type text", col.Name)
		}
	case col.SeriesRole != FieldRole:
		return dberr.New(dberr.InvalidTableDefinition, "column \"%s\" has the unknown role %q", col.Name, col.SeriesRole)
	case !plain || !slices.Contains(fieldKinds, col.Type.Kind):
		return dberr.New(dberr.FeatureNotSupported, "the type of field \"%s\" is not supported in a time-series collection", col.Name).
			WithHint("Use double precision, real, bigint, integer, smallint, boolean, text or timestamptz.")
	}
	return nil
}

// checkSeriesAction is checkSeries for an action of ALTER.
func checkSeriesAction(c *Collection, a *Action) error {
	hasRole := func(id uint32, role SeriesRole) bool { return c.Column(id) != nil && c.Column(id).SeriesRole == role }
	switch {
	case a.SetMaxSeries != 0:
		return cmp.Or(c.RequireTimeSeries(), checkMaxSeries(a.SetMaxSeries))
	case a.SetRetention != nil, a.DropRetention:
		return c.RequireRetentionSupport()
	case c.Engine != TimeSeries:
		if a.AddColumn != nil && a.AddColumn.SeriesRole != FieldRole {
			return errNoTags(c)
		}
	case a.RenameTo != "", a.RenameColumn != nil, a.SetOwner != "", a.DropPolicy != 0, a.SetRowSecurity != nil, a.ForceRowSecurity != nil:
	case a.AddColumn != nil:
		if a.AddColumn.SeriesRole == TimeRole {
			return refuseOnSeries(c, "a second time column")
		}
		if len(c.Columns) >= MaxSeriesColumns {
			return errSeriesColumns()
		}
		return checkSeriesColumn(c, a.AddColumn)
	case a.DropColumn != 0:
		if hasRole(a.DropColumn, TagRole) || hasRole(a.DropColumn, TimeRole) {
			return dberr.New(dberr.FeatureNotSupported, "column \"%s\" of time-series collection \"%s\" cannot be dropped", c.Column(a.DropColumn).Name, c.Name).
				WithDetail("A row is identified by its tags and its time.")
		}
	case a.SetDefault != nil:
		if a.SetDefault.Default != nil && !hasRole(a.SetDefault.Column, TimeRole) {
			return refuseOnSeries(c, "defaults for tags or fields")
		}
	case a.PutPolicy != nil:
		return checkSeriesPolicy(c, a.PutPolicy)
	case a.SetType != nil:
		return dberr.New(dberr.FeatureNotSupported, "the column types of time-series collection \"%s\" cannot be changed", c.Name)
	case a.AddPrimaryKey != nil:
		return errSeriesKey(c)
	case a.DropNotNull != 0:
		return refuseOnSeries(c, "rows without a time")
	default:
		return refuseOnSeries(c, "constraints, indexes or identity columns")
	}
	return nil
}

// checkSeriesPolicy allows only tags in a policy, because policies are evaluated once per series.
func checkSeriesPolicy(c *Collection, p *Policy) error {
	for _, cond := range p.Conditions() {
		if len(cond.Sources) == 0 {
			continue
		}
		for _, id := range cond.Sources[0].Columns {
			if col := c.Column(id); col != nil && col.SeriesRole != TagRole {
				return dberr.New(dberr.FeatureNotSupported, "a policy on time-series collection \"%s\" can refer only to tags", c.Name).
					WithDetail("Column \"%s\" is not a tag.", col.Name)
			}
		}
	}
	return nil
}

// seriesMarkOptions is the end of the DumpMarker of a time-series collection.
const seriesMarkOptions = "_slice_%d_max_%d"

func formatSeriesOptions(c *Collection) string {
	return fmt.Sprintf(seriesMarkOptions, c.Series.Slice, c.Series.MaxSeries)
}

func parseSeriesOptions(c *Collection, suffix string) bool {
	var o SeriesOptions
	_, err := fmt.Sscanf(suffix, seriesMarkOptions, &o.Slice, &o.MaxSeries)
	if err != nil || suffix != fmt.Sprintf(seriesMarkOptions, o.Slice, o.MaxSeries) {
		return false
	}
	c.Series = &o
	return true
}
