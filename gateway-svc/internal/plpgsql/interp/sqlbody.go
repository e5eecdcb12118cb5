package interp

import (
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// returnsNothing reports whether the rows of a SQL routine's last statement are ignored.
func (f *frame) returnsNothing() bool {
	return f.in.Signature.Void || f.in.Signature.Procedure && !f.hasOutputs()
}

// runStep runs one statement of a SQL routine.
func (f *frame) runStep(s *syntax.Step) error {
	keep, limit := 1, 1
	switch {
	case !s.Last || f.returnsNothing():
		keep, limit = 0, 0
		if s.Last && f.set == nil {
			limit = 1
		}
	case f.set != nil:
		keep, limit = -1, 0
	}
	res := f.newResult(keep)
	defer res.Release()
	if _, err := f.runWritten(s.Query, limit, res); err != nil || keep == 0 {
		return err
	}
	want, whole, err := f.matchResult(res.Type)
	if err != nil {
		return err
	}
	if res.Len() == 0 && f.set == nil {
		f.result, err = f.convert(value.Value{}, want.Type, want)
		return err
	}
	return f.returnRows(res, want, whole)
}

// matchResult checks the rows of a SQL routine's last statement against its result type. It returns
// the arguments of returnRows.
func (f *frame) matchResult(rows *Type) (want *Type, whole bool, err error) {
	want = f.in.Result
	mismatch := func(format string, args ...any) error {
		return dberr.New(dberr.InvalidFunctionDefinition, "return type mismatch in function declared to return %s", value.FormatType(want.Type.Bare())).
			WithDetail(format, args...)
	}
	if rows == nil {
		return nil, false, mismatch("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.")
	}
	got := rows.Fields
	switch {
	case !want.IsRow() && len(got) != 1:
		return nil, false, mismatch("Final statement must return exactly one column.")
	case !want.IsRow() && !expr.CanCast(got[0].Type, want.Type, expr.Assignment):
		return nil, false, mismatch("Actual return type is %s.", value.FormatType(got[0].Type.Bare()))
	case !want.IsRow():
		return want, true, nil
	case len(got) == 1 && got[0].Type.Kind == value.Record && !f.in.Signature.Procedure &&
		(got[0].Type.Ref == want.Ref || got[0].Type.Ref == 0 || want.Ref == 0):
		return want, true, nil
	case want.Fields == nil:
		return rows, false, nil
	}
	for i := range got {
		if i == len(want.Fields) {
			return nil, false, mismatch("Final statement returns too many columns.")
		}
		if t := want.Fields[i].Type; !expr.CanCast(got[i].Type, t, expr.Assignment) {
			return nil, false, mismatch("Final statement returns %s instead of %s at column %d.", value.FormatType(got[i].Type.Bare()), value.FormatType(t.Bare()), i+1)
		}
	}
	if len(got) < len(want.Fields) {
		return nil, false, mismatch("Final statement returns too few columns.")
	}
	return want, false, nil
}

// Check finds the errors in a routine that PostgreSQL reports when it is created: unknown types in a
// PL/pgSQL body, and anything that planning finds in a SQL body. The position of an error refers to
// the body.
func (m *Machine) Check(in *Instance) error {
	params := m.C.Params
	f := m.push(in)
	defer m.pop(f, params)
	copy(f.declared, in.Params)
	copy(f.Types, in.Params)
	if in.IsSQL {
		return f.checkSteps()
	}
	for _, v := range in.Vars {
		if v.Type == nil || v.Type.Like != nil {
			continue
		}
		if _, err := f.resolveType(v); err != nil {
			return err
		}
	}
	return nil
}

func (f *frame) checkSteps() (err error) {
	var rows *Type
	for _, s := range f.in.Body.Body {
		step := s.(*syntax.Step)
		stmt, err := f.m.host.Prepare(&Query{SQL: step.Query, Text: step.Query.Text, Program: f.in.Program}, &f.Variables)
		if err == nil {
			rows, err = stmt.Describe(&f.Variables)
		}
		if e, ok := dberr.As(err); ok && e.Position > 0 {
			shifted := *e
			shifted.Position += step.Position - 1
			return &shifted
		} else if err != nil {
			return err
		}
	}
	if !f.returnsNothing() {
		if _, _, err = f.matchResult(rows); err != nil {
			return f.trace(err)
		}
	}
	return nil
}
