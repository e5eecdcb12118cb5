package lineprotocol

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

const (
	// MaxRejections limits the rejected lines that a chunk describes.
	MaxRejections = 100

	maxMeasurements = 256
	// These constants estimate memory. A row has a series, a time and a line number.
	rowBytes, cellBytes, entryBytes = 20, 8, 96
)

// Chunk holds consecutive lines of the input. Each of them that is neither blank nor a comment is
// counted in Points or in Rejected.
type Chunk struct {
	// Measurements are in the order of their first lines. Each has at least one row.
	Measurements []*Measurement
	// Points is the number of rows in all Measurements.
	Points int
	// Rejected counts the lines that could not be parsed, and Rejections describes the first ones.
	Rejected   int
	Rejections []Rejection
}

// Measurement holds the points of a chunk that belong to one collection, in the order of their lines.
type Measurement struct {
	Name   string
	Points series.Points
	// Lines has the line number of each row. The first line of the input is line 1.
	Lines []int64
}

// Rejection names a line that was not accepted.
type Rejection struct {
	Line   int64
	Code   dberr.Code
	Reason string
}

// builder collects a Chunk.
type builder struct {
	Chunk
	full  bool
	bytes int

	byName map[string]*table
	byKey  map[string]seriesRef // by scanner.key
	// text holds the keys and the Tags of all series, so that a series needs no allocation.
	text strings.Builder

	numberedTags []numberedTag
	encodedTags  []byte
}

// table is a Measurement while it is being built. Its field vectors may be shorter than its rows.
type table struct {
	Measurement
	columns map[string]*column
	series  map[series.Tags]int32
	// lastFields and lastTags are the columns of the last line, which the next one usually repeats.
	lastFields, lastTags []*column
}

// column has the uses of one name in a table. Positions are stored plus 1, so that 0 means unused.
type column struct {
	name     string
	tag      uint32               // position in Names
	fields   [len(fieldKinds)]int // positions in Fields
	lastLine int64                // the last line that set the field
}

type seriesRef struct {
	table    *table
	position int32
	tags     int
}

type numberedTag struct {
	id    uint32
	value []byte
}

func (b *builder) rejectLine(line int64, why problem) {
	if b.Rejected++; len(b.Rejections) < MaxRejections {
		b.Rejections = append(b.Rejections, Rejection{Line: line, Code: dberr.InvalidTextRepresentation, Reason: why.String()})
	}
}

// addLine appends the scanned line as a row. It checks everything first, because a line that is
// rejected must not add a column or a series. It returns false if the line needs a new chunk.
func (b *builder) addLine(s *scanner, line int64) (fits bool, _ problem) {
	ref, known := b.byKey[string(s.key)]
	newNames := 0
	if !known {
		if bad := s.scanKey(); bad.format != "" {
			return true, bad
		}
		ref = seriesRef{table: b.byName[string(s.measurement)], tags: len(s.tags)}
		for i := range s.tags {
			if c := ref.table.findTag(i, s.tags[i].name); c == nil || c.tag == 0 {
				newNames++
			}
		}
	}
	if ref.tags+len(s.fields) > MaxColumns {
		return true, tooManyColumns
	}
	for i := range s.fields {
		f := &s.fields[i]
		if f.column = ref.table.findField(i, f.name); f.column == nil {
			if bad := checkName(f.name); bad.format != "" {
				return true, bad
			}
		}
		if f.column == nil || f.column.fields[f.kind] == 0 {
			newNames++
		}
	}
	if !b.hasRoom(ref.table, newNames) {
		b.full = true
		return false, problem{}
	}
	if !known {
		ref = b.addSeries(s, ref)
	}
	b.addRow(s, ref, line)
	return true, problem{}
}

// hasRoom reports whether the chunk can take a row that adds names to a table. A new field has a
// cell in every earlier row, so a single line could otherwise multiply the size of the chunk.
func (b *builder) hasRoom(t *table, newNames int) bool {
	if t == nil {
		return len(b.Measurements) < maxMeasurements && b.bytes < ChunkBytes
	}
	return len(t.Points.Names)+newNames <= MaxColumns && b.bytes+newNames*cellBytes*len(t.Lines) < ChunkBytes
}

func (t *table) findField(position int, name []byte) *column {
	if t == nil {
		return nil
	}
	return t.findColumn(&t.lastFields, position, name)
}

func (t *table) findTag(position int, name []byte) *column {
	if t == nil {
		return nil
	}
	return t.findColumn(&t.lastTags, position, name)
}

// findColumn returns the column with a name, or nil. It first tries the column that the last line
// had at the same position.
func (t *table) findColumn(last *[]*column, position int, name []byte) *column {
	for len(*last) <= position {
		*last = append(*last, nil)
	}
	c := (*last)[position]
	if c == nil || c.name != string(name) {
		c = t.columns[string(name)]
		(*last)[position] = c
	}
	return c
}

func (b *builder) ensureColumn(t *table, name []byte) *column {
	c := t.columns[string(name)]
	if c == nil {
		c = &column{name: string(name)}
		t.columns[c.name] = c
		b.bytes += 2*entryBytes + len(name)
	}
	return c
}

// addSeries registers the scanned key. Keys that differ only in the order of their tags get the
// same series.
func (b *builder) addSeries(s *scanner, ref seriesRef) seriesRef {
	if b.byName == nil {
		b.byName, b.byKey = map[string]*table{}, map[string]seriesRef{}
	}
	t := ref.table
	if t == nil {
		t = &table{Measurement: Measurement{Name: string(s.measurement)}, columns: map[string]*column{}, series: map[series.Tags]int32{}}
		ref.table, b.byName[t.Name], b.Measurements = t, t, append(b.Measurements, &t.Measurement)
	}
	b.numberedTags, b.encodedTags = b.numberedTags[:0], b.encodedTags[:0]
	for i, tag := range s.tags {
		c := t.findTag(i, tag.name)
		if c == nil {
			c = b.ensureColumn(t, tag.name)
		}
		if c.tag == 0 {
			t.Points.Names = append(t.Points.Names, c.name)
			c.tag = uint32(len(t.Points.Names))
		}
		b.numberedTags = append(b.numberedTags, numberedTag{c.tag - 1, tag.value})
	}
	slices.SortFunc(b.numberedTags, func(x, y numberedTag) int { return cmp.Compare(x.id, y.id) })
	for _, tag := range b.numberedTags {
		b.encodedTags = series.AppendTag(b.encodedTags, tag.id, tag.value)
	}
	var listed bool
	if ref.position, listed = t.series[series.Tags(b.encodedTags)]; !listed {
		tags := series.Tags(b.copyString(b.encodedTags))
		ref.position = int32(len(t.Points.Series))
		t.series[tags], t.Points.Series = ref.position, append(t.Points.Series, tags)
	}
	b.byKey[b.copyString(s.key)] = ref
	b.bytes += entryBytes
	return ref
}

// copyString returns a copy of text that shares its allocation with other strings of the chunk.
func (b *builder) copyString(text []byte) string {
	if b.text.Cap()-b.text.Len() < len(text) {
		size := max(len(text), min(2*b.text.Cap(), readBytes), 256)
		b.text.Reset()
		b.text.Grow(size)
	}
	b.text.Write(text)
	b.bytes += len(text)
	return b.text.String()[b.text.Len()-len(text):]
}

func (b *builder) addRow(s *scanner, ref seriesRef, line int64) {
	t := ref.table
	p, row := &t.Points, len(t.Lines)
	// New fields are added in the order of the line, which becomes the order of the columns.
	for i := range s.fields {
		f := &s.fields[i]
		if f.column == nil {
			f.column = b.ensureColumn(t, f.name)
		}
		if f.column.fields[f.kind] == 0 && !repeatedWithOtherKind(s.fields[i:]) {
			p.Columns, p.Names = append(p.Columns, uint32(len(p.Names))), append(p.Names, f.column.name)
			p.Fields = append(p.Fields, value.NewVec(value.Of(fieldKinds[f.kind]), row))
			f.column.fields[f.kind] = len(p.Fields)
			b.bytes += cellBytes * row
		}
	}
	// The values are taken from the end, because the last value of a repeated field wins.
	for i := len(s.fields) - 1; i >= 0; i-- {
		f := &s.fields[i]
		if f.column.lastLine == line {
			continue
		}
		f.column.lastLine = line
		vec := &p.Fields[f.column.fields[f.kind]-1]
		padWithNulls(vec, row)
		vec.Append(f.value)
		if f.kind == textField {
			b.bytes += len(f.value.Str())
		}
	}
	p.SeriesOf, p.Times, t.Lines = append(p.SeriesOf, ref.position), append(p.Times, s.time), append(t.Lines, line)
	b.bytes += rowBytes + cellBytes*len(p.Fields)
	b.Points++
}

// repeatedWithOtherKind reports whether a later value of another type replaces the first field.
func repeatedWithOtherKind(fields []field) bool {
	for i := len(fields) - 1; i > 0; i-- {
		if string(fields[i].name) == string(fields[0].name) {
			return fields[i].kind != fields[0].kind
		}
	}
	return false
}

func padWithNulls(vec *value.Vec, rows int) {
	for vec.Len() < rows {
		vec.Append(value.Value{})
	}
}

// finish returns the chunk and empties the builder.
func (b *builder) finish() *Chunk {
	chunk := b.Chunk
	for _, m := range chunk.Measurements {
		for i := range m.Points.Fields {
			padWithNulls(&m.Points.Fields[i], len(m.Lines))
		}
	}
	b.Chunk, b.full, b.bytes, b.byName, b.byKey = Chunk{}, false, 0, nil, nil
	b.text.Reset()
	return &chunk
}
