package copyformat

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

func options(t *testing.T, set ...string) Options {
	t.Helper()
	var o Options
	for i := 0; i < len(set); i += 2 {
		if err := o.Set(set[i], set[i+1], true, nil, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := o.Complete(true, charset.UTF8); err != nil {
		t.Fatal(err)
	}
	return o
}

// read parses text in chunks of n bytes.
func read(o Options, columns []string, text string, n int) (string, error) {
	r, err := NewReader(o, "t", columns, 1<<20)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	row := func(fields []Field) error {
		if n := len(fields); n < len(columns) {
			return r.Missing(n)
		}
		for i, f := range fields {
			if i > 0 {
				out.WriteByte('|')
			}
			if f.Null {
				out.WriteString("NULL")
			} else {
				fmt.Fprintf(&out, "%q", f.Data)
			}
		}
		out.WriteByte(';')
		return nil
	}
	for len(text) > 0 {
		k := min(n, len(text))
		if err := r.Feed([]byte(text[:k]), false, row); err != nil {
			return out.String(), err
		}
		text = text[k:]
	}
	err = r.Feed(nil, true, row)
	return out.String(), err
}

func TestReader(t *testing.T) {
	ab := []string{"a", "b"}
	text, csv := options(t), options(t, "format", "csv")
	for _, c := range [...]struct {
		name        string
		o           Options
		text        string
		want, error string
	}{
		{"plain", text, "1\tx\n2\ty\n", `"1"|"x";"2"|"y";`, ""},
		{"no final newline", text, "1\tx", `"1"|"x";`, ""},
		{"carriage returns", text, "1\tx\r\n2\ty\r\n", `"1"|"x";"2"|"y";`, ""},
		{"lone carriage returns", text, "1\tx\r2\ty\r", `"1"|"x";"2"|"y";`, ""},
		{"csv, lone carriage returns", csv, "1,x\r2,\"y\r\n\"", `"1"|"x";"2"|"y\r\n";`, ""},
		{"a carriage return more", text, "1\tx\n2\ty\r\n", "", "literal carriage return found in data"},
		{"a newline alone", text, "1\tx\r\n2\ty\n", "", "literal newline found in data"},
		{"csv, a newline alone", csv, "1,x\r2,y\n", "", "unquoted newline found in data"},
		{"csv, a carriage return more", csv, "1,x\n2,y\r\n", "", "unquoted carriage return found in data"},
		{"UTF-16", csv, "\xff\xfe1\x00,\x00a\x00\n\x00", "", `invalid byte sequence for encoding "UTF8": 0xff`},
		{"a header in Latin-1", options(t, "format", "csv", "header", "true"), "a,Stra\xdfe\n1,2\n", "", `invalid byte sequence for encoding "UTF8": 0xdf 0x65`},
		{"Latin-1", options(t, "encoding", "LATIN1"), "1\tJos\xe9\n", `"1"|"José";`, ""},
		// The character's second byte is a backslash.
		{"Shift JIS", options(t, "encoding", "SJIS"), "1\t\x95\\\n", `"1"|"表";`, ""},
		{"null and empty", text, "\\N\t\n", `NULL|"";`, ""},
		{"escapes", text, "a\\tb\\n\\\\\\x41\\101\\q\tx\n", `"a\tb\n\\AAq"|"x";`, ""},
		{"escaped newline", text, "a\\\nb\tx\n", `"a\nb"|"x";`, ""},
		{"a backslash at the end", text, "1\tx\\", `"1"|"x";`, ""},
		{"escapes that are no text", text, "1\ta\\377\n", "", `invalid byte sequence for encoding "UTF8": 0xff`},
		{"a zero byte", text, "1\ta\x00\n", "", `invalid byte sequence for encoding "UTF8": 0x00`},
		{"end marker after a row", text, "1\tx\n2\ty\\.\n3\tz\n", `"1"|"x";"2"|"y";`, ""},
		{"end marker within a path", text, "1\tC:\\.git\n", "", "end-of-copy marker corrupt"},
		{"end marker that ends otherwise", text, "1\tx\r\n\\.\n", "", "end-of-copy marker does not match previous newline style"},
		{"csv, end marker", csv, "1,x\r\n\\.\r\n2,y\r\n", `"1"|"x";`, ""},
		{"csv, end marker as a value", csv, "\\.,x\n1,\\.\n", `"\\."|"x";"1"|"\\.";`, ""},
		{"csv header with an open quote", options(t, "format", "csv", "header", "true"), "a,\"b\n1,2\n", "", ""},
		{"no header", options(t, "format", "csv", "header", "match"), "", "", "wrong number of fields in header line: got 1, expected 2"},
		{"an empty name", options(t, "format", "csv", "header", "match"), ",b\n", "",
			`column name mismatch in header line field 1: got null value (""), expected "a"`},
		{"end marker", text, "1\tx\n\\.\n2\ty\n", `"1"|"x";`, ""},
		{"missing", text, "1\n", "", `missing data for column "b"`},
		{"extra", text, "1\t2\t3\n", "", "extra data after last expected column"},
		{"csv", csv, "1,x\n\"a \"\"b\"\", c\",\n", `"1"|"x";"a \"b\", c"|NULL;`, ""},
		{"csv quoted empty", csv, "\"\",x\n", `""|"x";`, ""},
		{"csv newline", csv, "\"a\nb\",x\n", `"a\nb"|"x";`, ""},
		{"csv open quote", csv, "\"a,x\n", "", "unterminated CSV quoted field"},
		{"csv header", options(t, "format", "csv", "header", "true"), "a,b\n1,2\n", `"1"|"2";`, ""},
		{"csv header match", options(t, "format", "csv", "header", "match"), "a,c\n1,2\n", "",
			`column name mismatch in header line field 2: got "c", expected "b"`},
		{"csv escape", options(t, "format", "csv", "escape", "\\"), "\"a\\\"b\",x\n", `"a\"b"|"x";`, ""},
		{"delimiter and null", options(t, "delimiter", "|", "null", "-"), "-|x\n", `NULL|"x";`, ""},
		{"binary", options(t, "format", "binary"),
			signature + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x02\x00\x00\x00\x01a\xff\xff\xff\xff" + "\xff\xff", `"a"|NULL;`, ""},
		{"binary cut off", options(t, "format", "binary"),
			signature + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x02\x00\x00\x00\x01a", "", "unexpected EOF in COPY data"},
		{"binary without end", options(t, "format", "binary"),
			signature + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x02\x00\x00\x00\x01a\xff\xff\xff\xff", `"a"|NULL;`, ""},
		{"not binary", options(t, "format", "binary"), strings.Repeat("x", 30), "", "COPY file signature not recognized"},
	} {
		for _, n := range [...]int{1, 2, 3, 1000} {
			got, err := read(c.o, ab, c.text, n)
			switch {
			case c.error != "":
				if err == nil || err.Error() != c.error {
					t.Errorf("%s in pieces of %d: got %v, want %s", c.name, n, err, c.error)
				}
			case err != nil || got != c.want:
				t.Errorf("%s in pieces of %d: got %s and %v, want %s", c.name, n, got, err, c.want)
			}
		}
	}
}

// Errors include the position in the data, as PostgreSQL's do.
func TestPlaces(t *testing.T) {
	text, csv := options(t), options(t, "format", "csv")
	for _, c := range [...]struct {
		name string
		o    Options
		text string
		want string
	}{
		{"a field is missing", text, "1\tx\n2\n", `COPY t, line 2: "2"`},
		{"a long line", text, "1\tx\n" + strings.Repeat("é", 51) + "é\n", `COPY t, line 2: "` + strings.Repeat("é", 50) + `..."`},
		{"half a character", text, "a" + strings.Repeat("é", 60), `COPY t, line 1: "a` + strings.Repeat("é", 49) + `..."`},
		{"no text", text, "1\tx\n2\t\xe9\n", "COPY t, line 2"},
		{"another end of a line", csv, "1,x\n2,y\r\n", "COPY t, line 2"},
		{"lines within quotes", csv, "1,x\n2,\"a\nb\"\ny\n", `COPY t, line 4: "y"`},
		{"lines within the first row's quotes", csv, "1,\"a\nb\"\ny\n", `COPY t, line 2: "y"`},
		{"an open quote", csv, "1,x\n2,\"a\nb\n", "COPY t, line 4: \"2,\"a\nb\n\""},
	} {
		for _, n := range [...]int{1, 3, 1000} {
			_, err := read(c.o, []string{"a", "b"}, c.text, n)
			if e, _ := dberr.As(err); e == nil || e.Context != c.want {
				t.Errorf("%s in pieces of %d: got %#v, want %s", c.name, n, e, c.want)
			}
		}
	}
}

// A Reader parses the output of a Writer back into the same values.
func TestRoundTrip(t *testing.T) {
	for _, o := range []Options{options(t), options(t, "format", "csv"), options(t, "format", "binary")} {
		b := value.NewBatch([]value.Type{value.Of(value.Text), value.Of(value.Text)}, 3)
		for _, s := range []string{"", "a\tb\n\\", `"q",'`, `\.`, `\N`, "é\r\n"} {
			b.AppendRow([]value.Value{value.NewText(s), {}})
		}
		w := NewWriter(o, []string{"a", "b"}, nil)
		out := w.AppendBegin(nil, []string{"a", "b"})
		for i := range b.N {
			var err error
			if out, err = w.AppendRow(out, b, i); err != nil {
				t.Fatal(err)
			}
		}
		out = w.AppendEnd(out)
		r, _ := NewReader(o, "t", []string{"a", "b"}, 1<<20)
		i := 0
		err := r.Feed(out, true, func(f []Field) error {
			if want := b.Cols[0].At(i).Str(); string(f[0].Data) != want || f[0].Null || !f[1].Null {
				t.Errorf("format %d: got %q, want %q", o.Format, f[0].Data, want)
			}
			i++
			return nil
		})
		if err != nil || i != b.N {
			t.Errorf("format %d: got %d rows and %v", o.Format, i, err)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add("1\tx\n", byte(0), 1)
	f.Add("\"a\",b\n", byte(1), 2)
	f.Add(signature, byte(2), 3)
	f.Fuzz(func(t *testing.T, text string, format byte, n int) {
		o := Options{Format: Format(format % 3)}
		if o.Complete(true, charset.UTF8) != nil || n < 1 {
			return
		}
		whole, err := read(o, []string{"a", "b"}, text, len(text)+1)
		pieces, perr := read(o, []string{"a", "b"}, text, n)
		if (err == nil) != (perr == nil) || err == nil && whole != pieces {
			t.Errorf("whole %s (%v), in pieces %s (%v)", whole, err, pieces, perr)
		}
	})
}
