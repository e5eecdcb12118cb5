package expr

import (
	"testing"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Any pattern, template or path yields a value or an error, never a panic.
func FuzzLanguages(f *testing.F) {
	for _, s := range timeFormats {
		f.Add(s, "2024-02-29 13:14:15", 1234.5)
	}
	for _, s := range numberFormats {
		f.Add(s, "-1,234.56", -0.5)
	}
	for _, s := range jsonPaths {
		f.Add(s, `{"a":[1,2,{"b":null}]}`, 1e300)
	}
	for _, s := range patternSamples {
		f.Add(s, "Hello World", 0.0)
	}
	for _, s := range []string{"%1$s %I %*2$L", `"A b".c`, "a,b"} {
		f.Add(s, "x", 3.0)
	}
	f.Fuzz(func(t *testing.T, pattern, subject string, number float64) {
		if len(pattern) > 200 || len(subject) > 200 {
			return
		}
		c := &Ctx{}
		p, s, n := value.NewText(pattern), value.NewText(subject), fn.Float8(number)
		ts := value.NewInt(value.Timestamptz, int64(number))
		call := func(id FuncID, args ...value.Value) { callByID(c, id, args...) }
		call(1776, n, p) // to_char
		call(1770, ts, p)
		call(1768, value.NewInterval(int32(len(pattern)), -3, int64(number)), p)
		call(1777, s, p)                        // to_number
		call(1780, s, p)                        // to_date
		call(1778, s, p)                        // to_timestamp
		call(1633, s, p)                        // ILIKE
		call(1254, s, p)                        // ~
		call(2767, s, p)                        // regexp_split_to_array
		call(2285, s, p, s, value.NewText("g")) // regexp_replace
		call(2074, s, p, value.NewText("#"))    // substring ... similar
		call(3539, p, s, n)                     // format
		call(1268, p, trueVal)                  // parse_ident
		call(3334, p)                           // pg_size_bytes
		call(6198, p)                           // unistr
		call(394, s, p)                         // string_to_array
		if doc, err := value.ParseJSON(subject); err == nil {
			call(4007, doc, p, doc, trueVal) // jsonb_path_query_array
			path := value.NewArray(value.Of(value.Text), []value.Value{p, value.NewText("0")})
			call(3951, value.NewString(value.JSON, subject), path) // json_extract_path
		}
		call(1947, p, value.NewText("base64")) // decode
		call(1947, p, value.NewText("escape"))
	})
}

// callByID calls the built-in function with the given OID.
func callByID(c *Ctx, id FuncID, args ...value.Value) (value.Value, error) {
	f := Lookup(id)
	call, err := f.sliceCaller(f.Args, f.Ret)
	if err != nil {
		return null, err
	}
	return call(c, args)
}
