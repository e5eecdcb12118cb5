package interp

import (
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// MaxCursors limits the cursors that the routines of a transaction have open.
const MaxCursors = 1000

// Cursors holds the cursors that the routines of one transaction have opened. It is safe for
// concurrent use. The methods that do not open a cursor also work on a nil receiver.
type Cursors struct {
	mu     sync.Mutex
	memory *exec.Budget
	byName map[string]*Cursor
	opened int
}

// NewCursors returns an empty set, which charges the rows of its cursors to memory.
func NewCursors(memory *exec.Budget) *Cursors {
	return &Cursors{memory: memory, byName: map[string]*Cursor{}}
}

// Cursor is the result of a query with a current position. Only one statement uses it at a time.
type Cursor struct {
	Rows
	number int // the number of cursors that the transaction had opened before
	// at is the number of the current row, from 1. It is 0 before the first row and Len()+1 after the
	// last.
	at          int64
	forwardOnly bool
	inLoop      bool // a FOR loop is reading it
}

// unnamedCursors numbers the cursors without a name. The numbers are not reused, because drivers
// cache the description of a FETCH by its text.
var unnamedCursors atomic.Uint64

// Find returns an open cursor, or nil.
func (cs *Cursors) Find(name string) *Cursor {
	if cs == nil {
		return nil
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byName[name]
}

func (cs *Cursors) add(name string, c *Cursor) error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	err := c.MoveTo(cs.memory)
	switch {
	case cs.byName[name] != nil:
		err = cursorInUse(name)
	case len(cs.byName) >= MaxCursors:
		err = dberr.New(dberr.ConfigurationLimitExceeded, "too many open cursors in one transaction").WithHint("The limit is %d.", MaxCursors)
	}
	if err != nil {
		c.Release()
		return err
	}
	cs.byName[name], c.number = c, cs.opened
	cs.opened++
	return nil
}

func cursorInUse(name string) error {
	return dberr.New(dberr.DuplicateCursor, "cursor \"%s\" already in use", name)
}

// Close closes a cursor, and reports whether it was open.
func (cs *Cursors) Close(name string) bool {
	return cs.closeWhere(func(n string, _ *Cursor) bool { return n == name })
}

// Opened returns the number of cursors opened so far, which is a mark for CloseSince.
func (cs *Cursors) Opened() int {
	if cs == nil {
		return 0
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.opened
}

// CloseSince closes the cursors that were opened after a mark. The mark 0 closes all.
func (cs *Cursors) CloseSince(mark int) {
	cs.closeWhere(func(_ string, c *Cursor) bool { return c.number >= mark })
}

func (cs *Cursors) closeWhere(selects func(string, *Cursor) bool) (closed bool) {
	if cs == nil {
		return false
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	maps.DeleteFunc(cs.byName, func(name string, c *Cursor) bool {
		if !selects(name, c) {
			return false
		}
		c.Release()
		closed = true
		return true
	})
	if len(cs.byName) == 0 {
		cs.memory.Close()
	}
	return closed
}

// Move moves the cursor as FETCH does. It returns the index of the first row that it has passed, the
// step to the next one, and their number.
func (c *Cursor) Move(direction ast.FetchDirection, count int64) (first, step, n int, err error) {
	last := int64(c.Len())
	count = max(min(count, last+2), -last-2)
	if direction == ast.FetchBackward {
		count = -count
	}
	to := c.at + count
	if direction == ast.FetchAbsolute {
		if to = count; count < 0 {
			to = last + 1 + count
		}
	}
	to = max(min(to, last+1), 0)
	if c.forwardOnly && (to < c.at || count < 0 || to == c.at && 1 <= to && to <= last) {
		return 0, 0, 0, dberr.New(dberr.ObjectNotInPrerequisiteState, "cursor can only scan forward").
			WithHint("Declare it with SCROLL option to enable backward scan.")
	}
	from := c.at
	switch c.at = to; {
	case direction == ast.FetchAbsolute || direction == ast.FetchRelative || count == 0:
		if to < 1 || to > last {
			return 0, 0, 0, nil
		}
		return int(to - 1), 1, 1, nil
	case count > 0:
		return int(from), 1, int(max(min(to, last)-from, 0)), nil
	}
	return int(from - 2), -1, int(max(from-max(to, 1), 0)), nil
}

// openCursor runs a query, stores its rows under the name that a variable holds, and returns them.
// A variable that is NULL receives a new name.
func (f *frame) openCursor(v *syntax.Var, args []*syntax.SQL, source syntax.Source, scroll ast.Tri) (string, *Cursor, error) {
	if err := f.checkCursorVariable(v); err != nil {
		return "", nil, err
	}
	name := f.Values[v.Slot].Str()
	if f.Values[v.Slot].IsNull() {
		if v.Constant {
			return "", nil, dberr.New(dberr.ErrorInAssignment, "variable \"%s\" is declared CONSTANT", v.Name)
		}
		name = "<unnamed portal " + strconv.FormatUint(unnamedCursors.Add(1), 10) + ">"
	} else if f.m.host.Cursors().Find(name) != nil {
		return "", nil, cursorInUse(name)
	}
	if bound := v.Cursor; bound != nil {
		source, scroll = syntax.Source{Query: bound.Query}, bound.Scroll
		if err := f.setCursorParams(bound.Params, args); err != nil {
			return "", nil, err
		}
	}
	res := f.newResult(-1)
	_, err := f.runSource(&source, 0, res)
	if err == nil && res.Type == nil {
		err = notACursor(res.Command)
	}
	if err != nil {
		res.Release()
		return "", nil, err
	}
	c := &Cursor{Rows: res.Rows, forwardOnly: scroll == ast.No}
	if err := f.m.host.Cursors().add(name, c); err != nil {
		return "", nil, err
	}
	return name, c, f.store(v.Slot, value.NewString(value.Refcursor, name))
}

func (f *frame) setCursorParams(params []*syntax.Var, args []*syntax.SQL) error {
	for i, param := range params {
		v, t, err := f.eval(args[i])
		if err == nil {
			err = f.declare(param)
		}
		if err == nil {
			err = f.assign(syntax.Target{Var: param}, v, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *frame) checkCursorVariable(v *syntax.Var) error {
	if f.Types[v.Slot].Kind != value.Refcursor {
		return dberr.New(dberr.DatatypeMismatch, "variable \"%s\" must be of type cursor or refcursor", v.Name)
	}
	return nil
}

func (f *frame) findCursor(v *syntax.Var) (*Cursor, error) {
	name := f.Values[v.Slot]
	if err := f.checkCursorVariable(v); err != nil {
		return nil, err
	}
	if name.IsNull() {
		return nil, dberr.New(dberr.NullValueNotAllowed, "cursor variable \"%s\" is null", v.Name)
	}
	c := f.m.host.Cursors().Find(name.Str())
	if c == nil {
		return nil, dberr.New(dberr.InvalidCursorName, "cursor \"%s\" does not exist", name.Str())
	}
	return c, nil
}

func (f *frame) runOpen(s *syntax.Open) error {
	_, _, err := f.openCursor(s.Cursor, s.Args, s.Source, s.Scroll)
	return err
}

func (f *frame) runClose(s *syntax.Close) error {
	c, err := f.findCursor(s.Cursor)
	if err != nil {
		return err
	}
	name := f.Values[s.Cursor.Slot].Str()
	if c.inLoop {
		return dberr.New(dberr.InvalidCursorState, "cannot drop pinned portal \"%s\"", name)
	}
	f.m.host.Cursors().Close(name)
	return nil
}

func (f *frame) runFetch(s *syntax.Fetch) error {
	c, err := f.findCursor(s.Cursor)
	count := s.Count
	if err == nil && s.CountExpr != nil {
		count, err = f.evalInt(s.CountExpr, "relative or absolute cursor position is null")
	}
	if err != nil {
		return err
	}
	first, _, n, err := c.Move(s.Direction, count)
	if err != nil {
		return err
	}
	f.rowCount = int64(n)
	if f.setFound(n > 0); s.Targets == nil {
		return nil
	}
	var row []value.Value
	if n > 0 {
		row = c.Row(nil, first)
	}
	return f.assignRow(s.Targets, c.Type, row)
}

func (f *frame) runForCursor(s *syntax.ForCursor) (flow, error) {
	before := f.Values[s.Cursor.Slot]
	name, c, err := f.openCursor(s.Cursor, s.Args, syntax.Source{}, ast.Unset)
	if err == nil {
		err = f.declare(s.Row)
	}
	if err != nil {
		return completed, err
	}
	cursors := f.m.host.Cursors() // A COMMIT in the loop closes the cursor, but its rows stay readable.
	defer cursors.Close(name)
	c.inLoop = true
	l := &rowLoop{f: f, loop: &s.Loop, targets: []syntax.Target{{Var: s.Row}}}
	var row []value.Value
	for !l.ended && c.at < int64(c.Len()) {
		row = c.Row(row[:0], int(c.at))
		c.at++
		l.visit(c.Type, row)
	}
	if f.setFound(l.found); l.err != nil {
		return completed, l.err
	}
	return l.how, f.store(s.Cursor.Slot, before)
}
