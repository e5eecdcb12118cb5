package listener

import (
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/sql/value"
)

// TypeName returns the SQL name of a column's type, without modifiers.
func (d *Listener) TypeName(t value.Type) string {
	switch {
	case t.Kind == value.Null || t.Kind == value.Unknown:
		return "text"
	case t.Ref == 0:
		return value.FormatType(t.Bare())
	case t.Kind == value.Array:
		return d.Catalog().TypeName(t.Ref) + "[]"
	}
	return d.Catalog().TypeName(t.Ref)
}

// TextParam parses a parameter of type t. The caller has already validated the encoding of text.
func TextParam(t value.Type, text string, env *value.Env) (value.Value, error) {
	if t.Ref != 0 { // only the gateway can parse user-defined types
		return value.NewText(text), nil
	}
	switch t.Kind {
	case value.Text, value.Unknown, value.Null:
		return value.NewText(text), nil
	case value.Regclass, value.Regtype, value.Regproc, value.Regnamespace, value.Regrole, value.Regprocedure, value.Regoper, value.Regconfig, value.Regdictionary:
		if !allDigits(text) {
			// Only the gateway can resolve object names.
			return value.NewText(text), nil
		}
	}
	if isTime(t.Kind) && len(text) > 0 && text[0]|0x20 >= 'a' && text[0]|0x20 <= 'z' {
		// Values such as 'now' and 'tomorrow' need the current time.
		e := *env
		e.Now = clock.Now()
		env = &e
	}
	return value.Parse(t, text, env)
}

func isTime(k value.Kind) bool {
	switch k {
	case value.Date, value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz:
		return true
	}
	return false
}

func allDigits(b string) bool {
	for _, ch := range b {
		if ch < '0' || ch > '9' {
			return false
		}
	}
	return len(b) > 0
}
