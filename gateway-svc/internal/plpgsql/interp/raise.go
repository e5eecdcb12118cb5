package interp

import (
	"cmp"
	"strings"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// maxMessage limits each text of a raised error or notice, in bytes. Longer texts are truncated.
const maxMessage = 256 << 10

func truncateMessage(text string) string {
	if len(text) <= maxMessage {
		return text
	}
	return strings.ToValidUTF8(text[:maxMessage], "") + "..."
}

func (f *frame) runRaise(s *syntax.Raise) error {
	if s.Condition == "" && s.Format == nil && s.Options == nil {
		if f.handling == nil {
			return dberr.New(dberr.NoActiveHandler, "RAISE without parameters cannot be used outside an exception handler")
		}
		return f.handling
	}
	e, condition := &dberr.Error{Code: dberr.RaiseException}, s.Condition
	e.State, _ = syntax.StateOf(condition)
	if s.Format != nil {
		var err error
		if e.Message, err = f.formatMessage(*s.Format, s.Args); err != nil {
			return err
		}
	}
	given := map[string]bool{"ERRCODE": condition != "", "MESSAGE": s.Format != nil}
	for _, o := range s.Options {
		v, _, err := f.eval(o.Value)
		switch {
		case err != nil:
			return err
		case v.IsNull():
			return dberr.New(dberr.NullValueNotAllowed, "RAISE statement option cannot be null")
		case given[o.Name]:
			return dberr.New(dberr.SyntaxError, "RAISE option already specified: %s", o.Name)
		}
		text := truncateMessage(f.textOf(v))
		if given[o.Name] = true; o.Name != "ERRCODE" {
			*errorField(e, o.Name) = text
		} else if e.State, _ = syntax.StateOf(text); e.State == "" {
			return dberr.New(dberr.UndefinedObject, "unrecognized exception condition \"%s\"", text)
		} else {
			condition = text
		}
	}
	if e.State == "" || e.State == "00000" {
		e.State = cmp.Or(map[string]string{"EXCEPTION": "P0001", "WARNING": "01000"}[s.Level], "00000")
	}
	if !given["MESSAGE"] {
		e.Message = cmp.Or(condition, e.State)
	}
	if s.Level == "EXCEPTION" {
		return e
	}
	return f.report(s.Level, e)
}

// errorField returns the field of an error for an option of RAISE or an item of GET STACKED
// DIAGNOSTICS.
func errorField(e *dberr.Error, name string) *string {
	switch name {
	case "DETAIL", "PG_EXCEPTION_DETAIL":
		return &e.Detail
	case "HINT", "PG_EXCEPTION_HINT":
		return &e.Hint
	case "PG_EXCEPTION_CONTEXT":
		return &e.Context
	case "COLUMN", "COLUMN_NAME":
		return &e.Column
	case "CONSTRAINT", "CONSTRAINT_NAME":
		return &e.Constraint
	case "DATATYPE", "PG_DATATYPE_NAME":
		return &e.Type
	case "TABLE", "TABLE_NAME":
		return &e.Table
	case "SCHEMA", "SCHEMA_NAME":
		return &e.Schema
	}
	return &e.Message
}

// formatMessage replaces each % by the next argument. The parser has checked their number.
func (f *frame) formatMessage(format string, args []*syntax.SQL) (string, error) {
	var b strings.Builder
	for {
		before, after, found := strings.Cut(format, "%")
		if b.WriteString(before); !found {
			return truncateMessage(b.String()), nil
		}
		if format = after; strings.HasPrefix(format, "%") {
			b.WriteByte('%')
			format = format[1:]
			continue
		}
		v, _, err := f.eval(args[0])
		switch args = args[1:]; {
		case err != nil:
			return "", err
		case v.IsNull():
			b.WriteString("<NULL>")
		case b.Len() <= maxMessage:
			b.WriteString(truncateMessage(f.textOf(v)))
		}
	}
}

func (f *frame) runAssert(s *syntax.Assert) error {
	if f.m.host.Setting("plpgsql.check_asserts") == "off" {
		return nil
	}
	if holds, err := f.evalCondition(s.Cond); holds || err != nil {
		return err
	}
	if s.Message != nil {
		if v, _, err := f.eval(s.Message); err != nil {
			return err
		} else if !v.IsNull() {
			return dberr.New(dberr.AssertFailure, "%s", truncateMessage(f.textOf(v)))
		}
	}
	return dberr.New(dberr.AssertFailure, "assertion failed")
}

func (f *frame) runGetDiagnostics(s *syntax.GetDiagnostics) error {
	if s.Stacked && f.handling == nil {
		return dberr.New(dberr.NoActiveHandler, "GET STACKED DIAGNOSTICS cannot be used outside an exception handler")
	}
	for _, item := range s.Items {
		v, t := value.Value{}, textType
		switch item.Name {
		case "ROW_COUNT":
			v, t = value.NewInt(value.Int8, f.rowCount), int8Type
		case "PG_CONTEXT":
			v = value.NewText(f.m.Context())
		case "RETURNED_SQLSTATE":
			v = value.NewText(f.handling.ReportedState())
		default:
			v = value.NewText(*errorField(f.handling, item.Name))
		}
		if err := f.assign(item.Target, v, t); err != nil {
			return err
		}
	}
	return nil
}

// ExtraCheck returns the severity with which the settings ask for one of the additional checks to be
// reported: ERROR, WARNING or "".
func ExtraCheck(setting func(string) string, check string) string {
	for _, level := range [...]struct{ setting, severity string }{{"plpgsql.extra_errors", "ERROR"}, {"plpgsql.extra_warnings", "WARNING"}} {
		if list := setting(level.setting); list == "all" || strings.Contains(list, check) {
			return level.severity
		}
	}
	return ""
}

// report returns e if severity is ERROR. Otherwise it sends e as a notice.
func (f *frame) report(severity string, e *dberr.Error) error {
	if severity == "ERROR" {
		return e
	}
	if !f.m.host.WantsNotice(severity) {
		return nil
	}
	return f.m.host.Notice(severity, e.WithContext("%s", f.m.Context()))
}

// checkTargetCount applies the check strict_multi_assignment. row is nil if the query had none.
func (f *frame) checkTargetCount(targets int, row []value.Value) error {
	if row == nil || targets == len(row) {
		return nil
	}
	severity := ExtraCheck(f.m.host.Setting, "strict_multi_assignment")
	if severity == "" {
		return nil
	}
	return f.report(severity, dberr.New(dberr.DatatypeMismatch, "number of source and target fields in assignment does not match").
		WithDetail("strict_multi_assignment check of extra_%ss is active.", strings.ToLower(severity)).
		WithHint("Make sure the query returns the exact list of columns."))
}
