package value

import "encoding/binary"

// ArrayBuilder builds an array from elements that are decoded one at a time. It keeps them in their
// stored form, which for small elements takes a fraction of the memory of a []Value.
type ArrayBuilder struct {
	elem     Kind
	n        int
	hasNulls bool
	// These are the parts of the array that array.go describes.
	bitmap, ends, data []byte
	limit              decodeLimit
}

// NewArrayBuilder returns a builder that is limited by the Meter of env, or else by MaxDecoded.
func NewArrayBuilder(elem Kind, env *Env) ArrayBuilder {
	return ArrayBuilder{elem: elem, limit: decodeLimit{meter: env.orDefault().Meter}}
}

// Len returns the number of elements so far.
func (b *ArrayBuilder) Len() int { return b.n }

func (b *ArrayBuilder) size() int { return len(b.bitmap) + len(b.ends) + len(b.data) }

// Add appends an element, which may be NULL. Elements come in row-major order.
func (b *ArrayBuilder) Add(v Value) error {
	before := b.size()
	if b.n%8 == 0 {
		b.bitmap = append(b.bitmap, 0)
	}
	if v.kind == Null {
		b.bitmap[b.n/8] |= 1 << (b.n % 8)
		b.hasNulls = true
	}
	b.n++
	if b.elem.IsFixed() {
		b.data = appendFixed(b.data, b.elem, v.n)
	} else {
		if v.kind != Null {
			b.data = appendCell(b.data, v)
		}
		b.ends = binary.BigEndian.AppendUint32(b.ends, uint32(len(b.data)))
	}
	return b.limit.recordWrite(b.size()-before, b.size())
}

// Done returns the array. It fails if dims do not match the number of elements.
func (b *ArrayBuilder) Done(dims []Dim) (Value, error) {
	dims, err := checkArrayDims(dims, b.n)
	if err != nil {
		return Value{}, err
	}
	return b.buildValue(dims), nil
}

func (b *ArrayBuilder) buildValue(dims []Dim) Value {
	out := newArrayHeader(2+8*len(dims)+b.size(), dims, b.hasNulls)
	if b.hasNulls {
		out = append(out, b.bitmap...)
	}
	out = append(append(out, b.ends...), b.data...)
	return Value{kind: Array, elem: b.elem, s: aliasString(out)}
}
