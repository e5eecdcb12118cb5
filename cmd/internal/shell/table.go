package shell

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/rivo/uniseg"
)

// table is a result to be printed. Every cell is text, and nil means NULL.
type table struct {
	columns []column
	rows    [][][]byte
}

type column struct {
	name string
	oid  uint32
}

// rightAligned reports whether psql right-aligns values of the column's type.
func (c column) rightAligned() bool {
	switch c.oid {
	case 20, 21, 23, 26, 28, 29, 700, 701, 790, 1700:
		return true
	}
	return false
}

// writeAligned prints t as psql does in its aligned format.
func (t *table) writeAligned(w io.Writer, title string) error {
	cells := make([][][]string, len(t.rows)) // row, column, line
	widths := make([]int, len(t.columns))
	names := make([][]string, len(t.columns)) // column, line
	for i, c := range t.columns {
		names[i] = printableLines(c.name)
		for _, line := range names[i] {
			widths[i] = max(widths[i], displayWidth(line))
		}
	}
	for r, row := range t.rows {
		cells[r] = make([][]string, len(row))
		for i, cell := range row {
			cells[r][i] = printableLines(string(cell))
			for _, line := range cells[r][i] {
				widths[i] = max(widths[i], displayWidth(line))
			}
		}
	}
	var b strings.Builder
	if title != "" {
		total := max(0, len(widths)-1)
		for _, n := range widths {
			total += n + 2
		}
		b.WriteString(strings.Repeat(" ", max(0, (total-displayWidth(title))/2)) + title + "\n")
	}
	if len(t.columns) > 0 {
		alignNames(&b, names, widths)
	}
	for i := range t.columns {
		if i > 0 {
			b.WriteByte('+')
		}
		b.WriteString(strings.Repeat("-", widths[i]+2))
	}
	if len(t.columns) == 0 {
		b.WriteString("--")
		cells = nil // psql shows no empty lines
	}
	b.WriteByte('\n')
	for _, row := range cells {
		t.alignRow(&b, row, widths)
	}
	if len(t.rows) == 1 {
		b.WriteString("(1 row)\n\n")
	} else {
		fmt.Fprintf(&b, "(%d rows)\n\n", len(t.rows))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// alignNames prints the centered column names.
func alignNames(b *strings.Builder, names [][]string, widths []int) {
	height := 1
	for _, name := range names {
		height = max(height, len(name))
	}
	for line := range height {
		for i, name := range names {
			text, mark := "", " "
			if line < len(name) {
				text = name[line]
			}
			if line+1 < len(name) {
				mark = "+"
			}
			if i > 0 {
				b.WriteByte('|')
			}
			space := widths[i] - displayWidth(text)
			b.WriteString(" " + strings.Repeat(" ", space/2) + text + strings.Repeat(" ", space-space/2) + mark)
		}
		b.WriteByte('\n')
	}
}

// alignRow prints one row, using as many lines as its tallest cell needs. A + marks a cell that
// continues on the next line.
func (t *table) alignRow(b *strings.Builder, row [][]string, widths []int) {
	height := 1
	for _, cell := range row {
		height = max(height, len(cell))
	}
	for line := range height {
		for i, cell := range row {
			text := ""
			if line < len(cell) {
				text = cell[line]
			}
			space := strings.Repeat(" ", widths[i]-displayWidth(text))
			if i > 0 {
				b.WriteByte('|')
			}
			more := line+1 < len(cell)
			last := i == len(row)-1
			switch {
			case t.columns[i].rightAligned():
				b.WriteString(" " + space + text)
			case last && !more:
				b.WriteString(" " + text)
			default:
				b.WriteString(" " + text + space)
			}
			switch {
			case more:
				b.WriteByte('+')
			case !last:
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
}

func displayWidth(s string) int { return uniseg.StringWidth(s) }

// Line returns s as one line with control characters escaped, so that untrusted text cannot forge
// further lines or control the terminal.
func Line(s string) string { return strings.Join(printableLines(s), `\n`) }

// Message escapes control characters in s and indents every line after the first, so that those
// lines cannot be mistaken for separate messages.
func Message(s string) string { return strings.Join(printableLines(s), "\n        ") }

// printableLines splits s into lines and escapes control characters that could affect a terminal.
func printableLines(s string) []string {
	clean := true
	for i := 0; i < len(s); i++ {
		if s[i] < ' ' || s[i] == 0x7f || s[i] >= utf8.RuneSelf {
			clean = false
			break
		}
	}
	if clean {
		return []string{s}
	}
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		var b strings.Builder
		for _, r := range line {
			switch {
			case r == '\t':
				b.WriteString(strings.Repeat(" ", 8-displayWidth(b.String())%8))
			case r == '\r':
				b.WriteString(`\r`)
			case r < ' ' || r == 0x7f:
				fmt.Fprintf(&b, `\x%02X`, r)
			case r >= 0x80 && r < 0xa0:
				fmt.Fprintf(&b, `\u%04X`, r)
			default:
				b.WriteRune(r)
			}
		}
		lines[i] = b.String()
	}
	return lines
}
