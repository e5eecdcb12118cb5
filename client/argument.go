package client

import (
	"bytes"
	"database/sql"
	"database/sql/driver"
	"encoding"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"time"
	"unicode/utf8"
)

// maxNesting limits how deep an argument is inspected, so that a value that contains itself fails.
const maxNesting = 1000

var (
	valuerType        = reflect.TypeFor[driver.Valuer]()
	textMarshalerType = reflect.TypeFor[encoding.TextMarshaler]()
	jsonMarshalerType = reflect.TypeFor[json.Marshaler]()

	errOutParameter = errors.New("sql.Out is not supported: read the value from the result")
	errInvalidUTF8  = errors.New("a string is not valid UTF-8")
	errNesting      = fmt.Errorf("the value is nested more than %d levels deep", maxNesting)
)

// convertArgument converts an argument to nil, bool, int64, float64, string or []byte.
func convertArgument(arg any) (any, error) {
	v, err := driver.DefaultParameterConverter.ConvertValue(arg)
	_, isValuer := arg.(driver.Valuer)
	if err != nil && !isValuer {
		return encodeComposite(arg)
	}
	switch t := v.(type) {
	case nil, bool, int64, float64, string:
	case time.Time:
		return t.Format("2006-01-02 15:04:05.999999-07:00:00"), nil
	case []byte:
		if t == nil {
			return nil, nil
		}
		if !isValuer && onlyResemblesBytes(reflect.TypeOf(arg)) {
			return encodeComposite(arg)
		}
	default: // a decimal
		return fmt.Sprint(t), nil
	}
	return v, err
}

// onlyResemblesBytes reports whether t, which database/sql converts to []byte, has a conversion of
// its own: it has a text form, as net.IP has, or its elements are Valuers.
func onlyResemblesBytes(t reflect.Type) bool {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Slice &&
		(reflect.PointerTo(t).Implements(textMarshalerType) || reflect.PointerTo(t.Elem()).Implements(valuerType))
}

// encodeComposite converts an argument that database/sql would refuse to its text or to JSON.
func encodeComposite(arg any) (any, error) {
	v := reflect.ValueOf(arg)
	if t := v.Type(); t.Kind() != reflect.Pointer && reflect.PointerTo(t).Implements(valuerType) {
		return nil, fmt.Errorf("the Value method of %s has a pointer receiver: pass a pointer", t)
	}
	converted, err := convertForJSON(v, 0)
	if err != nil {
		return nil, err
	}
	if text, ok := converted.(string); ok {
		return text, nil
	}
	text, err := marshalJSON(converted)
	if err != nil || string(text) == "null" {
		return nil, err
	}
	if m, ok := converted.(encoding.TextMarshaler); ok && text[0] == '"' {
		text, err = m.MarshalText()
	}
	return string(text), err
}

// convertForJSON returns the value that encoding/json is to encode for v. It converts the elements
// of slices and arrays one by one, because they may become the elements of an SQL array. It leaves
// the contents of maps and structs to encoding/json.
func convertForJSON(v reflect.Value, depth int) (any, error) {
	if depth > maxNesting {
		return nil, errNesting
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil, nil
		}
		return convertForJSON(v.Elem(), depth+1)
	}
	switch p := pointerTo(v).(type) {
	case driver.Valuer:
		return convertValuer(p)
	case json.Marshaler, encoding.TextMarshaler:
		if v.Kind() == reflect.Slice && v.IsNil() && !v.Type().Implements(jsonMarshalerType) {
			return nil, nil
		}
		return p, nil
	case *url.URL:
		return p.String(), nil
	case *net.IPNet:
		return p.String(), nil
	case *sql.Out:
		return nil, errOutParameter
	}
	switch t := v.Type(); {
	case t.Kind() == reflect.Struct && hasOnlyHiddenFields(t):
		return nil, fmt.Errorf("%s has no exported fields and would be sent as {}", t)
	case t.Kind() == reflect.Slice && v.IsNil():
		return nil, nil
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && isPlainScalar(t.Elem()):
		return byteaText(v.Bytes()), nil
	case (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && !isPlainScalar(t.Elem()):
		return convertElements(v, depth)
	}
	return v.Interface(), nil
}

func convertElements(list reflect.Value, depth int) ([]any, error) {
	elements := make([]any, list.Len())
	for i := range elements {
		var err error
		if elements[i], err = convertForJSON(list.Index(i), depth+1); err != nil {
			return nil, err
		}
	}
	return elements, nil
}

// convertValuer converts an element of a slice by its Value method.
func convertValuer(element driver.Valuer) (any, error) {
	v, err := driver.DefaultParameterConverter.ConvertValue(element)
	switch t := v.(type) {
	case nil, bool, int64, float64, time.Time:
	case string:
		if isOwnJSON(element, []byte(t)) {
			return json.RawMessage(t), nil
		}
	case []byte:
		if t == nil {
			return nil, nil
		} else if isOwnJSON(element, t) {
			return json.RawMessage(t), nil
		}
		return byteaText(t), nil
	default: // a decimal
		return fmt.Sprint(t), nil
	}
	return v, err
}

// isOwnJSON reports whether text is the JSON object or array that encoding/json makes of element.
// Types for jsonb columns have such a Value method, and a slice of them is a JSON array of objects.
func isOwnJSON(element driver.Valuer, text []byte) bool {
	if len(text) == 0 || text[0] != '{' && text[0] != '[' {
		return false
	}
	compact, errText := json.Marshal(json.RawMessage(text))
	own, errElement := json.Marshal(element)
	return errText == nil && errElement == nil && bytes.Equal(compact, own)
}

// byteaText returns the text form of a bytea. The server would take JSON's base64 for the bytes.
func byteaText(b []byte) string { return `\x` + hex.EncodeToString(b) }

// pointerTo returns a pointer to v or to a copy of it, which has the methods of both receivers.
func pointerTo(v reflect.Value) any {
	if v.CanAddr() {
		return v.Addr().Interface()
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return p.Interface()
}

// isPlainScalar reports whether t is a boolean, number or string type without a conversion method.
func isPlainScalar(t reflect.Type) bool {
	scalar := t.Kind() >= reflect.Bool && t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
	p := reflect.PointerTo(t)
	return scalar && !p.Implements(valuerType) && !p.Implements(textMarshalerType) && !p.Implements(jsonMarshalerType)
}

// hasOnlyHiddenFields reports whether the struct type t has fields, but none that encoding/json can see.
func hasOnlyHiddenFields(t reflect.Type) bool {
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() || f.Anonymous {
			return false
		}
	}
	return t.NumField() > 0
}

// marshalJSON is json.Marshal, except that it refuses invalid UTF-8 instead of replacing it.
func marshalJSON(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	mayHaveReplaced := bytes.Contains(text, []byte(`\ufffd`)) || bytes.ContainsRune(text, utf8.RuneError)
	if err == nil && mayHaveReplaced && hasInvalidUTF8(reflect.ValueOf(v), 0) {
		return nil, errInvalidUTF8
	}
	return text, err
}

// hasInvalidUTF8 reports whether a string that encoding/json would encode for v is not valid UTF-8.
func hasInvalidUTF8(v reflect.Value, depth int) bool {
	if !v.IsValid() || depth > maxNesting || v.Type().Implements(jsonMarshalerType) || v.Type().Implements(textMarshalerType) {
		return false
	}
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return hasInvalidUTF8(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if hasInvalidUTF8(v.Index(i), depth+1) {
				return true
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			if hasInvalidUTF8(entry.Key(), depth+1) || hasInvalidUTF8(entry.Value(), depth+1) {
				return true
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" && hasInvalidUTF8(v.Field(i), depth+1) {
				return true
			}
		}
	}
	return false
}
