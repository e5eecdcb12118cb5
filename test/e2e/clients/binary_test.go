package clients

import "testing"

// Object identifier types are sent as names in text format, and as OIDs in binary format, as
// drivers expect.
func TestObjectsInBinary(t *testing.T) {
	c := connect(t, start(t))
	const sql = "SELECT 'pg_class'::regclass, 'int4'::regtype, typinput, 'pg_am'::regclass FROM pg_type WHERE oid = 23"
	for _, f := range []struct {
		formats []int16
		want    string
	}{
		{nil, "pg_class integer int4in pg_am"},
		{[]int16{1}, "\x00\x00\x04\xeb \x00\x00\x00\x17 \x00\x00\x00* \x00\x00\n)"},
		{[]int16{0, 1, 0, 1}, "pg_class \x00\x00\x00\x17 int4in \x00\x00\n)"},
	} {
		r := c.ExecParams(t.Context(), sql, nil, nil, nil, f.formats).Read()
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		got := ""
		for i, v := range r.Rows[0] {
			if i > 0 {
				got += " "
			}
			got += string(v)
		}
		if got != f.want {
			t.Errorf("formats %v: got %q, want %q", f.formats, got, f.want)
		}
	}
}
