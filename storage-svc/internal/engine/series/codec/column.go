package codec

import (
	"slices"

	"nodedb.internal/services/sql/value"
)

// Class says how the values of a column are represented. Classes are stored, so their numbers never change.
type Class uint8

const (
	Int   Class = 1 // an integer, a boolean or a timestamp
	Float Class = 2 // the bit pattern of a float64
	Text  Class = 3
)

// ClassOf returns the class that stores a kind. The catalog permits no other kinds for fields.
func ClassOf(kind value.Kind) Class {
	switch {
	case kind == value.Float4 || kind == value.Float8:
		return Float
	case kind.IsFixed():
		return Int
	}
	return Text
}

// Valid reports whether c is a known class.
func (c Class) Valid() bool { return c >= Int && c <= Text }

// Column holds the decoded values of one field. A Text column uses Cells, and the others use Values.
type Column struct {
	Class  Class
	Values []int64
	Cells  []string
	// Nulls has an element for each row. It may be empty if no row is NULL.
	Nulls []bool
}

// Len returns the number of rows.
func (c *Column) Len() int { return len(c.Values) + len(c.Cells) }

// IsNull reports whether row i is NULL.
func (c *Column) IsNull(i int) bool { return len(c.Nulls) > 0 && c.Nulls[i] }

// Reset empties the column and keeps its memory.
func (c *Column) Reset(class Class) {
	clear(c.Cells)
	c.Class, c.Values, c.Cells, c.Nulls = class, c.Values[:0], c.Cells[:0], c.Nulls[:0]
}

// Slice returns the rows [from, to) without copying them.
func (c *Column) Slice(from, to int) Column {
	part := Column{Class: c.Class}
	if c.Class == Text {
		part.Cells = c.Cells[from:to]
	} else {
		part.Values = c.Values[from:to]
	}
	if len(c.Nulls) > 0 {
		part.Nulls = c.Nulls[from:to]
	}
	return part
}

// PadTo appends NULLs until the column has n rows.
func (c *Column) PadTo(n int) {
	old := c.Len()
	if old >= n {
		return
	}
	c.Nulls = padTo(padTo(c.Nulls, old, false), n, true)
	if c.Class == Text {
		c.Cells = padTo(c.Cells, n, "")
	} else {
		c.Values = padTo(c.Values, n, 0)
	}
}

// Gather appends the given rows of src, which has the same class.
func (c *Column) Gather(src *Column, rows []int32) {
	if len(src.Nulls) > 0 {
		c.Nulls = Gather(padTo(c.Nulls, c.Len(), false), src.Nulls, rows)
	} else if len(c.Nulls) > 0 {
		c.Nulls = padTo(c.Nulls, c.Len()+len(rows), false)
	}
	if c.Class == Text {
		c.Cells = Gather(c.Cells, src.Cells, rows)
	} else {
		c.Values = Gather(c.Values, src.Values, rows)
	}
}

// Load replaces the column by the given rows of a vector.
func (c *Column) Load(vec *value.Vec, rows []int32) {
	c.Reset(ClassOf(vec.Type.Kind))
	for i, row := range rows {
		if vec.IsNull(int(row)) {
			c.Nulls = padTo(c.Nulls, len(rows), false)
			c.Nulls[i] = true
		}
	}
	if c.Class != Text {
		c.Values = Gather(c.Values, vec.Fixed(), rows)
		return
	}
	for _, row := range rows {
		c.Cells = append(c.Cells, vec.At(int(row)).Str())
	}
}

// Value returns row i as a value of a kind that the column's class stores.
func (c *Column) Value(i int, kind value.Kind) value.Value {
	switch {
	case c.IsNull(i):
		return value.Value{}
	case c.Class == Text:
		return value.NewString(kind, c.Cells[i])
	}
	return value.NewInt(kind, c.Values[i])
}

// Gather appends the elements of src at the given positions to dst.
func Gather[T any](dst, src []T, rows []int32) []T {
	start := len(dst)
	if start+len(rows) > cap(dst) {
		// Doubling copies a large column far less often than append does.
		dst = slices.Grow(dst, max(len(rows), start))
	}
	dst = dst[:start+len(rows)]
	for i, row := range rows {
		dst[start+i] = src[row]
	}
	return dst
}

// padTo appends filler until s has n elements.
func padTo[T any](s []T, n int, filler T) []T {
	for len(s) < n {
		s = append(s, filler)
	}
	return s
}

const (
	nullsFlag   = 1
	summaryFlag = 2
)

// AppendColumn appends a column. With summarize it also stores a Summary, provided that the
// column is numeric, has no NULLs and is large enough to be worth the space.
func (e *Encoder) AppendColumn(dst []byte, c *Column, summarize bool) []byte {
	if c.Len() == 0 || len(c.Nulls) > 0 && !slices.Contains(c.Nulls, false) {
		return dst
	}
	start, values := len(dst), c.Values
	dst = append(dst, 0)
	if slices.Contains(c.Nulls, true) {
		dst[start] = nullsFlag
		e.nulls, e.present = Resize(e.nulls, c.Len()), e.present[:0]
		for i, null := range c.Nulls {
			e.nulls[i] = 0
			if null {
				e.nulls[i] = 1
			} else if c.Class != Text {
				e.present = append(e.present, c.Values[i])
			}
		}
		dst, values = e.AppendInts(dst, e.nulls), e.present
	}
	switch c.Class {
	case Int:
		dst = e.AppendInts(dst, values)
	case Float:
		dst = e.appendFloats(dst, values)
	default:
		return e.appendStrings(dst, c)
	}
	if summarize && dst[start] == 0 && len(dst)-start > summaryBytes {
		if summary, ok := encodeSummary(c); ok {
			dst[start] = summaryFlag
			dst = slices.Insert(dst, start+1, summary[:]...)
		}
	}
	return dst
}

// DecodeColumn replaces c by the column that p holds. The column does not refer to p.
func (d *Decoder) DecodeColumn(c *Column, p []byte, class Class, rows int) error {
	c.Reset(class)
	if len(p) == 0 {
		c.PadTo(rows)
		return nil
	}
	d.Reset(p)
	present := rows
	switch flags := d.Byte(); flags {
	case summaryFlag:
		d.Bytes(summaryBytes)
	case nullsFlag:
		d.nulls, c.Nulls = Resize(d.nulls, rows), Resize(c.Nulls, rows)
		d.Ints(d.nulls)
		for i, null := range d.nulls {
			if c.Nulls[i] = null != 0; null != 0 {
				present--
			}
		}
	default:
		d.Require(flags == 0)
	}
	if class == Text {
		c.Cells = Resize(c.Cells, rows)
		d.readStrings(c.Cells[:present])
		spreadAroundNulls(c.Cells, c.Nulls, present)
		return d.Finish()
	}
	c.Values = Resize(c.Values, rows)
	if class == Float {
		d.readFloats(c.Values[:present])
	} else {
		d.Ints(c.Values[:present])
	}
	spreadAroundNulls(c.Values, c.Nulls, present)
	return d.Finish()
}

// spreadAroundNulls moves the first present elements of s to the rows that are not NULL, and zeroes the others.
func spreadAroundNulls[T any](s []T, nulls []bool, present int) {
	var zero T
	for i := len(nulls) - 1; i >= present; i-- {
		if nulls[i] {
			s[i] = zero
		} else {
			present--
			s[i] = s[present]
		}
	}
}
