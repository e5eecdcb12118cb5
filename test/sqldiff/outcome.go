package sqldiff

import (
	"fmt"
	"strings"
)

// Outcome is a server's complete response to one statement.
type Outcome struct {
	Params   []uint32 // parameter types, extended protocol
	Results  []Result
	Err      *Message
	Notices  []Message
	TxStatus byte
	Lost     error // the connection broke
}

// Result is the response to one of the commands in a statement.
type Result struct {
	Fields []Field
	Rows   [][][]byte // a nil value is NULL
	Tag    string
	Copy   []byte // what COPY TO STDOUT sent
}

// Field describes one column of a result.
type Field struct {
	Name   string
	Type   uint32
	Typmod int32
	Size   int16
	Format int16
	Table  bool // the column comes directly from a table
	Attr   uint16
}

// Message is an error or a notice.
type Message struct {
	Severity, Code, Text, Detail, Hint string
	Position                           int32
	Schema, Table, Column, Constraint  string
}

// userTypes is the first OID of user-defined types. Their OIDs differ between the servers.
const userTypes = 16384

func (m *Message) String() string {
	if m == nil {
		return "no error"
	}
	s := m.Severity + " " + m.Code + ": " + m.Text
	if m.Position != 0 {
		s += fmt.Sprintf(" (at %d)", m.Position)
	}
	if m.Detail != "" {
		s += "\n\tdetail: " + m.Detail
	}
	if m.Hint != "" {
		s += "\n\thint: " + m.Hint
	}
	return s
}

// maxRowsShown is the maximum number of rows that String prints for a result.
const maxRowsShown = 12

func (o *Outcome) String() string {
	var b strings.Builder
	if len(o.Params) > 0 {
		fmt.Fprintf(&b, "params %v\n", o.Params)
	}
	for _, r := range o.Results {
		for i, f := range r.Fields {
			if i > 0 {
				b.WriteString(" | ")
			}
			fmt.Fprintf(&b, "%s:%d", f.Name, f.Type)
			if f.Typmod != -1 {
				fmt.Fprintf(&b, "(%d)", f.Typmod)
			}
		}
		if r.Fields != nil {
			b.WriteByte('\n')
		}
		for i, row := range r.Rows {
			if i == maxRowsShown {
				fmt.Fprintf(&b, "... %d rows\n", len(r.Rows))
				break
			}
			b.WriteString(rowText(row) + "\n")
		}
		if len(r.Copy) > 0 {
			fmt.Fprintf(&b, "copy: %q\n", r.Copy)
		}
		if r.Tag != "" {
			b.WriteString(r.Tag + "\n")
		}
	}
	for _, n := range o.Notices {
		b.WriteString(n.String() + "\n")
	}
	if o.Err != nil {
		b.WriteString(o.Err.String() + "\n")
	}
	if o.Lost != nil {
		fmt.Fprintf(&b, "connection lost: %v\n", o.Lost)
	}
	return b.String()
}

func rowText(row [][]byte) string {
	var b strings.Builder
	for i, v := range row {
		if i > 0 {
			b.WriteString(" | ")
		}
		switch {
		case v == nil:
			b.WriteString("NULL")
		case isPrintable(v):
			b.Write(v)
		default:
			fmt.Fprintf(&b, "\\x%x", v)
		}
	}
	return b.String()
}

func isPrintable(v []byte) bool {
	for _, c := range v {
		if c < ' ' && c != '\n' && c != '\t' {
			return false
		}
	}
	return true
}
