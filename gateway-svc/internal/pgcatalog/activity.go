package pgcatalog

import (
	"context"
	"maps"
	"math"
	"net/netip"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Monitor is an expr.Session that can list the sessions and statement statistics of the cluster.
type Monitor interface {
	Sessions(ctx context.Context) (wire.Activities, error)
	Statements(ctx context.Context) (wire.StatementStatsList, error)
}

// hiddenQuery replaces the text of a statement that the current role may not see.
const hiddenQuery = "<insufficient privilege>"

// emitFromMonitor emits a row for each element that list returns from the session's Monitor.
func emitFromMonitor[L ~[]E, E any](m *rowGenerator, list func(Monitor, context.Context) (L, error), row func(E) cols) error {
	if m.v.C == nil {
		return nil
	}
	monitor, ok := m.v.C.Session.(Monitor)
	if !ok {
		return nil
	}
	all, err := list(monitor, m.v.C.Context)
	for i := 0; i < len(all) && err == nil; i++ {
		err = m.emitRow(row(all[i]))
	}
	return err
}

// seesAllActivity reports whether the current role may see the activity of all roles.
func (m *rowGenerator) seesAllActivity() bool {
	return m.objects().currentRole().Inherits(catalog.ReadAllStats)
}

var idleStates = map[wire.TxnStatus]string{wire.Idle: "idle", wire.Open: "idle in transaction", wire.Failed: "idle in transaction (aborted)"}

// generateActivity generates the rows of pg_stat_activity.
func generateActivity(m *rowGenerator) error {
	return emitFromMonitor(m, Monitor.Sessions, func(a wire.Activity) cols {
		row := cols{
			"datid": databaseOID, "datname": a.Database, "pid": int(a.PID), "usesysid": ownerOID(m.v.Snapshot, a.User),
			"usename": a.User, "application_name": a.Application, "query": hiddenQuery,
		}
		if u := m.v.Snapshot.User(a.User); !m.seesAllActivity() && (u == nil || !m.objects().currentRole().Inherits(u.ID)) {
			return row
		}
		maps.Copy(row, cols{"backend_type": "client backend", "state": "active", "query": sql.Redact(a.Query, 2*len(a.Query))})
		if !a.Active {
			maps.Copy(row, cols{"state": idleStates[a.Status], "wait_event_type": "Client", "wait_event": "ClientRead"})
		}
		for name, at := range map[string]int64{"backend_start": a.Start, "xact_start": a.TxnStart, "query_start": a.QueryStart, "state_change": a.Changed} {
			if at != 0 {
				row[name] = timestampFromUnixMicros(at)
			}
		}
		if from, err := netip.ParseAddrPort(a.RemoteAddr); err == nil {
			row["client_addr"], _ = value.Parse(value.Of(value.Inet), from.Addr().WithZone("").String(), nil)
			row["client_port"] = int(from.Port())
		}
		return row
	})
}

// sessionLocations generates the rows of nodedb_sessions, which has the session attributes that
// pg_stat_activity lacks.
func sessionLocations(m *rowGenerator) error {
	return emitFromMonitor(m, Monitor.Sessions, func(a wire.Activity) cols {
		return cols{"pid": int(a.PID), "frontend": a.Frontend, "protocol": a.Protocol}
	})
}

// statementStatistics generates the rows of pg_stat_statements.
func statementStatistics(m *rowGenerator) error {
	return emitFromMonitor(m, Monitor.Statements, func(t wire.StatementStats) cols {
		row := cols{
			"userid": ownerOID(m.v.Snapshot, t.User), "dbid": databaseOID, "toplevel": true, "query": hiddenQuery,
			"calls": t.Calls, "rows": t.Rows, "total_exec_time": t.Total, "min_exec_time": t.Min, "max_exec_time": t.Max,
			"mean_exec_time": t.Total / float64(t.Calls), "stddev_exec_time": math.Sqrt(t.Squares / float64(t.Calls)),
			"wal_bytes": value.NumericFromInt64(0),
		}
		for _, c := range m.t.columns[m.t.index["plans"]:] { // the counters
			if row[c.Name] == nil {
				row[c.Name] = 0
			}
		}
		if m.seesAllActivity() || t.User == m.v.C.Session.User() {
			row["queryid"], row["query"] = t.ID, t.Query
		}
		return row
	})
}

// Chosen returns a filter for the statement statistics that the arguments of
// pg_stat_statements_reset select. It returns nil if they select nothing.
func Chosen(snap *catalog.Snapshot, user, database uint32, query int64) *wire.StatsFilter {
	f := &wire.StatsFilter{ID: query}
	for _, u := range snap.Users() {
		if user != 0 && uint32(u.ID) == user {
			f.User = u.Name
		}
	}
	if user != 0 && f.User == "" || database != 0 && database != databaseOID {
		return nil
	}
	return f
}
