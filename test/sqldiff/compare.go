package sqldiff

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// Difference describes the differences that Compare found.
type Difference struct {
	Kinds []string // what differs: rows, order, fields, tag, sqlstate, position, notices, ...
	Words bool     // only the wording of a message differs, which is not a failure
}

// Equal reports whether there is no significant difference.
func (d Difference) Equal() bool { return len(d.Kinds) == 0 }

func (d Difference) String() string { return strings.Join(d.Kinds, ", ") }

func (d *Difference) add(kind string) {
	if !slices.Contains(d.Kinds, kind) {
		d.Kinds = append(d.Kinds, kind)
	}
}

// Compare compares NodeDB's answer to s with PostgreSQL's.
func Compare(s *Statement, want, got *Outcome) Difference {
	var d Difference
	if got.Lost != nil || want.Lost != nil {
		d.add("connection")
		return d
	}
	compareError(&d, want.Err, got.Err)
	if s.Clean {
		return d
	}
	if !slices.EqualFunc(want.Params, got.Params, sameType) {
		d.add("params")
	}
	if want.Err != nil && got.Err != nil {
		// The number of rows sent before an error is unspecified.
		want, got = withoutRows(want), withoutRows(got)
	}
	if len(want.Results) != len(got.Results) {
		if (want.Err == nil) == (got.Err == nil) {
			d.add("results")
		}
	} else {
		for i := range want.Results {
			compareResult(&d, s, &want.Results[i], &got.Results[i])
		}
	}
	compareNotices(&d, want.Notices, got.Notices)
	if want.TxStatus != got.TxStatus {
		d.add("transaction")
	}
	return d
}

func withoutRows(o *Outcome) *Outcome {
	c := *o
	c.Results = nil
	for _, r := range o.Results {
		if r.Tag != "" {
			c.Results = append(c.Results, r)
		}
	}
	return &c
}

func compareError(d *Difference, want, got *Message) {
	switch {
	case want == nil && got == nil:
	case want == nil || got == nil:
		d.add("error")
	default:
		if want.Code != got.Code || want.Severity != got.Severity {
			d.add("sqlstate")
		}
		if want.Position != got.Position {
			d.add("position")
		}
		if want.Text != got.Text || want.Detail != got.Detail || want.Hint != got.Hint {
			d.Words = true
		}
	}
}

func compareNotices(d *Difference, want, got []Message) {
	if len(want) != len(got) {
		d.add("notices")
		return
	}
	for i := range want {
		if want[i].Code != got[i].Code || want[i].Severity != got[i].Severity {
			d.add("notices")
		}
		if want[i].Text != got[i].Text {
			d.Words = true
		}
	}
}

// recordType is the OID of the record pseudo-type.
const recordType = 2249

func sameType(a, b uint32) bool { return a == b || a >= userTypes && b >= userTypes }

func compareResult(d *Difference, s *Statement, want, got *Result) {
	if want.Tag != got.Tag {
		d.add("tag")
	}
	if len(want.Fields) != len(got.Fields) {
		d.add("columns")
		return
	}
	for i, w := range want.Fields {
		g := got.Fields[i]
		if w.Name != g.Name {
			d.add("names")
		}
		// In NodeDB a table has no row type, so its rows have type record.
		if w.Type != g.Type && !(w.Type == userTypes && g.Type == recordType && w.Size == -1) {
			d.add("types")
		}
		if w.Typmod != g.Typmod {
			d.add("typmods")
		}
		if w.Size != g.Size {
			d.add("sizes")
		}
		if w.Format != g.Format {
			d.add("formats")
		}
	}
	if !bytes.Equal(want.Copy, got.Copy) && (hasDefinedOrder(s.SQL) && !s.Ties || !sameLines(want.Copy, got.Copy)) {
		d.add("copy")
	}
	normalizeTypeOIDs(want)
	normalizeTypeOIDs(got)
	if sameRows(want.Rows, got.Rows) {
		return
	}
	if !sameRows(sortedRows(want.Rows), sortedRows(got.Rows)) {
		d.add("rows")
	} else if hasDefinedOrder(s.SQL) && !s.Ties {
		d.add("order")
	}
}

func sameLines(a, b []byte) bool {
	x, y := strings.Split(string(a), "\n"), strings.Split(string(b), "\n")
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}

func sameRows(a, b [][][]byte) bool {
	return slices.EqualFunc(a, b, func(x, y [][]byte) bool {
		return slices.EqualFunc(x, y, func(v, w []byte) bool {
			return (v == nil) == (w == nil) && bytes.Equal(v, w)
		})
	})
}

func sortedRows(rows [][][]byte) [][][]byte {
	keys := make(map[*[]byte]string, len(rows))
	out := make([][][]byte, 0, len(rows))
	for _, r := range rows {
		if len(r) > 0 {
			key := ""
			for _, v := range r {
				key += fmt.Sprintf("%t%q ", v == nil, v)
			}
			keys[&r[0]] = key
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(x, y [][]byte) int {
		if len(x) == 0 || len(y) == 0 {
			return len(x) - len(y)
		}
		return strings.Compare(keys[&x[0]], keys[&y[0]])
	})
	return out
}

// hasDefinedOrder reports whether the rows of a statement have a defined order. That is the case if it has
// a top-level ORDER BY, or is an INSERT of VALUES.
func hasDefinedOrder(sql string) bool {
	depth, upper := 0, strings.ToUpper(sql)
	var quote byte
	for i := 0; i < len(upper); i++ {
		c := upper[i]
		switch {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
		case c == '(':
			depth++
		case c == ')':
			depth--
		case depth == 0 && c == 'O' && strings.HasPrefix(upper[i:], "ORDER BY"):
			return true
		case depth == 0 && strings.HasPrefix(upper, "INSERT") && strings.HasPrefix(upper[i:], "VALUES"):
			return true
		}
	}
	return strings.HasPrefix(upper, "COPY") && strings.Contains(upper, "ORDER BY")
}
