package lineprotocol

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// parseAll returns a description of each line by its number, and checks the invariants of chunks.
func parseAll(t testing.TB, src io.Reader, o Options) (lines map[int64]string, rejected int, err error) {
	lines = map[int64]string{}
	err = Read(src, o, func(c *Chunk) error {
		points := 0
		for _, m := range c.Measurements {
			if _, err := series.DecodePoints(m.Points.Append(nil)); err != nil || len(m.Lines) != m.Points.Len() {
				t.Fatalf("measurement %q is malformed: %v", m.Name, err)
			}
			for row, line := range m.Lines {
				lines[line] = describeRow(m, row)
				points++
			}
		}
		if points != c.Points {
			t.Fatalf("the chunk has %d points but reports %d", points, c.Points)
		}
		for _, r := range c.Rejections {
			lines[r.Line] = "rejected: " + r.Reason
		}
		rejected += c.Rejected
		return nil
	})
	return lines, rejected, err
}

func describeRow(m *Measurement, row int) string {
	p, tags, fields := &m.Points, map[string]string{}, map[string]string{}
	for column, v := range p.Series[p.SeriesOf[row]].All() {
		tags[p.Names[column]] = v
	}
	for i, column := range p.Columns {
		switch v := p.Fields[i].At(row); v.Kind() {
		case value.Float8:
			fields[p.Names[column]] = describeFloat(v.Float())
		case value.Int8:
			fields[p.Names[column]] = fmt.Sprint(v.Int(), "i")
		case value.Bool:
			fields[p.Names[column]] = fmt.Sprint(v.Bool())
		case value.Text:
			fields[p.Names[column]] = strconv.Quote(v.Str())
		}
	}
	return describePoint(m.Name, tags, fields, p.Times[row])
}

// describeFloat hides the sign of zero, which the reference corpus does not record.
func describeFloat(x float64) string {
	if x == 0 {
		return "0"
	}
	return strconv.FormatFloat(x, 'g', -1, 64)
}

func describePoint(name string, tags, fields map[string]string, time int64) string {
	return strings.ReplaceAll(fmt.Sprintf("%s %v %v %d", name, tags, fields, time), "map[", "[")
}

func listLines(lines map[int64]string) (text string) {
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		text += fmt.Sprintf("%d: %s\n", line, lines[line])
	}
	return text
}

var examples = []struct{ name, input, want string }{
	{"all types", `m,b=2,a=1 f=1.5,i=-3i,u=4u,b=T,s="x" 5`, `1: m [a:1 b:2] [b:true f:1.5 i:-3i s:"x" u:4i] 5` + "\n"},
	{"escapes", `a\ b=,t\==x\,y\z f\ g="\"\\\n\q"`, `1: a b= [t=:x,y\z] [f g:"\"\\\n\\q"] 7` + "\n"},
	{"untidy file", "\xef\xbb\xbfm v=1 1\r\n\r\n  \n# note\r\nm v=2 2", "1: m [] [v:1] 1\n5: m [] [v:2] 2\n"},
	{"fields that come and go", "m a=1 1\nm b=2 2\nm a=3i 3\n", "1: m [] [a:1] 1\n2: m [] [b:2] 2\n3: m [] [a:3i] 3\n"},
	{"repeated field", `m a=1,a=2,b="x",b=3i 1`, "1: m [] [a:2 b:3i] 1\n"},
	{"string with newlines", "m s=\"a\nb\" 1\nm v=1 2\n", "1: m [] [s:\"a\\nb\"] 1\n3: m [] [v:1] 2\n"},
	{"bad line with such a string", "m v=x,s=\"a\nm v=9\n\" 1\nm v=1 2\n",
		"1: rejected: field \"v\" has an invalid value; a string needs double quotes\n4: m [] [v:1] 2\n"},
	{"missing quote", "m s=\"a\nm v=1 2\n", "1: rejected: the string of field \"s\" has no closing quote\n2: m [] [v:1] 2\n"},
	{"missing quote before another string", "m s=\"a\nm s=\"b\" 2\n",
		"1: rejected: the string of field \"s\" has a missing or misplaced quote\n2: m [] [s:\"b\"] 2\n"},
	{"bad lines", "m\nm,t v=1\nm,t=1,t=2 v=1\nm v=\nm v=1 x\nm v=9223372036854775808i\nm v=1 1\n", `1: rejected: the line has no fields
2: rejected: tag "t" is not followed by "="
3: rejected: tag "t" is repeated
4: rejected: field "v" has no value
5: rejected: invalid timestamp "x"
6: rejected: the number in field "v" is out of range
7: m [] [v:1] 1
`},
}

func TestExamples(t *testing.T) {
	for _, c := range examples {
		for _, src := range []io.Reader{strings.NewReader(c.input), iotest.OneByteReader(strings.NewReader(c.input))} {
			lines, _, err := parseAll(t, src, Options{Now: time.Unix(0, 7)})
			if got := listLines(lines); got != c.want || err != nil {
				t.Errorf("%s: got %v\n%swant\n%s", c.name, err, got, c.want)
			}
		}
	}
}

func TestRejectedLineAddsNoNames(t *testing.T) {
	p := NewParser(Options{})
	p.Fill(strings.NewReader("m,a=1,b=2 v=1\nm,b=2,a=1 v=2\nm,c=1 w=1 x\nm,d=1 w=1," + strings.Repeat("n", 64) + "=1\nother v=\n"))
	c := p.Take()
	if m := c.Measurements[0]; len(c.Measurements) != 1 || len(m.Points.Series) != 1 || !slices.Equal(m.Points.Names, []string{"a", "b", "v"}) {
		t.Errorf("got %d measurements, the first with %+v", len(c.Measurements), m.Points)
	}
}

func TestLineThatWasCutOffIsNotStored(t *testing.T) {
	src := io.MultiReader(strings.NewReader("m v=1 1\nm v=12"), iotest.ErrReader(io.ErrUnexpectedEOF))
	lines, _, err := parseAll(t, src, Options{})
	if got := listLines(lines); got != "1: m [] [v:1] 1\n" || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v\n%s", err, got)
	}
}

func TestOverlongLinesCostNoOtherLine(t *testing.T) {
	const after = MaxLineBytes / 4
	input := "m s=\"" + strings.Repeat("x", 3*MaxLineBytes) + "\"\nm s=\"open\n" + strings.Repeat("m v=1 1\n", after)
	lines, rejected, err := parseAll(t, strings.NewReader(input), Options{})
	if err != nil || rejected != 2 || len(lines) != 2+after || !strings.Contains(lines[1], "longer than 1 MiB") || lines[2+after] == "" {
		t.Errorf("got %d lines, %d rejected, %v; line 1 is %s", len(lines), rejected, err, lines[1])
	}
}

// Every field has a cell in every row, so sparse lines take far more memory than their text.
func TestChunksAreBounded(t *testing.T) {
	var input bytes.Buffer
	input.WriteString(strings.Repeat("m v=1\n", 50_000))
	for i := range 5000 {
		fmt.Fprintf(&input, "m f%d=1\nm%d v=1\n", i, i%300)
	}
	points := 0
	err := Read(&input, Options{}, func(c *Chunk) error {
		size := 0
		for _, m := range c.Measurements {
			size += m.Points.Bytes()
		}
		if points += c.Points; size > ChunkBytes*11/10 || len(c.Measurements) > maxMeasurements {
			t.Errorf("a chunk has %d bytes and %d measurements", size, len(c.Measurements))
		}
		return nil
	})
	if err != nil || points != 60_000 {
		t.Errorf("got %d points, %v", points, err)
	}
}

func hostLines(lines, hosts int) (text []byte) {
	for i := range lines {
		text = fmt.Appendf(text, "cpu,host=host_%d", i%hosts)
		for tag := range 9 {
			text = fmt.Appendf(text, ",tag_%d=value_%d", tag, i%hosts%(tag+2))
		}
		for f, separator := range " ,,,,,,,,," {
			text = fmt.Appendf(text, "%cusage_%d=%d.%d", separator, f, i%100, f)
		}
		text = fmt.Appendf(text, " %d\n", 1_700_000_000_000_000_000+i)
	}
	return text
}

func TestLinesNeedNoAllocations(t *testing.T) {
	const lines = 10_000
	for _, hosts := range []int{10, lines} {
		text := hostLines(lines, hosts)
		if n := testing.AllocsPerRun(1, func() { Read(bytes.NewReader(text), Options{}, func(*Chunk) error { return nil }) }); n > lines/5 {
			t.Errorf("%d lines of %d series took %v allocations", lines, hosts, n)
		}
	}
}

func BenchmarkRead(b *testing.B) {
	text := hostLines(5000, 100)
	b.SetBytes(int64(len(text)))
	b.ReportAllocs()
	for b.Loop() {
		Read(bytes.NewReader(text), Options{}, func(*Chunk) error { return nil })
	}
}

// FuzzRead checks that the result does not depend on how the input is split into reads.
func FuzzRead(f *testing.F) {
	for _, c := range examples {
		f.Add([]byte(c.input))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		whole, rejected, _ := parseAll(t, bytes.NewReader(input), Options{})
		split, rejectedSplit, _ := parseAll(t, iotest.OneByteReader(bytes.NewReader(input)), Options{})
		if !maps.Equal(whole, split) || rejected != rejectedSplit {
			t.Errorf("in one read:\n%sbyte by byte:\n%s", listLines(whole), listLines(split))
		}
	})
}
