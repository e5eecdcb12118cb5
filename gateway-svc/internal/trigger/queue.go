package trigger

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Session is what a Queue needs from the session that runs its statement.
type Session interface {
	// DeferEvent keeps the event of a deferrable constraint trigger for later, if the trigger is
	// currently deferred. It reports whether it did.
	DeferEvent(e Event) (bool, error)
	// CountFiring records in the metrics that a trigger has fired.
	CountFiring(t *catalog.Trigger)
}

// Event is a call of an AFTER trigger that is due. It owns its rows.
type Event struct {
	set      *Set
	trigger  *compiled
	old, new []value.Value
}

// Table returns the table whose write caused the event.
func (e *Event) Table() *catalog.Collection { return e.set.Table }

// Trigger returns the trigger to fire.
func (e *Event) Trigger() *catalog.Trigger { return e.trigger.Trigger }

// Size returns the memory that the event keeps, in bytes.
func (e *Event) Size() int { return eventSize + rowSize(e.old) + rowSize(e.new) }

// eventSize is the memory of an Event in a growing slice, and sliceSize is that of a row's header.
const (
	eventSize = 96
	sliceSize = 32
)

// Queue fires the triggers of one statement, including those that its referential actions reach.
type Queue struct {
	c       *expr.Ctx
	memory  *exec.Budget
	session Session

	writes []*write
	events []Event
	pair   value.Batch // the row over which a WHEN condition is evaluated
}

// write is the state of one kind of write to one table. All parts of a statement share it, so that
// statement triggers fire once and transition tables are complete.
type write struct {
	table    catalog.ID
	event    catalog.TriggerEvents
	begun    bool
	queued   map[catalog.ID]int // the position in Queue.events of each AFTER STATEMENT trigger
	old, new [][]value.Value
}

// NewQueue returns the Queue for a statement. The rows that it keeps count against memory.
func NewQueue(c *expr.Ctx, memory *exec.Budget, s Session) *Queue {
	return &Queue{c: c, memory: memory, session: s}
}

func (q *Queue) writeOf(s *Set) *write {
	for _, w := range q.writes {
		if w.table == s.Table.ID && w.event == s.Event {
			return w
		}
	}
	w := &write{table: s.Table.ID, event: s.Event}
	q.writes = append(q.writes, w)
	return w
}

// BeginStatement fires the BEFORE STATEMENT triggers of s, unless an earlier part of the statement
// has done the same kind of write to the table.
func (q *Queue) BeginStatement(s *Set) error {
	if !s.HasBeforeStatement() || q.writeOf(s).begun {
		return nil
	}
	q.writeOf(s).begun = true
	for _, t := range s.beforeStatement {
		holds, err := q.conditionHolds(s, t, nil, nil)
		if holds {
			_, err = q.call(s, t, nil, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// BeforeRow fires the BEFORE ROW or INSTEAD OF triggers for a row. old is nil for an INSERT, and new is
// nil for a DELETE. It returns the new row as the triggers have left it, and false if one of them
// has returned NULL to skip the row.
func (q *Queue) BeforeRow(s *Set, old, new []value.Value) (_ []value.Value, proceed bool, err error) {
	for _, t := range s.beforeRow {
		if holds, err := q.conditionHolds(s, t, old, new); err != nil {
			return nil, false, err
		} else if !holds {
			continue
		}
		row, err := q.call(s, t, old, new)
		if row == nil || err != nil {
			return nil, false, err
		}
		if new != nil {
			new = row
		}
	}
	return new, true, nil
}

// AfterRow queues the AFTER ROW triggers whose condition holds for a written row, and adds the row to
// the transition tables. It copies the rows that it keeps.
func (q *Queue) AfterRow(s *Set, old, new []value.Value) error {
	if !s.keepsRows() {
		return nil
	}
	size, first := 0, len(q.events)
	for _, t := range s.afterRow {
		if holds, err := q.conditionHolds(s, t, old, new); err != nil {
			return err
		} else if holds {
			q.events, size = append(q.events, Event{set: s, trigger: t}), size+eventSize
		}
	}
	queued := q.events[first:]
	if len(queued) > 0 || s.keepsOld {
		old, size = cloneRow(old), size+rowSize(old)
	}
	if len(queued) > 0 || s.keepsNew {
		new, size = cloneRow(new), size+rowSize(new)
	}
	for i := range queued {
		queued[i].old, queued[i].new = old, new
	}
	if s.keepsOld {
		w := q.writeOf(s)
		w.old = append(w.old, old)
	}
	if s.keepsNew {
		w := q.writeOf(s)
		w.new = append(w.new, new)
	}
	return q.memory.Use(size, "queue of AFTER triggers")
}

// EndStatement queues the AFTER STATEMENT triggers of s. A trigger that an earlier part of the
// statement has queued moves to the end of the queue, so that it follows all of its rows.
func (q *Queue) EndStatement(s *Set) error {
	for i := 0; s != nil && i < len(s.afterStatement); i++ {
		t, w := s.afterStatement[i], q.writeOf(s)
		if holds, err := q.conditionHolds(s, t, nil, nil); err != nil {
			return err
		} else if !holds {
			continue
		}
		if at, ok := w.queued[t.ID]; ok {
			q.events[at] = Event{}
		} else if w.queued == nil {
			w.queued = map[catalog.ID]int{}
		}
		w.queued[t.ID], q.events = len(q.events), append(q.events, Event{set: s, trigger: t})
	}
	return nil
}

// FireAfter fires the queued triggers in order. It first passes the events of deferred constraint
// triggers to the session, so that SET CONSTRAINTS in one of the other triggers finds them.
func (q *Queue) FireAfter() error {
	for i, e := range q.events {
		if e.trigger == nil || !e.trigger.Deferrable {
			continue
		}
		if deferred, err := q.session.DeferEvent(e); err != nil {
			return err
		} else if deferred {
			q.events[i] = Event{}
		}
	}
	for _, e := range q.events {
		if e.trigger == nil {
			continue
		}
		if err := q.Fire(e); err != nil {
			return err
		}
	}
	q.events, q.writes = nil, nil
	return nil
}

// Fire calls the trigger of an event.
func (q *Queue) Fire(e Event) error {
	_, err := q.call(e.set, e.trigger, e.old, e.new)
	return err
}

// conditionHolds evaluates the WHEN condition of a trigger. Rows that the event lacks are nil.
func (q *Queue) conditionHolds(s *Set, t *compiled, old, new []value.Value) (bool, error) {
	if t.when == nil {
		return true, nil
	}
	q.pair.Reset(s.pairTypes)
	for side, row := range [...][]value.Value{old, new} {
		for i := range s.columns {
			var v value.Value
			if row != nil {
				v = row[i]
			}
			q.pair.Cols[side*len(s.columns)+i].Append(v)
		}
	}
	q.pair.N = 1
	v, err := t.when.Eval(q.c, &q.pair, 0)
	return err == nil && v.IsTrue(), err
}

// call runs the function of a trigger, and returns the row that it has returned.
func (q *Queue) call(s *Set, t *compiled, old, new []value.Value) ([]value.Value, error) {
	if err := q.c.Context.Err(); err != nil {
		return nil, err
	}
	d := &fn.TriggerData{
		Name: t.Name, When: string(t.Timing), Level: "STATEMENT", Op: s.op, Args: t.Args,
		Table: uint32(s.Table.ID), TableVersion: uint64(s.Table.Version), TableSchema: s.Table.Schema, TableName: s.Table.Name,
		Columns: s.columns, Old: old, New: new,
	}
	if t.ForEachRow {
		d.Level = "ROW"
	}
	if t.OldTable != "" {
		d.OldTable = &fn.TransitionTable{Name: t.OldTable, Rows: q.writeOf(s).old}
	}
	if t.NewTable != "" {
		d.NewTable = &fn.TransitionTable{Name: t.NewTable, Rows: q.writeOf(s).new}
	}
	q.session.CountFiring(t.Trigger)
	if builtin := builtins[t.Function]; builtin != nil {
		return builtin(q.c, d)
	}
	return q.c.Routines.CallTrigger(q.c, uint32(t.Function), d)
}

// cloneRow returns a deep copy of a row, or nil for nil.
func cloneRow(row []value.Value) []value.Value {
	if row == nil {
		return nil
	}
	own := make([]value.Value, len(row))
	for i, v := range row {
		own[i] = v.Clone()
	}
	return own
}

func rowSize(row []value.Value) int {
	size := sliceSize
	for _, v := range row {
		size += v.Size()
	}
	return size
}
