package value

import (
	"errors"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

func TestMeterStopsDecoding(t *testing.T) {
	const count, limit = 1 << 20, 1 << 20
	errFull := errors.New("full")
	for name, c := range map[string]struct {
		typ  Type
		text string
	}{
		"JSON numbers":      {Of(JSONB), "[" + strings.Repeat("0,", count) + "0]"},
		"JSON strings":      {Of(JSONB), "[" + strings.Repeat(`"",`, count) + "0]"},
		"JSON arrays":       {Of(JSONB), "[" + strings.Repeat("[],", count) + "0]"},
		"JSON members":      {Of(JSONB), "{" + strings.Repeat(`"a":null,`, count) + `"a":0}`},
		"array of integers": {ArrayOf(Int8), "{" + strings.Repeat("0,", count) + "0}"},
		"array of NULLs":    {ArrayOf(Text), "{" + strings.Repeat("NULL,", count) + "0}"},
	} {
		last := 0
		_, err := Parse(c.typ, c.text, &Env{Meter: func(size int) error {
			if last = size; size > limit {
				return errFull
			}
			return nil
		}})
		if err != errFull || last > limit+2*meterInterval {
			t.Errorf("%s: got %v after %d bytes, want the meter's error soon after %d", name, err, last, limit)
		}
	}
}

func TestDecodingWithoutMeterHasAFixedLimit(t *testing.T) {
	long := strings.Repeat("x", MaxDecoded+1)
	for name, c := range map[string]struct {
		typ  Type
		text string
	}{
		"large document": {Of(JSONB), `["` + long + `"]`},
		"large array":    {ArrayOf(Int8), "{" + strings.Repeat("0,", MaxDecoded/8) + "0}"},
		"deep document":  {Of(JSONB), strings.Repeat("[", 4500) + `"` + long[:1<<20] + `"` + strings.Repeat("]", 4500)},
	} {
		if _, err := Parse(c.typ, c.text, nil); dberr.CodeOf(err) != dberr.ProgramLimitExceeded {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
