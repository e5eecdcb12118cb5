package shell

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// Format is an output format for results.
type Format string

// These are the output formats.
const (
	Aligned Format = "aligned"
	CSV     Format = "csv"
	JSON    Format = "json"
)

// ParseFormat returns the Format with the given name, or an error if there is none.
func ParseFormat(s string) (Format, error) {
	switch f := Format(s); f {
	case Aligned, CSV, JSON:
		return f, nil
	}
	return "", fmt.Errorf("output format %q: want aligned, csv or json", s)
}

// writeCSV prints t with a header row, as in RFC 4180 but with \n line endings. NULL is an empty
// field, and the empty string is "".
func (t *table) writeCSV(w io.Writer) error {
	b := bufio.NewWriter(w)
	for i, c := range t.columns {
		if i > 0 {
			b.WriteByte(',')
		}
		writeCSVField(b, c.name)
	}
	b.WriteByte('\n')
	for _, row := range t.rows {
		for i, cell := range row {
			if i > 0 {
				b.WriteByte(',')
			}
			if cell != nil {
				writeCSVField(b, string(cell))
			}
		}
		b.WriteByte('\n')
	}
	return b.Flush()
}

// copyEndMarker ends the data of COPY FROM when it stands unquoted on a line of its own.
const copyEndMarker = `\.`

func writeCSVField(b *bufio.Writer, s string) {
	if s != "" && s != copyEndMarker && !strings.ContainsAny(s, ",\"\r\n") && s[0] != ' ' && s[len(s)-1] != ' ' {
		b.WriteString(s)
		return
	}
	b.WriteByte('"')
	b.WriteString(strings.ReplaceAll(s, `"`, `""`))
	b.WriteByte('"')
}

// writeJSON prints t as an array of objects, one per line. Numbers, booleans and JSON keep their
// types, and all other values become strings.
func (t *table) writeJSON(w io.Writer) error {
	names := make([][]byte, len(t.columns))
	for i, c := range t.columns {
		names[i] = jsonString(c.name)
	}
	b := bufio.NewWriter(w)
	b.WriteByte('[')
	for r, row := range t.rows {
		if r > 0 {
			b.WriteByte(',')
		}
		b.WriteString("\n{")
		for i, cell := range row {
			if i > 0 {
				b.WriteByte(',')
			}
			b.Write(names[i])
			b.WriteByte(':')
			b.Write(t.columns[i].encodeJSON(cell))
		}
		b.WriteByte('}')
	}
	if len(t.rows) > 0 {
		b.WriteByte('\n')
	}
	b.WriteString("]\n")
	return b.Flush()
}

func (c column) encodeJSON(cell []byte) []byte {
	if cell == nil {
		return []byte("null")
	}
	switch c.oid {
	case 16: // bool
		if string(cell) == "t" {
			return []byte("true")
		}
		return []byte("false")
	case 20, 21, 23, 26, 700, 701, 1700, 114, 3802: // numbers, json, jsonb
		if json.Valid(cell) { // NaN and Infinity are not valid JSON.
			var out bytes.Buffer
			if json.Compact(&out, cell) == nil {
				return out.Bytes()
			}
		}
	}
	return jsonString(string(cell))
}

func jsonString(s string) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil {
		return []byte(`""`) // unreachable, because a string always encodes
	}
	return bytes.TrimRight(b.Bytes(), "\n")
}
