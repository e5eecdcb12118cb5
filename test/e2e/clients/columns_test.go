package clients

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/peer"
)

// columnsSQL lists the columns of all tables in pg_catalog and information_schema, with domains
// replaced by their base types. It includes pg_stat_statements, which is an extension in
// PostgreSQL.
const columnsSQL = `SELECT replace(n.nspname, 'public', 'pg_catalog') || '.' || c.relname, c.relkind::text, string_agg(a.attname || ' ' ||
	CASE WHEN t.typtype = 'd' THEN format_type(t.typbasetype, t.typtypmod) ELSE format_type(a.atttypid, a.atttypmod) END ||
	CASE WHEN a.attnotnull THEN ' not null' ELSE '' END, ', ' ORDER BY a.attnum)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid
JOIN pg_type t ON t.oid = a.atttypid
WHERE (n.nspname IN ('pg_catalog', 'information_schema') OR c.relname = 'pg_stat_statements') AND c.relkind IN ('r', 'v') AND a.attnum > 0
GROUP BY 1, 2 ORDER BY 1`

// typesUnknown maps the types that NodeDB lacks to the types that it uses instead.
var typesUnknown = strings.NewReplacer(
	" aclitem[]", " text[]", " anyarray", " text", " pg_lsn", " text", " pg_ndistinct", " text", " pg_dependencies", " text",
	" pg_mcv_list", " text", " pg_statistic[]", " text[]",
)

// TestColumnsOnPostgres compares the columns of all system tables with
// PostgreSQL's.
func TestColumnsOnPostgres(t *testing.T) {
	c, err := pgconn.Connect(t.Context(), peer.StartPostgres(t, "fsync=off").DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	if _, err := c.Exec(t.Context(), "CREATE EXTENSION pg_stat_statements").ReadAll(); err != nil {
		t.Fatal(err)
	}
	want, got := columns(t, c), columns(t, connect(t, start(t)))
	want["pg_catalog.nodedb_change_streams"] = "v: oid oid, schema name, name name, owner name, table_schema name, table_name name, table_dropped boolean, columns name[], row_filter text, operations text, retention interval, started_at timestamp with time zone, comment text"
	want["pg_catalog.nodedb_alert_states"] = "v: schema name, alert name, labels jsonb, state text, since timestamp with time zone, value jsonb"
	want["pg_catalog.nodedb_alerts"] = "v: relid oid, schema name, name name, owner name, source text, condition text, hold_for interval, every interval, channels text[], topic name, state text, pending bigint, firing bigint, last_error text"
	want["pg_catalog.nodedb_dead_letters"] = "v: kind text, schema name, source name, consumer name, position text, failed_at timestamp with time zone, attempts integer, error text, event jsonb"
	want["pg_catalog.nodedb_webhooks"] = "v: schema name, source name, name name, owner name, receiver text, signed boolean, format text, batch_size integer, max_attempts integer, state text, dead_letters bigint, last_error text"
	want["pg_catalog.nodedb_index_memory"] = "v: node text, relid oid, index_relid oid, schema_name name, collection_name name, index_name name, state text, rows bigint, dead_rows bigint, backlog bigint, bytes bigint, node_bytes bigint, node_limit bigint"
	want["pg_catalog.nodedb_retention_policies"] = "v: relid oid, schema_name name, collection_name name, policy_name name, drop_after interval, paused boolean, column_name name"
	want["pg_catalog.nodedb_schedule_runs"] = "v: schedule_id oid, schedule_name name, run_id bigint, due_at timestamp with time zone, started_at timestamp with time zone, ended_at timestamp with time zone, status text, message text"
	want["pg_catalog.nodedb_schedules"] = "v: id oid, name name, owner name, schedule text, time_zone text, catch_up interval, timeout interval, command text, state text, next_run timestamp with time zone, last_run timestamp with time zone, last_status text, error text"
	want["pg_catalog.nodedb_streaming_views"] = "v: relid oid, schema_name name, view_name name, owner name, state text, applied_until timestamp with time zone, lag interval, rebuilds bigint, recomputed_groups bigint, frozen_before timestamp with time zone, error text"
	want["pg_catalog.nodedb_series"] = "v: relid oid, schema_name name, collection_name name, slice_seconds bigint, max_series bigint"
	want["pg_catalog.nodedb_series_columns"] = "v: relid oid, schema_name name, collection_name name, column_name name, column_number smallint, role text, data_type text"
	want["pg_catalog.nodedb_sessions"] = "v: pid integer, frontend text, protocol text"
	want["pg_catalog.nodedb_topics"] = "v: schema name, name name, owner name, retention interval"
	want["pg_catalog.nodedb_consumer_groups"] = "v: schema name, source name, name name, owner name, partition integer, state text, " +
		"offset_time timestamp with time zone, lag interval, leased_until timestamp with time zone"
	want["pg_catalog.nodedb_tasks"] = "v: kind text, id oid, name text, owner name, state text, error text, processed_until timestamp with time zone"
	for name, w := range want {
		if g := got[name]; g != typesUnknown.Replace(w) {
			t.Errorf("%s:\n got %s\nwant %s", name, g, typesUnknown.Replace(w))
		}
	}
	for name := range got {
		if want[name] == "" {
			t.Errorf("PostgreSQL has no %s", name)
		}
	}
}

func columns(t *testing.T, c *pgconn.PgConn) map[string]string {
	rs, err := c.Exec(t.Context(), columnsSQL).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, row := range rs[0].Rows {
		all[string(row[0])] = string(row[1]) + ": " + string(row[2])
	}
	return all
}
