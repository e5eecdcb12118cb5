package interp

import (
	"cmp"
	"errors"
	"slices"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// flow says how a statement has ended.
type flow uint8

const (
	completed flow = iota
	returned
	exited    // by EXIT, to frame.label
	continued // by CONTINUE, to frame.label
)

func (f *frame) runList(list []syntax.Stmt) (flow, error) {
	outer := f.at
	for _, s := range list {
		f.at = s.Place()
		how, err := f.run(s)
		if err != nil {
			return how, f.trace(err)
		}
		if how != completed {
			f.at = outer
			return how, nil
		}
	}
	f.at = outer
	return completed, nil
}

func (f *frame) run(s syntax.Stmt) (flow, error) {
	switch s := s.(type) {
	case *syntax.Assign:
		return completed, f.runAssign(s)
	case *syntax.If:
		return f.runBranches(s.Branches, s.Else, true)
	case *syntax.Case:
		return f.runCase(s)
	case *syntax.Block:
		return f.runBlock(s)
	case *syntax.Loop:
		return f.runLoop(s)
	case *syntax.ForRange:
		return f.runForRange(s)
	case *syntax.ForQuery:
		return f.runForQuery(s)
	case *syntax.ForCursor:
		return f.runForCursor(s)
	case *syntax.Foreach:
		return f.runForeach(s)
	case *syntax.Exit:
		return f.runExit(s)
	case *syntax.Return:
		return returned, f.runReturn(s)
	case *syntax.ReturnNext:
		return completed, f.runReturnNext(s)
	case *syntax.ReturnQuery:
		return completed, f.runReturnQuery(s)
	case *syntax.Raise:
		return completed, f.runRaise(s)
	case *syntax.Assert:
		return completed, f.runAssert(s)
	case *syntax.Exec:
		return completed, f.runExec(s)
	case *syntax.Perform:
		return completed, f.runPerform(s)
	case *syntax.Call:
		return completed, f.runCall(s)
	case *syntax.GetDiagnostics:
		return completed, f.runGetDiagnostics(s)
	case *syntax.Open:
		return completed, f.runOpen(s)
	case *syntax.Fetch:
		return completed, f.runFetch(s)
	case *syntax.Close:
		return completed, f.runClose(s)
	case *syntax.EndTransaction:
		return completed, f.runEndTransaction(s)
	case *syntax.Step:
		return completed, f.runStep(s)
	}
	return completed, dberr.New(dberr.Internal, "statement %T cannot be run", s)
}

func (f *frame) runBlock(b *syntax.Block) (how flow, err error) {
	for _, v := range b.Vars {
		f.declaring = syntax.At{Line: v.Line}
		f.at, f.during = &f.declaring, "during statement block local variable initialization"
		if err = f.initialize(v); err != nil {
			err = f.trace(err)
		}
		if f.during = ""; err != nil {
			return completed, err
		}
	}
	if f.at = &b.At; b.Handlers == nil {
		how, err = f.runList(b.Body)
	} else {
		how, err = f.runProtected(b)
	}
	if how == exited && f.label == b.Label {
		how = completed
	}
	return how, err
}

// runProtected runs the statements of a block, and the handler of their error if there is one.
func (f *frame) runProtected(b *syntax.Block) (how flow, err error) {
	handler := -1
	f.protected++
	caught, err := f.m.host.Protect(func() (err error) {
		how, err = f.runList(b.Body)
		return err
	}, func(e *dberr.Error) bool {
		handler = slices.IndexFunc(b.Handlers, func(h syntax.Handler) bool { return h.Catches(e.ReportedState()) })
		return handler >= 0
	})
	if f.protected--; caught == nil {
		return how, err
	}
	f.at = &b.At
	if err := errors.Join(f.setText(b.SQLState, caught.ReportedState()), f.setText(b.SQLErrM, caught.Message)); err != nil {
		return completed, err
	}
	outer := f.handling
	f.handling = caught
	how, err = f.runList(b.Handlers[handler].Body)
	f.handling = outer
	return how, err
}

func (f *frame) setText(v *syntax.Var, text string) error {
	f.declared[v.Slot], f.Types[v.Slot] = textType, textType
	return f.store(v.Slot, value.NewText(text))
}

func (f *frame) runBranches(branches []syntax.Branch, otherwise []syntax.Stmt, hasElse bool) (flow, error) {
	for i := range branches {
		if holds, err := f.evalCondition(branches[i].Cond); err != nil {
			return completed, err
		} else if holds {
			return f.runList(branches[i].Body)
		}
	}
	if !hasElse {
		return completed, dberr.New(dberr.CaseNotFound, "case not found").WithHint("CASE statement is missing ELSE part.")
	}
	return f.runList(otherwise)
}

func (f *frame) runCase(s *syntax.Case) (flow, error) {
	if s.Subject != nil {
		v, t, err := f.eval(s.Operand)
		if err == nil {
			f.Types[s.Subject.Slot] = t
			err = f.store(s.Subject.Slot, v)
		}
		if err != nil {
			return completed, err
		}
	}
	return f.runBranches(s.Branches, s.Else, s.HasElse)
}

func (f *frame) runExit(s *syntax.Exit) (flow, error) {
	if s.When != nil {
		if holds, err := f.evalCondition(s.When); !holds || err != nil {
			return completed, err
		}
	}
	if f.label = s.Label; s.Continue {
		return continued, nil
	}
	return exited, nil
}

// iterate runs the body of a loop once. If the loop must end, it returns false and the flow with
// which the loop ends.
func (f *frame) iterate(l *syntax.Loop) (more bool, _ flow, _ error) {
	if err := f.m.checkCanceled(); err != nil {
		return false, completed, err
	}
	switch how, err := f.runList(l.Body); {
	case err != nil:
		return false, completed, err
	case how == completed:
		return true, completed, nil
	case how != returned && f.label == l.Label:
		return how == continued, completed, nil
	default:
		return false, how, nil
	}
}

func (f *frame) runLoop(s *syntax.Loop) (flow, error) {
	for {
		if s.While != nil {
			if holds, err := f.evalCondition(s.While); !holds || err != nil {
				return completed, err
			}
		}
		if more, how, err := f.iterate(s); !more {
			return how, err
		}
	}
}

func (f *frame) runForRange(s *syntax.ForRange) (how flow, err error) {
	from, err := f.evalInt(s.From, "lower bound of FOR loop cannot be null")
	if err != nil {
		return completed, err
	}
	to, err := f.evalInt(s.To, "upper bound of FOR loop cannot be null")
	if err != nil {
		return completed, err
	}
	step := int64(1)
	if s.By != nil {
		if step, err = f.evalInt(s.By, "BY value of FOR loop cannot be null"); err != nil {
			return completed, err
		} else if step <= 0 {
			return completed, dberr.New(dberr.InvalidParameterValue, "BY value of FOR loop must be greater than zero")
		}
	}
	if s.Reverse {
		step = -step
	}
	slot, found := s.Var.Slot, false
	f.declared[slot], f.Types[slot] = int4Type, int4Type
	for i, more := from, true; more && (i <= to && step > 0 || i >= to && step < 0); i += step {
		f.Values[slot], found = value.NewInt(value.Int4, i), true
		more, how, err = f.iterate(&s.Loop)
	}
	f.setFound(found)
	return how, err
}

// rowLoop is the state of a loop over rows.
type rowLoop struct {
	f       *frame
	loop    *syntax.Loop
	targets []syntax.Target
	found   bool
	// how and err are the outcome of the loop, once it has ended.
	ended bool
	how   flow
	err   error
}

// visit runs the body for one row.
func (l *rowLoop) visit(t *Type, row []value.Value) {
	more := false
	if l.found, l.err = true, l.f.assignRow(l.targets, t, row); l.err == nil {
		more, l.how, l.err = l.f.iterate(l.loop)
	}
	l.ended = !more
}

// finish visits the rows that are in memory, and ends the loop.
func (l *rowLoop) finish(rows *Rows) (flow, error) {
	var row []value.Value
	for i := 0; i < rows.Len() && !l.ended; i++ {
		row = rows.Row(row[:0], i)
		l.visit(rows.Type, row)
	}
	if !l.found {
		l.err = l.f.assignRow(l.targets, rows.Type, nil)
	}
	l.f.setFound(l.found)
	return l.how, l.err
}

func (f *frame) runForQuery(s *syntax.ForQuery) (flow, error) {
	l, res := &rowLoop{f: f, loop: &s.Loop, targets: s.Targets}, f.newResult(-1)
	defer res.Release()
	if !f.in.MayEndTransaction || !f.m.host.MayEndTransaction() { // A query cannot outlive its transaction.
		res.Stream = func(row []value.Value) bool {
			for i := range row {
				row[i] = row[i].Clone()
			}
			running := f.query
			f.query = nil
			l.visit(res.Type, row)
			f.query = running
			return !l.ended
		}
	}
	if _, err := f.runSource(&s.Source, 0, res); err != nil {
		return completed, cmp.Or(l.err, err)
	}
	if res.Type == nil {
		return completed, notACursor(res.Command)
	}
	return l.finish(&res.Rows)
}

func notACursor(command string) error {
	return dberr.New(dberr.InvalidCursorDefinition, "cannot open %s query as cursor", command)
}

func (f *frame) runForeach(s *syntax.Foreach) (how flow, err error) {
	array, t, err := f.eval(s.Array)
	switch {
	case err != nil:
		return completed, err
	case array.IsNull():
		return completed, dberr.New(dberr.NullValueNotAllowed, "FOREACH expression must not be null")
	case t.Kind != value.Array:
		return completed, dberr.New(dberr.DatatypeMismatch, "FOREACH expression must yield an array, not type %s", value.FormatType(t.Type))
	}
	dims, first := value.ArrayDims(array), s.Targets[0]
	intoArray := len(s.Targets) == 1 && first.Field == "" && f.declared[first.Var.Slot].Kind == value.Array
	switch {
	case s.Slice > len(dims):
		return completed, dberr.New(dberr.ArraySubscriptError, "slice dimension (%d) is out of the valid range 0..%d", s.Slice, len(dims))
	case s.Slice > 0 && !intoArray && first.Field == "":
		return completed, dberr.New(dberr.DatatypeMismatch, "FOREACH ... SLICE loop variable must be of an array type")
	case s.Slice == 0 && intoArray:
		return completed, dberr.New(dberr.DatatypeMismatch, "FOREACH loop variable must not be of an array type")
	}
	if err := f.m.C.Room(value.ArrayLen(array)); err != nil {
		return completed, err
	}
	elems, elemType := value.ArrayElems(array, nil), f.m.TypeOf(t.ElemType(), 0)
	size, dims := 1, dims[len(dims)-s.Slice:]
	for _, d := range dims {
		size *= int(d.Len)
	}
	for at, more := 0, true; more && at < len(elems); at += size {
		if s.Slice == 0 {
			err = f.assignElement(s.Targets, elems[at], elemType)
		} else if array, err = value.NewArrayDims(elemType.Type, elems[at:at+size], dims); err == nil {
			err = f.assign(first, array, t)
		}
		if err != nil {
			return completed, err
		}
		more, how, err = f.iterate(&s.Loop)
	}
	f.setFound(len(elems) > 0)
	return how, err
}

// assignElement stores an element of an array in a variable, or its fields in several.
func (f *frame) assignElement(targets []syntax.Target, v value.Value, t *Type) error {
	if len(targets) == 1 {
		return f.assign(targets[0], v, t)
	}
	if !t.IsRow() && !v.IsNull() {
		return dberr.New(dberr.DatatypeMismatch, "cannot assign non-composite value to a row variable")
	}
	fields, values := value.UnpackRecord(v)
	return f.assignRow(targets, RowType(fields), values)
}
