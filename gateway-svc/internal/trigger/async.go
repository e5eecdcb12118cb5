package trigger

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// defineExecution applies the options of CREATE TRIGGER, of which execution is the only one.
func defineExecution(c *catalog.Collection, t *catalog.Trigger, options []ast.Option) error {
	for _, o := range options {
		word, _ := o.Value.(*ast.Literal)
		switch {
		case o.Name != "execution" || o.Namespace != "":
			return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
		case word != nil && strings.EqualFold(word.Text, "sync"):
			t.Async = nil
		case word != nil && strings.EqualFold(word.Text, "async"):
			t.Async = &catalog.AsyncTrigger{}
		default:
			return dberr.New(dberr.InvalidParameterValue, "the execution of a trigger must be sync or async")
		}
	}
	return t.CheckAsync(c)
}

// maxDepth limits the chains of asynchronous triggers that fire each other, so that a cycle ends.
const maxDepth = 16

// ErrTooDeep is the error of a change that is at the end of too long a chain of asynchronous triggers.
var ErrTooDeep = dberr.New(dberr.StatementTooComplex, "asynchronous triggers have fired each other more than %d times", maxDepth)

// FireCommitted fires an asynchronous trigger for a committed change, if the trigger selects
// that change. old and new have the table's public columns, and are nil if the change has no such row.
// depth is the number of asynchronous triggers that have led to the change.
func (q *Queue) FireCommitted(a *Async, depth uint8, old, new []value.Value) error {
	event := catalog.UpdateEvent
	if old == nil {
		event = catalog.InsertEvent
	} else if new == nil {
		event = catalog.DeleteEvent
	}
	s := a.sets[event]
	if s == nil || event == catalog.UpdateEvent && !a.changesColumn(old, new) {
		return nil
	}
	holds, err := q.conditionHolds(s, s.afterRow[0], old, new)
	switch {
	case !holds:
		return err
	case depth >= maxDepth:
		return ErrTooDeep
	}
	_, err = q.call(s, s.afterRow[0], old, new)
	return err
}

// Async is an asynchronous trigger that is ready for firing. It is immutable.
type Async struct {
	sets    map[catalog.TriggerEvents]*Set
	watched []int // the positions of the columns of UPDATE OF
}

// NewAsync prepares an asynchronous trigger for firing.
func NewAsync(t catalog.TableTrigger) (_ *Async, err error) {
	a := &Async{sets: map[catalog.TriggerEvents]*Set{}}
	for _, event := range [...]catalog.TriggerEvents{catalog.InsertEvent, catalog.UpdateEvent, catalog.DeleteEvent} {
		if t.Events&event == 0 {
			continue
		}
		if a.sets[event], err = NewSet(t.Table, event, []*catalog.Trigger{t.Trigger}, func(expr.Expr) {}); err != nil {
			return nil, err
		}
	}
	for i, col := range visibleColumns(t.Table) {
		if slices.Contains(t.UpdateOf, col.ID) {
			a.watched = append(a.watched, i)
		}
	}
	return a, nil
}

// changesColumn reports whether an update satisfies UPDATE OF. The change log does not say which columns
// a statement has assigned, so it compares their values.
func (a *Async) changesColumn(old, new []value.Value) bool {
	return a.watched == nil || slices.ContainsFunc(a.watched, func(i int) bool {
		if old[i].IsNull() || new[i].IsNull() {
			return old[i].IsNull() != new[i].IsNull()
		}
		return value.TextOf(old[i], nil) != value.TextOf(new[i], nil)
	})
}
