package executor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
)

// requestedStats records the statistics that the planner has requested.
type requestedStats struct {
	cache  *statcache.Cache
	basis  []statcache.Basis
	tables []*stats.Table // parallel to basis
}

// cachedStats returns the statistics that are already cached, so that planning never blocks.
func (c *requestedStats) cachedStats(coll *catalog.Collection) *stats.Table {
	if c.cache == nil || !coll.HasRows() || coll.Engine.Lacks(catalog.Statistics) {
		return nil
	}
	if i := slices.IndexFunc(c.basis, func(b statcache.Basis) bool { return b.ID == coll.ID }); i >= 0 {
		return c.tables[i]
	}
	t, b := c.cache.Table(context.Background(), coll.ID, time.Time{})
	c.basis, c.tables = append(c.basis, b), append(c.tables, t)
	return t
}

// awaitNewer waits for the statistics that are being collected, and reports whether any have arrived.
func (c *requestedStats) awaitNewer(ctx context.Context, deadline time.Time) (came bool) {
	for i, old := range c.tables {
		c.tables[i], c.basis[i] = c.cache.Table(ctx, c.basis[i].ID, deadline)
		came = came || c.tables[i] != old
	}
	return came
}

// statisticsDeadline returns the deadline until which the statement waits for statistics.
func (x *execution) statisticsDeadline() time.Time {
	if x.statsDeadline.IsZero() {
		x.statsDeadline = time.Now().Add(statcache.WaitTimeout)
	}
	return x.statsDeadline
}

// statisticsChanged reports whether the statistics that a cached plan is based on have changed too much.
func (x *execution) statisticsChanged(ctx context.Context, e *plancache.Entry) bool {
	return len(e.Basis) > 0 && !x.g.deps.Stats.Holds(ctx, e.Basis, x.statisticsDeadline())
}

// reportWrittenRows reports the number of rows that a statement has written to the statistics cache. In a
// block, the rows are reported at commit.
func (x *execution) reportWrittenRows(p *physical.Prepared, rows int64) {
	if x.g.deps.Stats == nil || p.Shape.Writes == physical.None || p.Command == "UPDATE" {
		return
	}
	if b := x.block; b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.rows += rows
		return
	}
	for _, t := range p.Tables {
		x.g.deps.Stats.Wrote(t.ID, rows)
	}
}

// reportBlockRows reports the rows of a committed block to the statistics cache.
func (x *execution) reportBlockRows(b *block) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rows > 0 {
		for id := range b.tables {
			x.g.deps.Stats.Wrote(id, b.rows)
		}
	}
}

// runVacuum runs VACUUM, which does nothing unless it has the ANALYZE option.
func (x *execution) runVacuum(ctx context.Context, s *ast.Vacuum) error {
	if err := x.requireNoBlock("VACUUM"); err != nil {
		return err
	}
	if slices.ContainsFunc(s.Options, func(o ast.Option) bool { return o.Name == "analyze" }) {
		return x.runAnalyze(ctx, "VACUUM", s.Tables)
	}
	if _, err := x.ownedTables(ctx, "VACUUM", s.Tables); err != nil {
		return err
	}
	return x.setTag("VACUUM")
}

// runAnalyze runs ANALYZE. It analyzes all columns, even if only some are named.
func (x *execution) runAnalyze(ctx context.Context, tag string, names []ast.VacuumTable) error {
	tables, err := x.ownedTables(ctx, tag, names)
	if err != nil {
		return err
	}
	for _, c := range tables {
		if x.g.deps.Stats == nil || !c.HasRows() {
			continue
		}
		missing := x.g.deps.Stats.Analyze(ctx, c.ID)
		if err := ctx.Err(); err != nil {
			return err
		}
		if missing > 0 {
			x.res.Notices = append(x.res.Notices, rpcclient.Notice{
				Severity: "WARNING", SQLState: "01000", Message: fmt.Sprintf("\"%s\" was not analyzed in %d of its shards", c.Name, missing),
			})
		}
	}
	return x.setTag(tag)
}

// ownedTables returns the named tables that the current user owns, and warns about the others.
func (x *execution) ownedTables(ctx context.Context, command string, names []ast.VacuumTable) ([]*catalog.Collection, error) {
	tables, err := x.namedTables(ctx, names)
	return slices.DeleteFunc(tables, func(c *catalog.Collection) bool {
		if x.privileges().Owns(x.currentRole(), c.Owner) {
			return false
		}
		if len(names) > 0 || c.HasRows() {
			x.warn(dberr.Warning, fmt.Sprintf("skipping \"%s\" --- only table or database owner can %s it", c.Name, strings.ToLower(command)))
		}
		return true
	}), err
}

// namedTables looks up the tables of VACUUM or ANALYZE. It returns all tables if none is named.
func (x *execution) namedTables(ctx context.Context, names []ast.VacuumTable) (tables []*catalog.Collection, err error) {
	if len(names) == 0 {
		return x.view.collections(), nil
	}
	for _, t := range names {
		c, err := x.view.resolveTable(ctx, t.Name)
		if dberr.CodeOf(err) == dberr.UndefinedTable && x.isSystemTable(t.Name) {
			continue // A system table has no stored rows.
		}
		if err != nil {
			return nil, err
		}
		for _, name := range t.Columns {
			if !c.Schemaless && !slices.ContainsFunc(c.Columns, func(col catalog.Column) bool { return col.Name == name }) {
				return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, c.Name)
			}
		}
		tables = append(tables, c)
	}
	return tables, nil
}

func (x *execution) isSystemTable(n ast.Name) bool {
	virtual := x.g.deps.Virtual
	return virtual != nil && virtual.VirtualTable(cmp.Or(n.Schema, "pg_catalog"), n.Name) != nil
}
