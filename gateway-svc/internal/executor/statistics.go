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

// consulted is the figures that the planner has asked for.
type consulted struct {
	cache   *statcache.Cache
	basis   []statcache.Basis
	figures []*stats.Table // beside basis
}

// table answers the planner with what is there: planning waits for nothing.
func (c *consulted) table(coll *catalog.Collection) *stats.Table {
	if c.cache == nil || !coll.HasRows() || coll.Engine.Lacks(catalog.Figures) {
		return nil
	}
	if i := slices.IndexFunc(c.basis, func(b statcache.Basis) bool { return b.ID == coll.ID }); i >= 0 {
		return c.figures[i]
	}
	t, b := c.cache.Table(context.Background(), coll.ID, time.Time{})
	c.basis, c.figures = append(c.basis, b), append(c.figures, t)
	return t
}

// newer waits for the figures that are on their way, and reports whether any have come.
func (c *consulted) newer(ctx context.Context, deadline time.Time) (came bool) {
	for i, old := range c.figures {
		c.figures[i], c.basis[i] = c.cache.Table(ctx, c.basis[i].ID, deadline)
		came = came || c.figures[i] != old
	}
	return came
}

// patience returns until when the statement waits for figures.
func (x *execution) patience() time.Time {
	if x.figuresBy.IsZero() {
		x.figuresBy = time.Now().Add(statcache.Patience)
	}
	return x.figuresBy
}

// outgrown reports whether the figures that cached plans rest on have moved too far.
func (x *execution) outgrown(ctx context.Context, e *plancache.Entry) bool {
	return len(e.Basis) > 0 && !x.g.deps.Stats.Holds(ctx, e.Basis, x.patience())
}

// wrote notes how many rows a statement has written. Those of a block count when it commits.
func (x *execution) wrote(p *physical.Prepared, rows int64) {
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

// wroteBlock is wrote for a block that has committed.
func (x *execution) wroteBlock(b *block) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rows > 0 {
		for id := range b.tables {
			x.g.deps.Stats.Wrote(id, b.rows)
		}
	}
}

// vacuum runs VACUUM, which has nothing to do but what its option ANALYZE says.
func (x *execution) vacuum(ctx context.Context, s *ast.Vacuum) error {
	if err := x.alone("VACUUM"); err != nil {
		return err
	}
	if slices.ContainsFunc(s.Options, func(o ast.Option) bool { return o.Name == "analyze" }) {
		return x.analyze(ctx, "VACUUM", s.Tables)
	}
	if _, err := x.owned(ctx, "VACUUM", s.Tables); err != nil {
		return err
	}
	return x.tagged("VACUUM")
}

// analyze runs ANALYZE: of all columns, whichever are named.
func (x *execution) analyze(ctx context.Context, tag string, names []ast.VacuumTable) error {
	tables, err := x.owned(ctx, tag, names)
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
	return x.tagged(tag)
}

// owned is named without the tables of others, each of which gets a warning.
func (x *execution) owned(ctx context.Context, command string, names []ast.VacuumTable) ([]*catalog.Collection, error) {
	tables, err := x.named(ctx, names)
	return slices.DeleteFunc(tables, func(c *catalog.Collection) bool {
		if x.rights().Owns(x.role(), c.Owner) {
			return false
		}
		if len(names) > 0 || c.HasRows() {
			x.warn(dberr.Warning, fmt.Sprintf("skipping \"%s\" --- only table or database owner can %s it", c.Name, strings.ToLower(command)))
		}
		return true
	}), err
}

// named finds the tables of VACUUM and ANALYZE: all, if none is named.
func (x *execution) named(ctx context.Context, names []ast.VacuumTable) (tables []*catalog.Collection, err error) {
	if len(names) == 0 {
		return x.view.collections(), nil
	}
	for _, t := range names {
		c, err := x.view.table(ctx, t.Name)
		if dberr.CodeOf(err) == dberr.UndefinedTable && x.isSystemTable(t.Name) {
			continue // it has no stored rows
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
