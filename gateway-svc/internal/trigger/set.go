package trigger

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Select returns the synchronous triggers of c that an event fires, in the order of their names. assigned lists
// the columns that an UPDATE sets. replica is true if session_replication_role is replica.
func Select(c *catalog.Collection, event catalog.TriggerEvents, assigned []uint32, replica bool) (selected []*catalog.Trigger) {
	for i := range c.Triggers {
		t := &c.Triggers[i]
		if t.Events&event == 0 || !t.Mode.Fires(replica) || t.Async != nil {
			continue
		}
		isAssigned := func(id uint32) bool { return slices.Contains(assigned, id) }
		if event != catalog.UpdateEvent || len(t.UpdateOf) == 0 || slices.ContainsFunc(t.UpdateOf, isAssigned) {
			selected = append(selected, t)
		}
	}
	return selected
}

// Set holds the triggers that one kind of write fires on one table or view. The rows that its
// triggers see have the public columns of the table, in order. A nil Set has no triggers.
type Set struct {
	Table *catalog.Collection
	Event catalog.TriggerEvents

	op        string // TG_OP
	columns   []fn.SetColumn
	pairTypes []value.Type // the types of OLD, followed by those of NEW
	// beforeRow holds the INSTEAD OF triggers of a view, which cannot have BEFORE ROW triggers.
	beforeStatement, beforeRow, afterRow, afterStatement []*compiled
	keepsOld, keepsNew                                   bool // a trigger has that transition table
}

// compiled is a trigger whose condition is ready for evaluation.
type compiled struct {
	*catalog.Trigger
	when *exec.Compiled // evaluated over OLD followed by NEW; nil if the trigger has no condition
}

// NewSet prepares the result of Select for firing. It returns nil if nothing was selected. It passes
// each WHEN condition to use, so that the caller can require the privileges for its functions.
func NewSet(c *catalog.Collection, event catalog.TriggerEvents, selected []*catalog.Trigger, use func(expr.Expr)) (*Set, error) {
	if len(selected) == 0 {
		return nil, nil
	}
	s := &Set{Table: c, Event: event, op: event.String()}
	visible := visibleColumns(c)
	rows := Rows{Old: map[uint32]expr.Expr{}, New: map[uint32]expr.Expr{}}
	for i, col := range visible {
		s.columns, s.pairTypes = append(s.columns, fn.SetColumn{Name: col.Name, Type: col.Type}), append(s.pairTypes, col.Type)
		rows.Old[col.ID], rows.New[col.ID] = &expr.Column{Index: i, Typ: col.Type}, &expr.Column{Index: len(visible) + i, Typ: col.Type}
	}
	s.pairTypes = slices.Concat(s.pairTypes, s.pairTypes)
	for _, t := range selected {
		ready := &compiled{Trigger: t}
		if t.When != nil {
			cond, err := decodeCondition(t)
			if err != nil {
				return nil, err
			}
			use(cond)
			if cond, err = rows.substitute(c, cond); err != nil {
				return nil, err
			}
			when, err := exec.Compile(cond)
			if err != nil {
				return nil, err
			}
			ready.when = &when
		}
		s.add(ready)
	}
	return s, nil
}

func (s *Set) add(t *compiled) {
	list := &s.beforeStatement
	switch after := t.Timing == catalog.AfterTrigger; {
	case after && t.ForEachRow:
		list = &s.afterRow
	case after:
		list = &s.afterStatement
	case t.ForEachRow:
		list = &s.beforeRow
	}
	*list = append(*list, t)
	s.keepsOld, s.keepsNew = s.keepsOld || t.OldTable != "", s.keepsNew || t.NewTable != ""
}

// NeedsRows reports whether the triggers must see each row that is written.
func (s *Set) NeedsRows() bool { return s.HasBeforeRow() || s.keepsRows() }

// HasBeforeRow reports whether a trigger can change or skip a row.
func (s *Set) HasBeforeRow() bool { return s != nil && len(s.beforeRow) > 0 }

// HasBeforeStatement reports whether a trigger runs before the statement reads its first row.
func (s *Set) HasBeforeStatement() bool { return s != nil && len(s.beforeStatement) > 0 }

// keepsRows reports whether written rows must be kept until the AFTER triggers fire.
func (s *Set) keepsRows() bool { return s != nil && (len(s.afterRow) > 0 || s.keepsOld || s.keepsNew) }

// Names returns the names of the triggers in the order in which they fire.
func (s *Set) Names() (names []string) {
	for _, t := range slices.Concat(s.beforeStatement, s.beforeRow, s.afterRow, s.afterStatement) {
		names = append(names, t.Name)
	}
	return names
}

func visibleColumns(c *catalog.Collection) (all []*catalog.Column) {
	for i := range c.Columns {
		if c.Columns[i].State == catalog.Public {
			all = append(all, &c.Columns[i])
		}
	}
	return all
}

func decodeCondition(t *catalog.Trigger) (expr.Expr, error) {
	cond, _, err := expr.Decode(t.When.Bound)
	if err != nil {
		return nil, dberr.Wrap(err, dberr.Internal, "could not decode the WHEN condition of trigger \"%s\"", t.Name)
	}
	return cond, nil
}

// Rows holds an expression for each public column of OLD and of NEW, by column ID.
type Rows struct {
	Old, New map[uint32]expr.Expr
}

// substitute replaces the references to OLD and NEW in x, which are numbered as in catalog.Trigger.When.
func (r Rows) substitute(c *catalog.Collection, x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if d, ok := x.(*expr.IsDistinct); ok { // Shards can compare rows only if their fields have no names.
			bare := *d
			bare.L, bare.R = withoutFieldNames(d.L), withoutFieldNames(d.R)
			return &bare, nil
		}
		ref, ok := x.(*expr.Column)
		if !ok {
			return x, nil
		}
		row, id := r.New, uint32(ref.Index%catalog.OldRow)
		if ref.Index >= catalog.OldRow {
			row = r.Old
		}
		if id != catalog.WholeRow {
			if row[id] == nil {
				return nil, dberr.New(dberr.Internal, "a trigger of relation \"%s\" refers to column %d, which does not exist", c.Name, id)
			}
			return row[id], nil
		}
		whole := &expr.RowCtor{}
		for _, col := range visibleColumns(c) {
			whole.Fields, whole.Names = append(whole.Fields, row[col.ID]), append(whole.Names, col.Name)
		}
		return whole, nil
	})
}

func withoutFieldNames(x expr.Expr) expr.Expr {
	if row, ok := x.(*expr.RowCtor); ok {
		return &expr.RowCtor{Fields: row.Fields}
	}
	return x
}
