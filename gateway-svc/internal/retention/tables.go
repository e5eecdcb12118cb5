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
//
// A batch takes the first expired rows that it finds. Triggers and row policies can keep such rows from being
// deleted, and every batch would then find the same ones. The round of a table that has either therefore ends
// with a sweep, which visits the remaining expired rows once, in the order of their times.
type rowDeleter struct {
	current func() *catalog.Snapshot
	table   catalog.ID // of the table's Object
	policy  catalog.RetentionPolicy

	lastRound time.Time // when this gateway last completed a round
	round     progress
}

// progress says how far a round has come. Its zero value is the beginning.
type progress struct {
	sweeping bool
	// swept is the latest time that the sweep has visited. It is NULL before the sweep's first batch.
	swept value.Value
	done  bool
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
	var next progress
	err = s.TransactLockingLast(ctx, func(tx event.Tx, _ *event.Cursor) (err error) {
		next, err = d.deleteBatch(tx, now.Add(-period))
		return err
	})
	switch {
	case err != nil:
		return pause, err
	case next.done:
		d.lastRound, d.round = time.Now(), progress{}
		return pause, nil
	}
	d.round = next
	return event.Next{}, nil
}

// deleteBatch deletes some of the rows that are older than cut, and returns the progress after that.
func (d *rowDeleter) deleteBatch(tx event.Tx, cut time.Time) (next progress, err error) {
	c := d.findTable()
	if c == nil {
		return next, event.ErrOutdated
	}
	statement, before := deleteStatement(c), value.NewInt(value.Timestamptz, cut.UnixMicro()-unixMicrosOf2000)
	if d.round.sweeping {
		next, err = sweepBatch(tx, c, before, d.round.swept)
	} else {
		var deleted int64
		_, deleted, err = tx.Exec(statement, before)
		mayKeepRows := len(c.Triggers) > 0 || c.RowSecurity
		next = progress{sweeping: mayKeepRows && deleted < batchRows, done: !mayKeepRows && deleted == 0}
	}
	// The statement may have waited for DDL, and then run with a newer catalog, in which its names can
	// mean something else.
	if now := d.findTable(); now == nil || deleteStatement(now) != statement {
		return next, event.ErrOutdated
	}
	return next, err
}

// sweepBatch deletes the oldest expired rows whose time is later than swept, which may be NULL.
func sweepBatch(tx event.Tx, c *catalog.Collection, cut, swept value.Value) (progress, error) {
	rest, column, _ := expiredRows(c)
	params := []value.Value{cut}
	if !swept.IsNull() {
		rest, params = rest+" AND "+column+" > $2", append(params, swept)
	}
	rows, _, err := tx.Exec(fmt.Sprintf("SELECT %s FROM %s ORDER BY 1 OFFSET %d LIMIT 1", column, rest, batchRows-1), params...)
	if err != nil {
		return progress{}, err
	}
	next := progress{sweeping: true, done: len(rows) == 0}
	if !next.done {
		next.swept, params = rows[0][0], append(params, rows[0][0])
		rest += fmt.Sprintf(" AND %s <= $%d", column, len(params))
	}
	_, _, err = tx.Exec("DELETE FROM "+rest, params...)
	return next, err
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

// expiredRows returns the text after FROM that selects the rows older than $1. It also returns the two sides
// of that comparison.
func expiredRows(c *catalog.Collection) (expired, column, cut string) {
	col := c.Column(c.Retention.Column)
	table, column := expr.QuoteIdent(c.Schema)+"."+expr.QuoteIdent(c.Name), expr.QuoteIdent(col.Name)
	cut = "$1::pg_catalog." + map[value.Kind]string{value.Date: "date", value.Timestamp: "timestamp", value.Timestamptz: "timestamptz"}[col.Type.Kind]
	return fmt.Sprintf("%s WHERE %s < %s", table, column, cut), column, cut
}

// deleteStatement returns the statement that deletes one batch of the rows that are older than $1.
func deleteStatement(c *catalog.Collection) string {
	expired, column, cut := expiredRows(c)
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
