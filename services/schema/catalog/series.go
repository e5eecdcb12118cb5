package catalog

import (
	"unsafe"

	"nodedb.internal/services/sql/series"
)

// SeriesRole is the purpose of a column in a time-series collection.
type SeriesRole string

const (
	FieldRole SeriesRole = ""     // a measured value; also the role of all columns of other engines
	TimeRole  SeriesRole = "time" // the one timestamptz column that orders the rows
	TagRole   SeriesRole = "tag"  // a text column that is part of the identity of a series
)

// SeriesOptions are the settings of a time-series collection.
type SeriesOptions struct {
	// Slice is the length of a time partition in seconds. It never changes.
	Slice int64 `json:"slice"`
	// MaxSeries limits the number of active series in the collection.
	MaxSeries int64 `json:"max_series"`
}

// TimeColumn returns the time column of a time-series collection, and nil for other engines.
func (c *Collection) TimeColumn() *Column {
	for i := range c.Columns {
		if c.Columns[i].SeriesRole == TimeRole {
			return &c.Columns[i]
		}
	}
	return nil
}

// SeriesVShard returns the vshard that holds all rows of a series.
func SeriesVShard(collection ID, tags series.Tags) uint16 {
	return VShard(collection, unsafe.Slice(unsafe.StringData(string(tags)), len(tags)))
}
