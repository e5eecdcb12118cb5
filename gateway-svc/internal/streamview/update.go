package streamview

import (
	"context"
	"encoding/json"
	"slices"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Tx is the transaction of a step. The runner's transactions must implement it.
type Tx interface {
	event.Tx
	// RunPlan plans and runs a statement as the transaction's role, and calls each for the rows that it
	// returns. each may run other statements, and must copy the values that it keeps.
	RunPlan(plan planner.Planning, each func(row []value.Value) error) error
}

// update is the work of one transaction on a view, whose cursor it has locked. It reads the view's tables
// at the timestamp cursor.At.
type update struct {
	tx       Tx
	view     *view
	plans    planner.StreamingView
	shape    planner.StreamingShape
	cursor   *event.Cursor
	position position
	// cleared is set during a rebuild, when no key has an entry.
	cleared    bool
	recomputed int // the number of groups that were recomputed
}

// transact calls work in a transaction that also stores the changes of the cursor and the position.
func transact(ctx context.Context, s *event.Step, id catalog.ID, work func(*update) error) error {
	err := s.Transact(ctx, func(tx event.Tx, c *event.Cursor) error {
		// DROP locks the view and then its cursor, which is the opposite order, so the step must give way.
		if _, _, err := tx.Exec("SET LOCAL lock_timeout = '500ms'"); err != nil {
			return err
		}
		u := &update{tx: tx.(Tx), plans: planner.StreamingView{ID: id}, cursor: c}
		err := u.tx.RunPlan(func(pc *planner.Context) (_ *physical.Prepared, err error) {
			if u.view, err = findView(pc.Snapshot, id); err != nil {
				return nil, err
			}
			return u.plans.Describe(&u.shape)(pc)
		}, nil)
		if err != nil {
			return err
		}
		if u.position, err = decodePosition(u.view.Collection, c); err != nil {
			return err
		}
		if err := work(u); err != nil {
			return err
		}
		u.position.Recomputed += int64(u.recomputed)
		encoded, err := json.Marshal(u.position)
		c.Position = string(encoded)
		return err
	})
	if dberr.CodeOf(err) == dberr.LockNotAvailable {
		return dberr.Wrap(err, dberr.SerializationFailure, "another transaction has locked the materialized view or one of its tables")
	}
	return err
}

// apply applies the changes of whole commits.
func (u *update) apply(changes []feed.Change) (err error) {
	if u.view.series {
		return u.applyTimeRanges(changes)
	}
	deltas := make([]delta, len(u.shape.Tables))
	for i, table := range u.shape.Tables {
		if deltas[i], err = netDelta(changes, u.view.logs[i], table.Columns); err != nil {
			return err
		}
	}
	if u.shape.Grouped {
		return u.applyToGroups(termsOf(deltas))
	}
	return u.applyToRows(termsOf(deltas))
}

// rebuild replaces the view's rows by the result of its query.
func (u *update) rebuild() error {
	u.position.Basis, u.position.LastRowID, u.cleared = u.view.basis, 0, true
	u.position.Rebuilds++
	if u.view.series {
		return u.recomputeBuckets([]planner.TimeRange{planner.AllTimes})
	}
	if err := u.tx.RunPlan(u.plans.DeleteAll(), nil); err != nil {
		return err
	}
	if _, _, err := u.tx.ExecInternal(deleteAllEntries, u.taskParam()); err != nil {
		return err
	}
	if u.shape.Grouped {
		return u.fillGroups()
	}
	return u.applyToRows([]term{{effect: gain}})
}

// runQuery runs the view's query over some input, and calls each with the key of every result row and
// with a copy of the row.
func (u *update) runQuery(in planner.StreamingInput, each func(key string, row []value.Value) error) error {
	in.At = u.cursor.At
	var key []byte
	return u.tx.RunPlan(u.plans.Select(in), func(row []value.Value) error {
		key = appendEntryKey(key[:0], row[:u.shape.Keys])
		return each(string(key), cloneRow(row))
	})
}

func cloneRow(row []value.Value) []value.Value {
	row = slices.Clone(row)
	for i := range row {
		row[i] = row[i].Clone()
	}
	return row
}

// applyToRows maintains a view without groups. It removes the rows that may have left the result, and then
// writes those that are in it. A row that is in both sets is usually written in place.
func (u *update) applyToRows(terms []term) error {
	var pending pendingEntries
	flush := func() error {
		entries := pending.take()
		if err := u.loadEntries(entries); err != nil {
			return err
		}
		return u.storeEntries(entries)
	}
	for _, t := range terms {
		if t.effect != gain && t.effect != loss {
			continue
		}
		err := u.runQuery(planner.StreamingInput{Instead: t.instead, KeysOnly: t.effect == loss}, func(key string, row []value.Value) error {
			e := pending.add(key, row)
			if e.exists = t.effect == gain; e.exists {
				e.row = row[u.shape.Keys:]
			}
			if pending.isFull() {
				return flush()
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return flush()
}
