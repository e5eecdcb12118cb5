package value

import (
	"nodedb.internal/services/sql/value/internal/jsonscan"
	"nodedb.internal/services/sql/value/timetext"
)

// ToJSON implements to_jsonb(v). Numbers, booleans, arrays and rows become their JSON counterparts,
// dates and times become ISO 8601 strings, and other values become their text. NULL becomes JSON
// null.
func ToJSON(v Value, env *Env) (Value, error) {
	if v.kind == JSONB {
		return v, nil
	}
	var b JSONBuilder
	if err := addJSON(&b, v, env); err != nil {
		return Value{}, err
	}
	return b.Done()
}

func addJSON(b *JSONBuilder, v Value, env *Env) error {
	switch v.kind {
	case Null:
		b.Null()
	case Bool:
		b.Bool(v.Bool())
	case Int2, Int4, Int8:
		b.Int(v.n)
	case Numeric:
		if !NumericIsFinite(v) {
			b.Str(TextOf(v, nil))
			return nil
		}
		b.Number(v)
	case Float4, Float8:
		text := TextOf(v, nil)
		n, err := ParseNumeric(text)
		if err != nil || !NumericIsFinite(n) {
			b.Str(text)
			return nil
		}
		b.Number(n)
	case JSONB:
		b.Node(JSONRoot(v))
	case JSON:
		return jsonscan.Scan(v.s, jsonReader{b})
	case Array:
		a := viewArray(v)
		return addArrayJSON(b, &a, 0, 0, a.n, env)
	case Record:
		b.BeginObject()
		for r := readRecord(v); r.next(); {
			b.Key(r.fieldName())
			if err := addJSON(b, r.val, env); err != nil {
				return err
			}
		}
		b.End()
	default:
		b.Str(string(appendJSONPlain(nil, v, env)))
	}
	return nil
}

// addArrayJSON adds n elements, starting at index at, as dimension d.
func addArrayJSON(b *JSONBuilder, a *arrayView, d, at, n int, env *Env) error {
	b.BeginArray()
	defer b.End()
	if a.n == 0 {
		return nil
	}
	step := n / int(a.dim(d).Len)
	for i := at; i < at+n; i += step {
		var err error
		if d+1 < a.ndim {
			err = addArrayJSON(b, a, d+1, i, step, env)
		} else {
			err = addJSON(b, a.at(i), env)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fieldName returns the current field's name, f1 and so on if it has none.
func (r *recordReader) fieldName() string {
	if r.named {
		return r.name
	}
	return RecordFieldName(Value{}, r.i-1)
}

// appendJSONPlain appends the unquoted text that represents v in a JSON string.
func appendJSONPlain(dst []byte, v Value, env *Env) []byte {
	switch v.kind {
	case Date, Timestamp, Timestamptz:
		if !IsFinite(v) {
			break
		}
		c := CivilOf(v, env)
		dst = timetext.AppendDate(dst, &c, timetext.DateISO, timetext.OrderMDY)
		if v.kind != Date {
			dst = timetext.AppendClock(append(dst, 'T'), &c)
		}
		if v.kind == Timestamptz {
			at := len(dst)
			if dst = timetext.AppendOffset(dst, c.Offset); len(dst) == at+3 {
				dst = append(dst, ":00"...)
			}
		}
		return timetext.AppendEra(dst, c.Year)
	}
	return AppendText(dst, v, env)
}

// AppendJSONText implements to_json(v). It adds no whitespace, and copies json and jsonb values in
// their text form.
func AppendJSONText(dst []byte, v Value, env *Env) ([]byte, error) {
	switch v.kind {
	case Null:
		return append(dst, "null"...), nil
	case Bool:
		if v.Bool() {
			return append(dst, "true"...), nil
		}
		return append(dst, "false"...), nil
	case Int2, Int4, Int8:
		return AppendText(dst, v, nil), nil
	case Numeric, Float4, Float8:
		at := len(dst)
		dst = AppendText(dst, v, env)
		if c := dst[len(dst)-1]; c >= '0' && c <= '9' {
			return dst, nil
		}
		text := string(dst[at:]) // NaN or an infinity
		return AppendJSONString(dst[:at], text), nil
	case JSON, JSONB:
		return AppendText(dst, v, nil), nil
	case Array:
		a := viewArray(v)
		return appendArrayJSON(dst, &a, 0, 0, a.n, env)
	case Record:
		dst = append(dst, '{')
		var err error
		for r := readRecord(v); r.next(); {
			if r.i > 1 {
				dst = append(dst, ',')
			}
			dst = append(AppendJSONString(dst, r.fieldName()), ':')
			if dst, err = AppendJSONText(dst, r.val, env); err != nil {
				return nil, err
			}
		}
		return append(dst, '}'), nil
	}
	return AppendJSONString(dst, string(appendJSONPlain(nil, v, env))), nil
}

func appendArrayJSON(dst []byte, a *arrayView, d, at, n int, env *Env) ([]byte, error) {
	dst = append(dst, '[')
	if a.n > 0 {
		var err error
		step := n / int(a.dim(d).Len)
		for i := at; i < at+n; i += step {
			if i > at {
				dst = append(dst, ',')
			}
			if d+1 < a.ndim {
				dst, err = appendArrayJSON(dst, a, d+1, i, step, env)
			} else {
				dst, err = AppendJSONText(dst, a.at(i), env)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return append(dst, ']'), nil
}
