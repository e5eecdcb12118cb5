package client

import (
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"fmt"
	"time"
)

// param makes a value of the protocol of an argument.
func param(arg any) (any, error) {
	v, err := driver.DefaultParameterConverter.ConvertValue(arg)
	if _, own := arg.(driver.Valuer); err != nil && !own {
		return composite(arg)
	}
	switch t := v.(type) {
	case nil, bool, int64, float64, string:
	case time.Time:
		return t.Format("2006-01-02 15:04:05.999999-07:00:00"), nil
	case []byte:
		if t == nil {
			return nil, nil
		}
	default: // a decimal
		return fmt.Sprint(t), nil
	}
	return v, err
}

// composite makes text of what database/sql does not convert.
func composite(arg any) (any, error) {
	if all, ok := arg.([][]byte); ok && all != nil { // JSON's base64 would be taken for the bytes
		texts := make([]any, len(all))
		for i, b := range all {
			if b != nil {
				texts[i] = fmt.Sprintf(`\x%x`, b)
			}
		}
		arg = texts
	}
	text, err := json.Marshal(arg)
	if err != nil || string(text) == "null" {
		return nil, err
	}
	if m, ok := arg.(encoding.TextMarshaler); ok && text[0] == '"' {
		text, err = m.MarshalText()
	}
	return string(text), err
}

// layouts are those of DateStyle ISO, by type.
var layouts = map[string][]string{
	"date":                        {time.DateOnly},
	"timestamp without time zone": {time.DateTime},
	"timestamp with time zone":    {time.DateTime + "-07", time.DateTime + "-07:00", time.DateTime + "-07:00:00"},
}

// readTimes replaces the text of dates and timestamps. Infinity and the like stay text.
func readTimes(columns []Column, row []any) {
	for i := range min(len(columns), len(row)) {
		text, ok := row[i].(string)
		if !ok {
			continue
		}
		for _, layout := range layouts[columns[i].Type] {
			if t, err := time.Parse(layout, text); err == nil {
				row[i] = t
				break
			}
		}
	}
}
