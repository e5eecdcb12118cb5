package retention

import (
	"context"
	"fmt"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

const (
	// batchRows is the number of rows that one transaction deletes.
	batchRows = 1000
	// batchTimeout allows for a scan of a large table that has no index on the policy's column.
	batchTimeout = 30 * time.Minute
	// standbyRounds is how many rounds the gateway ranked second lets pass between two of its own.
	standbyRounds = 10
)

// TableSource returns the background tasks that enforce the retention policies of tables. current
// returns the gateway's catalog.
func TableSource(current func() *catalog.Snapshot) event.Source {
	return event.Source{Kind: "table_retention", Tasks: func(snap *catalog.Snapshot) []event.Task {
		var tasks []event.Task
		for _, c := range snap.WithRowRetention() {
			d := &rowDeleter{current: current, table: c.Object().ID, policy: *c.Retention}
			tasks = append(tasks, event.Task{
				ID: d.table, Name: c.Schema + "." + c.Name, Owner: c.Owner, Version: uint64(d.policy.Version), Definition: fmt.Sprint(d.policy),
				Paused: d.policy.Paused, Timeout: batchTimeout, Step: d.step,
				Init: func(_ event.Tx, c *event.Cursor, _ event.Reason) error {
					c.State = event.Active // The task has no position that it could lose.
					return nil
				},
			})
		}
		return tasks
	}}
}

// rowDeleter enforces one version of a table's policy. It works in rounds, each of which deletes batches
// until no expired row is left.
type rowDeleter struct {
	current func() *catalog.Snapshot
	table   catalog.ID // of the table's Object
	policy  catalog.RetentionPolicy

	lastRound time.Time // when this gateway last completed a round
}

// step deletes one batch.
func (d *rowDeleter) step(ctx context.Context, s *event.Step) (event.Next, error) {
	period := time.Duration(d.policy.DropAfter) * time.Second
	pause := event.Next{After: min(max(period/10, time.Second), time.Hour)}
	if s.Standby && time.Since(d.lastRound) < standbyRounds*pause.After {
		return pause, nil
	}
	now, err := s.Now(ctx)
	if err != nil {
		return pause, err
	}
	var deleted int64
	err = s.TransactLockingLast(ctx, func(tx event.Tx, _ *event.Cursor) (err error) {
		deleted, err = d.deleteBatch(tx, now.Add(-period))
		return err
	})
	if err == nil && deleted > 0 {
		return event.Next{}, nil
	} else if err == nil {
		d.lastRound = time.Now()
	}
	return pause, err
}

// deleteBatch deletes some of the rows that are older than cut, and returns their number.
func (d *rowDeleter) deleteBatch(tx event.Tx, cut time.Time) (int64, error) {
	c := d.findTable()
	if c == nil {
		return 0, event.ErrOutdated
	}
	statement := deleteStatement(c)
	_, deleted, err := tx.Exec(statement, value.NewInt(value.Timestamptz, cut.UnixMicro()-unixMicrosOf2000))
	// The statement may have waited for DDL, and then run with a newer catalog, in which its names can
	// mean something else.
	if now := d.findTable(); now == nil || deleteStatement(now) != statement {
		return 0, event.ErrOutdated
	}
	return deleted, err
}

// unixMicrosOf2000 is the origin of PostgreSQL's timestamps.
const unixMicrosOf2000 = 946684800 * 1e6

// findTable returns the table, or nil unless it still has the policy.
func (d *rowDeleter) findTable() *catalog.Collection {
	c := d.current().Committed().TableByObject(d.table)
	if c == nil || c.Retention == nil || *c.Retention != d.policy || c.Column(d.policy.Column) == nil {
		return nil
	}
	return c
}

// deleteStatement returns the statement that deletes one batch of the rows that are older than $1.
func deleteStatement(c *catalog.Collection) string {
	col := c.Column(c.Retention.Column)
	table, column := expr.QuoteIdent(c.Schema)+"."+expr.QuoteIdent(c.Name), expr.QuoteIdent(col.Name)
	cut := "$1::pg_catalog." + map[value.Kind]string{value.Date: "date", value.Timestamp: "timestamp", value.Timestamptz: "timestamptz"}[col.Type.Kind]
	expired := fmt.Sprintf("%s WHERE %s < %s", table, column, cut)
	if c.HiddenKey { // No name leads to the key, so a batch is bounded by time.
		return fmt.Sprintf("DELETE FROM %[1]s AND %[2]s <= coalesce((SELECT %[2]s FROM %[1]s ORDER BY 1 OFFSET %[3]d LIMIT 1), %[4]s)",
			expired, column, batchRows-1, cut)
	}
	var key []string
	for _, id := range c.PrimaryKey {
		key = append(key, expr.QuoteIdent(c.Column(id).Name))
	}
	return fmt.Sprintf("DELETE FROM %[1]s AND (%[2]s) IN (SELECT %[2]s FROM %[1]s LIMIT %[3]d)", expired, strings.Join(key, ", "), batchRows)
}
