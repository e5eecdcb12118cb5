package value

import (
	"encoding/binary"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/jsonscan"
)

// JSONBuilder builds a JSONB value from its parts in document order: BeginObject, Key, a value, and
// so on until End. Keys may come in any order, and the last duplicate wins. Done reports any misuse
// or exceeded limit. The zero JSONBuilder is ready to use, and can be reused after Done.
type JSONBuilder struct {
	buf    []byte      // finished nodes of the open containers, one after the other
	keys   []byte      // keys of the open objects
	ents   []jsonEntry // members of the open objects
	ends   []uint32    // where in buf the elements of the open arrays end
	frames []jsonFrame
	tmp    []byte
	zeros  int // zeros implied by large exponents so far
	err    error

	limited bool // whether limit applies
	limit   decodeLimit
}

// jsonEntry is a member of an open object: its key in keys, and its finished value in buf.
type jsonEntry struct {
	key, keyEnd uint32
	start, end  uint32
}

// The sizes of the elements of JSONBuilder.ents and JSONBuilder.ends.
const jsonEntrySize, jsonEndSize = 16, 4

type jsonFrame struct {
	object              bool
	keyed               bool // a key has been added but not yet its value
	ent, end, buf, keys int  // where the container's parts begin
}

// beginValue prepares the builder for the next value.
func (b *JSONBuilder) beginValue() {
	if len(b.frames) == 0 {
		if len(b.buf) > 0 {
			b.fail("two values at the root")
		}
		return
	}
	if f := &b.frames[len(b.frames)-1]; f.object {
		if !f.keyed {
			b.fail("value without a key")
		}
		f.keyed = false
	}
}

// endValue finishes the value that was started with begin.
func (b *JSONBuilder) endValue(start int) {
	if b.err != nil {
		return
	}
	if len(b.buf)+len(b.keys) > maxJSONBytes {
		b.err = dberr.New(dberr.ProgramLimitExceeded,
			"total size of jsonb elements exceeds the maximum of %d bytes", maxJSONBytes)
		return
	}
	written := len(b.buf) - start
	switch {
	case len(b.frames) == 0:
	case b.frames[len(b.frames)-1].object:
		e := &b.ents[len(b.ents)-1]
		e.start, e.end = uint32(start), uint32(len(b.buf))
		written += jsonEntrySize + int(e.keyEnd-e.key)
	default:
		b.ends = append(b.ends, uint32(len(b.buf)))
		written += jsonEndSize
	}
	if b.limited {
		b.err = b.limit.recordWrite(written, len(b.buf)+len(b.keys)+jsonEntrySize*len(b.ents)+jsonEndSize*len(b.ends))
	}
}

func (b *JSONBuilder) fail(what string) {
	if b.err == nil {
		b.err = dberr.New(dberr.Internal, "json builder: %s", what)
	}
}

func (b *JSONBuilder) addScalar(parts ...string) {
	b.beginValue()
	start := len(b.buf)
	for _, p := range parts {
		b.buf = append(b.buf, p...)
	}
	b.endValue(start)
}

// Null adds a null.
func (b *JSONBuilder) Null() { b.addScalar("n") }

// Bool adds a boolean.
func (b *JSONBuilder) Bool(x bool) {
	if x {
		b.addScalar("t")
	} else {
		b.addScalar("f")
	}
}

// Str adds a string.
func (b *JSONBuilder) Str(s string) { b.addScalar("s", s) }

// Number adds a Numeric; it must be finite.
func (b *JSONBuilder) Number(v Value) {
	if !NumericIsFinite(v) {
		b.fail("number is not finite")
		return
	}
	b.beginValue()
	start := len(b.buf)
	b.buf = appendCell(append(b.buf, tagNumber), v)
	b.endValue(start)
}

// Int adds an integer.
func (b *JSONBuilder) Int(n int64) { b.Number(NumericFromInt64(n)) }

// Node adds a copy of n, or a null if n is absent.
func (b *JSONBuilder) Node(n Node) {
	if n.b == "" {
		b.Null()
		return
	}
	b.addScalar(n.b)
}

// Key adds the key of the value that comes next.
func (b *JSONBuilder) Key(k string) {
	if len(b.frames) == 0 || !b.frames[len(b.frames)-1].object || b.frames[len(b.frames)-1].keyed {
		b.fail("key outside an object")
		return
	}
	b.frames[len(b.frames)-1].keyed = true
	at := len(b.keys)
	b.keys = append(b.keys, k...)
	b.ents = append(b.ents, jsonEntry{key: uint32(at), keyEnd: uint32(len(b.keys))})
}

// BeginObject opens an object.
func (b *JSONBuilder) BeginObject() { b.openContainer(true) }

// BeginArray opens an array.
func (b *JSONBuilder) BeginArray() { b.openContainer(false) }

func (b *JSONBuilder) openContainer(object bool) {
	b.beginValue()
	if len(b.frames) >= jsonscan.MaxDepth && b.err == nil {
		b.err = jsonscan.ErrDepth()
	}
	b.frames = append(b.frames, jsonFrame{object: object, ent: len(b.ents), end: len(b.ends), buf: len(b.buf), keys: len(b.keys)})
}

// End closes the innermost container.
func (b *JSONBuilder) End() {
	if len(b.frames) == 0 || b.frames[len(b.frames)-1].keyed {
		b.fail("end without a container")
	}
	if b.err != nil {
		return
	}
	f := b.frames[len(b.frames)-1]
	if f.object {
		b.packObject(b.ents[f.ent:])
		b.buf = append(b.buf[:f.buf], b.tmp...)
	} else {
		b.packArray(f.buf, b.ends[f.end:])
	}
	b.keys, b.ents, b.ends = b.keys[:f.keys], b.ents[:f.ent], b.ends[:f.end]
	b.frames = b.frames[:len(b.frames)-1]
	b.endValue(f.buf)
}

// packArray inserts the header of an array before its elements, which are in buf from start on.
func (b *JSONBuilder) packArray(start int, ends []uint32) {
	size, headerSize := len(b.buf), 1+4+4*len(ends)
	b.buf = slices.Grow(b.buf, headerSize)[:size+headerSize]
	copy(b.buf[start+headerSize:], b.buf[start:size])
	header := binary.BigEndian.AppendUint32(append(b.buf[:start], tagArray), uint32(len(ends)))
	for _, end := range ends {
		header = binary.BigEndian.AppendUint32(header, end-uint32(start))
	}
}

// packObject writes the object made of ents to tmp, with keys sorted and only the last of any
// duplicates.
func (b *JSONBuilder) packObject(ents []jsonEntry) {
	key := func(e jsonEntry) string { return aliasString(b.keys[e.key:e.keyEnd]) }
	order := func(x, y jsonEntry) int {
		if c := compareInt(int64(x.keyEnd-x.key), int64(y.keyEnd-y.key)); c != 0 {
			return c
		}
		return strings.Compare(key(x), key(y))
	}
	if !slices.IsSortedFunc(ents, order) {
		slices.SortStableFunc(ents, order)
	}
	n := 0
	for i, e := range ents {
		if i+1 < len(ents) && order(e, ents[i+1]) == 0 {
			continue
		}
		ents[n] = e
		n++
	}
	ents = ents[:n]
	b.tmp = append(b.tmp[:0], tagObject)
	b.tmp = binary.BigEndian.AppendUint32(b.tmp, uint32(n))
	var keyEnd, valEnd uint32
	for _, e := range ents {
		keyEnd += e.keyEnd - e.key
		valEnd += e.end - e.start
		b.tmp = binary.BigEndian.AppendUint32(b.tmp, keyEnd)
		b.tmp = binary.BigEndian.AppendUint32(b.tmp, valEnd)
	}
	for _, e := range ents {
		b.tmp = append(b.tmp, key(e)...)
	}
	for _, e := range ents {
		b.tmp = append(b.tmp, b.buf[e.start:e.end]...)
	}
}

// Done returns the document and empties the builder.
func (b *JSONBuilder) Done() (Value, error) {
	if len(b.frames) > 0 || len(b.buf) == 0 {
		b.fail("document is not complete")
	}
	doc, err := b.buf, b.err
	*b = JSONBuilder{buf: b.buf[:0], keys: b.keys[:0], ents: b.ents[:0], ends: b.ends[:0], frames: b.frames[:0], tmp: b.tmp[:0]}
	if err != nil {
		return Value{}, err
	}
	return Value{kind: JSONB, s: string(doc)}, nil
}
