package pgcatalog

import (
	"context"
	"maps"
	"slices"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// IndexMonitor is an expr.Session that can report on the indexes of the cluster.
type IndexMonitor interface {
	// Shadows returns the shadows of each storage node.
	Shadows(ctx context.Context) (map[string][]plan.ShadowReport, error)
	SchemaJobs(ctx context.Context) ([]rpcclient.SchemaJob, error)
}

// indexMonitor returns the session's IndexMonitor, or nil if it has none.
func (m *rowGenerator) indexMonitor() IndexMonitor {
	if m.v.C == nil {
		return nil
	}
	monitor, _ := m.v.C.Session.(IndexMonitor)
	return monitor
}

// seesIndexesOf reports whether the current role may see how many rows the indexes of a table have.
// c is nil if the session cannot see the table yet.
func (m *rowGenerator) seesIndexesOf(c *catalog.Collection) bool {
	return m.seesAllActivity() || c != nil && m.objects().currentRole().Inherits(m.v.Snapshot.OwnerID(c.Owner))
}

// indexMemory generates the rows of nodedb_index_memory.
func indexMemory(m *rowGenerator) error {
	monitor := m.indexMonitor()
	if monitor == nil {
		return nil
	}
	all, err := monitor.Shadows(m.v.C.Context)
	if err != nil {
		return err
	}
	for _, node := range slices.Sorted(maps.Keys(all)) {
		for _, r := range all[node] {
			c := m.v.Snapshot.Collection(r.Collection)
			if !m.seesIndexesOf(c) {
				continue
			}
			row := cols{
				"node": node, "relid": r.Collection, "index_relid": r.Index, "state": string(r.State), "rows": r.Rows, "dead_rows": r.DeadRows,
				"backlog": r.Backlog, "bytes": r.Bytes, "node_bytes": r.NodeBytes, "node_limit": r.NodeLimit,
			}
			if c != nil && c.Index(r.Index) != nil {
				row["schema_name"], row["collection_name"], row["index_name"] = c.Schema, c.Name, c.Index(r.Index).Name
			}
			if err := m.emitRow(row); err != nil {
				return err
			}
		}
	}
	return nil
}

// indexBuilds generates the rows of pg_stat_progress_create_index.
func indexBuilds(m *rowGenerator) error {
	monitor := m.indexMonitor()
	if monitor == nil {
		return nil
	}
	jobs, err := monitor.SchemaJobs(m.v.C.Context)
	if jobs = slices.DeleteFunc(jobs, func(j rpcclient.SchemaJob) bool { return j.Build == nil }); err != nil || len(jobs) == 0 {
		return err
	}
	shadows, err := monitor.Shadows(m.v.C.Context)
	for i := 0; i < len(jobs) && err == nil; i++ {
		row, b := cols{"datid": databaseOID, "datname": m.databaseName()}, jobs[i].Build
		if m.seesIndexesOf(m.v.Snapshot.Collection(b.Collection)) {
			done, total := m.buildProgress(b, shadows)
			maps.Copy(row, cols{
				"relid": b.Collection, "index_relid": b.Index, "command": jobs[i].Change, "phase": b.Phase, "tuples_done": done, "tuples_total": total,
			})
			for _, unused := range []string{"lockers_total", "lockers_done", "current_locker_pid", "blocks_total", "blocks_done", "partitions_total", "partitions_done"} {
				row[unused] = 0
			}
		}
		err = m.emitRow(row)
	}
	return err
}

// buildProgress returns how many rows a build has finished, and an estimate of all its rows. A row of
// a shadow is finished when it is linked or merged.
func (m *rowGenerator) buildProgress(b *rpcclient.IndexBuild, shadows map[string][]plan.ShadowReport) (done, total int64) {
	var added, backlog int64
	for _, reports := range shadows {
		for _, r := range reports {
			if r.Collection == b.Collection && r.Index == b.Index {
				added, backlog = added+r.Rows, backlog+r.Backlog
			}
		}
	}
	done, total = b.Rows, b.Rows
	if shards := m.v.Snapshot.Shards(); added > 0 && len(shards) > 0 {
		replicas := int64(max(1, len(shards[0].Replicas)))
		done, total = max(0, added-backlog)/replicas, max(total, added/replicas)
	}
	if m.v.Sizes != nil {
		total = max(total, int64(m.v.Sizes.Rows(b.Collection)))
	}
	return done, total
}

// IndexStatement returns the statement that creates the index x on c.
func IndexStatement(snap *catalog.Snapshot, session expr.Session, c *catalog.Collection, x *catalog.Index) string {
	view := viewOf(c, x)
	return view.definition(NewObjects(snap, session).(*Objects), false, false)
}
