// Package streamview maintains streaming materialized views and continuous aggregates.
//
// Each view is a background task of package event. One step is one transaction. It reads whole commits
// from the change logs of the view's tables, up to a timestamp F, and commits the changed rows of the view
// together with F. Whatever else it needs from the tables, it reads at F. The view therefore always
// equals its query at one timestamp.
//
// # Applying changes
//
// A step reduces the changes to the rows that each table has lost and gained, and runs the view's own
// query with these rows in place of a table. Package planner builds these queries.
//
// The table pg_nodedb_events.view_rows maps the key of each result row to its row ID in the view. Without
// GROUP BY, the key is made of the primary keys of the tables. With GROUP BY it is the group, and the entry
// also holds the states of the group's aggregates, whether or not HAVING shows the group. If a state cannot
// absorb a change, as when the current minimum is deleted, the step recomputes that group at F.
//
// # Rebuilding
//
// A rebuild replaces all rows in one transaction, from the whole query at a fresh timestamp. It is the first
// step of a view, and the fallback whenever changes cannot be applied: after TRUNCATE or a rewrite, when
// the log has been trimmed, when one commit is too large, and after an error. If the rebuild fails too, the
// view keeps its rows and the runner records the error.
//
// # Continuous aggregates
//
// A time-series collection keeps no old versions, and its log holds only the time ranges that were
// written. A step recomputes the buckets in those ranges from the current rows, so the aggregate converges
// on its query. Retention asks Maintainer.ReleaseSlices before it drops rows. That freezes the expired
// buckets, which neither a step nor a rebuild touches again.
//
// A Maintainer is safe for concurrent use.
package streamview
