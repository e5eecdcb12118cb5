// Package series holds the forms in which time-series rows travel between the services.
//
// A time-series collection has one time column, tag columns and field columns. A series is
// the set of a row's non-NULL tags, so adding a tag column changes no existing series. A
// point is identified by its series and its time. A later write of a point replaces the
// earlier one field by field, and NULL replaces nothing.
//
// Times are nanoseconds since the Unix epoch. SQL shows and compares them in microseconds.
//
// A listener collects Points, whose columns have names. The gateway resolves the names to
// column IDs and sends each shard a Batch with the series that the shard owns.
package series
