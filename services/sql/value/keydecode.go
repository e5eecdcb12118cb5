package value

import (
	"bytes"
	"math/big"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/decimal"
	"nodedb.internal/services/sql/value/internal/jsonscan"
)

// DecodeKey decodes the first part of key, which AppendKey wrote for a column of type t. Strings
// may alias key. The result equals the encoded value, but may differ in form (see KeyExact).
func DecodeKey(t Type, key []byte, desc, nullsFirst bool) (v Value, rest []byte, err error) {
	d := keyDecoder{b: key}
	switch tag := d.readByte(); {
	case d.bad:
	case tag == keyNull0 && nullsFirst || tag == keyNull1 && !nullsFirst:
		return Value{}, d.b, nil
	case tag == keyValue:
		if desc {
			d.mask = 0xff
		}
		v = d.readValue(t, maxCellDepth)
	default:
		d.bad = true
	}
	if d.bad {
		return Value{}, nil, dberr.New(dberr.DataCorrupted, "malformed key of type %s", FormatType(t))
	}
	return v, d.b, nil
}

// keyDecoder reads key bytes, XORed with mask. After an error, bad is set and every read returns
// zeros.
type keyDecoder struct {
	b    []byte
	mask byte
	bad  bool
}

// readUint reads n bytes, big endian.
func (d *keyDecoder) readUint(n int) uint64 {
	if len(d.b) < n {
		d.bad = true
		d.b = nil
		return 0
	}
	var u uint64
	for _, c := range d.b[:n] {
		u = u<<8 | uint64(c^d.mask)
	}
	d.b = d.b[n:]
	return u
}

func (d *keyDecoder) readByte() byte     { return byte(d.readUint(1)) }
func (d *keyDecoder) readInt32() int32   { return int32(uint32(d.readUint(4)) ^ 1<<31) }
func (d *keyDecoder) readInt64() int64   { return int64(d.readUint(8) ^ 1<<63) }
func (d *keyDecoder) fail() Value        { d.bad = true; d.b = nil; return Value{} }
func (d *keyDecoder) readFloat() float64 { return floatOrdered(d.readUint(8)) }

// readRaw reads n bytes as a string, without copying them if possible.
func (d *keyDecoder) readRaw(n int) string {
	if len(d.b) < n {
		d.fail()
		return ""
	}
	s := d.b[:n:n]
	d.b = d.b[n:]
	if d.mask == 0 {
		return aliasString(s)
	}
	s = bytes.Clone(s)
	invertBytes(s)
	return aliasString(s)
}

// readString reads an escaped string.
func (d *keyDecoder) readString() string {
	zero := d.mask // how a zero byte appears in b
	at := bytes.IndexByte(d.b, zero)
	if at >= 0 && at+1 < len(d.b) && d.b[at+1]^d.mask == keyEnd {
		s := d.readRaw(at)
		d.b = d.b[2:]
		return s
	}
	var out []byte
	for {
		at := bytes.IndexByte(d.b, zero)
		if at < 0 || at+1 >= len(d.b) {
			d.fail()
			return ""
		}
		for _, c := range d.b[:at] {
			out = append(out, c^d.mask)
		}
		next := d.b[at+1] ^ d.mask
		d.b = d.b[at+2:]
		switch next {
		case keyEnd:
			return aliasString(out)
		case keyEscape:
			out = append(out, 0)
		default:
			d.fail()
			return ""
		}
	}
}

// readValue reads the body of a value of type t. depth is the number of nesting levels that are still
// allowed.
func (d *keyDecoder) readValue(t Type, depth int) Value {
	switch t.Kind {
	case Float4, Float8:
		return NewFloat(t.Kind, d.readFloat())
	case Numeric:
		return d.readNumeric()
	case Bpchar:
		s := d.readString()
		if t.Mod > 0 && !d.bad {
			s = padBlanks(s, int(t.Typmod())-4)
		}
		return Value{kind: Bpchar, s: s}
	case UUID:
		return Value{kind: UUID, s: d.readRaw(16)}
	case TimeTZ:
		usec, west := d.readInt64(), int32(0)
		west = d.readInt32()
		return NewTimeTZ(usec-int64(west)*calendar.UsecPerSec, west)
	case Interval:
		return d.readInterval()
	case Array:
		return d.readArray(t.Elem, depth)
	case Record:
		return d.readRecord(depth)
	case JSONB:
		return d.readJSON()
	case Vector, HalfVec:
		return d.readVector(t.Kind)
	case TSVector, TSQuery:
		if s := d.readString(); checkCell(t, s, 0) {
			return Value{kind: t.Kind, s: s}
		}
		return d.fail()
	case Bit, Varbit:
		s := d.readString()
		s = d.readRaw(4) + s
		if !d.bad && !checkShallow(t, s) {
			return d.fail()
		}
		return Value{kind: t.Kind, s: s}
	}
	if !t.Kind.IsFixed() {
		return Value{kind: t.Kind, s: d.readString()}
	}
	n := int64(0)
	switch elemWidth(t.Kind) {
	case 1:
		n = int64(d.readByte())
	case 2:
		n = int64(int16(uint16(d.readUint(2)) ^ 1<<15))
	case 4:
		if unsignedKey(t.Kind) {
			n = int64(d.readUint(4))
		} else {
			n = int64(d.readInt32())
		}
	default:
		n = d.readInt64()
	}
	if !checkFixed(t.Kind, n) {
		return d.fail()
	}
	return Value{kind: t.Kind, n: n}
}

func (d *keyDecoder) readNumeric() Value {
	class := d.readByte()
	switch class {
	case keyNumNegInf:
		return NumericInf(-1)
	case keyNumZero:
		return Value{kind: Numeric}
	case keyNumInf:
		return NumericInf(1)
	case keyNumNaN:
		return NumericNaN()
	case keyNumPos, keyNumNeg:
	default:
		return d.fail()
	}
	neg := class == keyNumNeg
	if neg {
		d.mask = ^d.mask
	}
	exp := int(d.readUint(3)) - keyExpBias
	end := bytes.IndexByte(d.b, d.mask)
	if end < 1 || end > decimal.MaxMagnitude*2 {
		return d.fail()
	}
	v := d.buildDecimal(d.b[:end], exp, neg)
	if !d.bad {
		d.b = d.b[end+1:]
	}
	if neg {
		d.mask = ^d.mask
	}
	return v
}

// buildDecimal builds 0.pairs * 10^exp.
func (d *keyDecoder) buildDecimal(pairs []byte, exp int, neg bool) Value {
	n := 2 * len(pairs)
	var small uint64
	var text []byte
	if n > 18 {
		text = make([]byte, 0, n)
	}
	for i, c := range pairs {
		p := c ^ d.mask
		if p < 1 || p > 100 {
			return d.fail()
		}
		p--
		if i == 0 && p < 10 || i == len(pairs)-1 && p == 0 {
			return d.fail() // leading or trailing zeros are not canonical
		}
		if i == len(pairs)-1 && p%10 == 0 {
			n--
			if text != nil {
				text = append(text, '0'+p/10)
			} else {
				small = small*10 + uint64(p/10)
			}
		} else if text != nil {
			text = append(text, '0'+p/10, '0'+p%10)
		} else {
			small = small*100 + uint64(p)
		}
	}
	scale := n - exp
	if scale > decimal.MaxScale || exp > decimal.MaxWhole {
		return d.fail()
	}
	if text == nil && scale >= 0 {
		if neg {
			return NewNumeric(-int64(small), scale)
		}
		return NewNumeric(int64(small), scale)
	}
	coef := new(big.Int).SetUint64(small)
	if text != nil {
		coef.SetString(string(text), 10)
	}
	if scale < 0 {
		coef.Mul(coef, decimal.BigPow10(-scale))
		scale = 0
	}
	if neg {
		coef.Neg(coef)
	}
	return packNumeric(coef, scale)
}

func (d *keyDecoder) readInterval() Value {
	days, usec := d.readInt64(), d.readInt64()
	if d.bad || usec < 0 || usec >= calendar.UsecPerDay {
		return d.fail()
	}
	var months int64
	if int64(int32(days)) != days {
		months, days = days/calendar.DaysPerMonth, days%calendar.DaysPerMonth
		if int64(int32(months)) != months {
			// The months overflow, so move the excess to the days.
			m := max(min(months, 1<<31-1), -1<<31)
			days += (months - m) * calendar.DaysPerMonth
			months = m
		}
		if int64(int32(days)) != days {
			// The days overflow too, so move the excess to the microseconds.
			e := max(min(days, 1<<31-1), -1<<31)
			usec += (days - e) * calendar.UsecPerDay
			days = e
		}
	}
	return NewInterval(int32(months), int32(days), usec)
}

func (d *keyDecoder) readArray(elem Kind, depth int) Value {
	if depth == 0 || elem == Array {
		return d.fail()
	}
	var elems []Value
	for {
		switch tag := d.readByte(); {
		case d.bad:
			return Value{}
		case tag == 0:
			return d.arrayEnd(elem, elems)
		case tag == keyValue:
			elems = append(elems, d.readValue(Of(elem), depth-1))
		case tag == keyNull1:
			elems = append(elems, Value{})
		default:
			return d.fail()
		}
		if d.bad {
			return Value{}
		}
	}
}

func (d *keyDecoder) arrayEnd(elem Kind, elems []Value) Value {
	ndim := int(d.readByte())
	if ndim > maxArrayDims || ndim == 0 != (len(elems) == 0) {
		return d.fail()
	}
	dims := make([]Dim, ndim)
	for i := range dims {
		dims[i].Len = d.readInt32()
	}
	for i := range dims {
		dims[i].Lower = d.readInt32()
		if dims[i].Len < 1 {
			return d.fail()
		}
	}
	if d.bad {
		return Value{}
	}
	v, err := NewArrayDims(Of(elem), elems, dims)
	if err != nil {
		return d.fail()
	}
	return v
}

func (d *keyDecoder) readRecord(depth int) Value {
	if depth == 0 {
		return d.fail()
	}
	var types []Type
	var fields []Value
	for {
		tag := d.readByte()
		if tag == 0 && !d.bad {
			return NewRecord(types, fields)
		}
		t := Type{Kind: Kind(d.readByte()), Elem: Kind(d.readByte())}
		if d.bad || tag != keyValue || !t.Kind.Known() || !t.Elem.Known() || len(fields) >= maxRecordFields {
			return d.fail()
		}
		switch d.readByte() {
		case keyValue:
			fields = append(fields, d.readValue(t, depth-1))
		case keyNull1:
			fields = append(fields, Value{})
		default:
			return d.fail()
		}
		if d.bad {
			return Value{}
		}
		types = append(types, t)
	}
}

func (d *keyDecoder) readVector(k Kind) Value {
	var xs []float32
	for {
		switch tag := d.readByte(); {
		case d.bad || tag > keyValue || len(xs) > MaxVectorDims:
			return d.fail()
		case tag == 0:
			return NewVectorOf(k, xs)
		}
		xs = append(xs, float32(d.readFloat()))
	}
}

func (d *keyDecoder) readJSON() Value {
	rank := d.readByte()
	var b JSONBuilder
	d.readNode(&b, jsonscan.MaxDepth)
	if d.bad {
		return Value{}
	}
	v, err := b.Done()
	if err != nil || rootRank(JSONRoot(v)) != int(rank) {
		return d.fail()
	}
	return v
}

func (d *keyDecoder) readNode(b *JSONBuilder, depth int) {
	k := NodeKind(d.readByte())
	if d.bad || depth == 0 {
		d.fail()
		return
	}
	switch k {
	case NodeNull:
		b.Null()
	case NodeString:
		b.Str(d.readString())
	case NodeNumber:
		v := d.readNumeric()
		if d.bad || !NumericIsFinite(v) {
			d.fail()
			return
		}
		b.Number(v)
	case NodeBool:
		switch d.readByte() {
		case tagTrue:
			b.Bool(true)
		case tagFalse:
			b.Bool(false)
		default:
			d.fail()
		}
	case NodeArray:
		n := d.readUint(4)
		b.BeginArray()
		for i := uint64(0); i < n && !d.bad; i++ {
			d.readNode(b, depth-1)
		}
		b.End()
	case NodeObject:
		n := d.readUint(4)
		b.BeginObject()
		for i := uint64(0); i < n && !d.bad; i++ {
			b.Key(d.readString())
			d.readNode(b, depth-1)
		}
		b.End()
	default:
		d.fail()
	}
}
