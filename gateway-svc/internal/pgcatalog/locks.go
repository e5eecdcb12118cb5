package pgcatalog

import (
	"strconv"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/lock"
)

// lockRows generates the rows of pg_locks: the advisory locks of the cluster, and the locks on
// tables that are involved in a LOCK TABLE. A lock that a session holds at both session and
// transaction level is one row.
func lockRows(m *rowGenerator) error {
	if m.v.C == nil {
		return nil
	}
	locks, ok := m.v.C.Session.(fn.Locks)
	if !ok {
		return nil
	}
	all, err := locks.AllLocks(m.v.C.Context)
	if err != nil {
		return err
	}
	shown := map[lock.Request]bool{}
	for _, c := range all {
		if c.ID, c.Implicit = 0, false; shown[c] || c.Key.Space == lock.Task {
			continue
		}
		shown[c] = true
		row := cols{
			"database": databaseOID, "pid": int(c.PID), "virtualtransaction": strconv.Itoa(int(c.PID)) + "/0",
			"mode": c.Mode.String(), "granted": c.Waits == 0, "fastpath": false,
		}
		if n := c.Key.Number; c.Key.Space == lock.Table {
			row["locktype"], row["relation"] = "relation", uint32(n)
		} else {
			row["locktype"], row["classid"], row["objid"], row["objsubid"] = "advisory", uint32(n>>32), uint32(n), int(c.Key.Space)
		}
		if c.Waits != 0 {
			row["waitstart"] = timestampFromUnixMicros(c.Waits)
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}
