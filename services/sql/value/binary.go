package value

import (
	"encoding/binary"
	"math"
	"net/netip"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/tsearch"
)

// AppendBinary appends PostgreSQL's binary form of v, which is not NULL.
func AppendBinary(dst []byte, v Value) ([]byte, error) {
	be := binary.BigEndian
	switch v.kind {
	case Bool, Char:
		return append(dst, byte(v.n)), nil
	case Int2:
		return be.AppendUint16(dst, uint16(v.n)), nil
	case Int4, Date, OID, XID, CID, Regclass, Regtype, Regproc, Regnamespace, Regrole, Regprocedure, Regoper, Regconfig, Regdictionary:
		return be.AppendUint32(dst, uint32(v.n)), nil
	case Int8, Float8, Time, Timestamp, Timestamptz:
		return be.AppendUint64(dst, uint64(v.n)), nil
	case Float4:
		return be.AppendUint32(dst, float32bits(v.n)), nil
	case Numeric:
		return appendNumericBinary(dst, v), nil
	case TimeTZ:
		return append(be.AppendUint64(dst, uint64(v.n)), v.s...), nil
	case JSONB:
		return JSONRoot(v).AppendText(append(dst, 1)), nil
	case JSONPath:
		return append(append(dst, 1), v.s...), nil
	case Array, Record:
		return AppendBinaryOf(dst, v, v.Type(), nil)
	case Int2Vector, OIDVector:
		return appendIntVectorBinary(dst, v), nil
	case TID:
		block, offset := tidParts(v.s)
		return be.AppendUint16(be.AppendUint32(dst, block), offset), nil
	case Vector, HalfVec:
		dst = be.AppendUint16(dst, uint16(VectorLen(v)))
		return append(append(dst, 0, 0), v.s...), nil
	case TSVector:
		return tsearch.Vector(v.s).AppendBinary(dst), nil
	case TSQuery:
		return tsearch.Query(v.s).AppendBinary(dst), nil
	case Inet:
		return appendInetBinary(dst, v.s), nil
	case Void:
		return dst, nil
	case Text, Varchar, Bpchar, Bytea, Interval, UUID, JSON, Name, Unknown, CString, Bit, Varbit, Refcursor:
		return append(dst, v.s...), nil
	}
	return dst, dberr.New(dberr.UndefinedFunction, "no binary output function available for type %s", FormatType(v.Type()))
}

// binaryReader decodes PostgreSQL's binary format. Its only error is truncated input.
type binaryReader struct {
	bytereader.Reader
	env *Env
}

func (r *binaryReader) isTruncated() bool { return r.Err() != nil }
func (r *binaryReader) readInt16() int    { return int(int16(r.Uint16())) }
func (r *binaryReader) readInt32() int    { return int(int32(r.Uint32())) }

func errBinary(format string, args ...any) error {
	return dberr.New(dberr.InvalidBinaryRepresentation, format, args...)
}

func errShortBinary() error {
	return dberr.New(dberr.ProtocolViolation, "insufficient data left in message")
}

// Textual reports whether the binary format of the type consists of text.
func (k Kind) Textual() bool {
	switch k {
	case Text, Varchar, Bpchar, Name, Unknown, Null, JSON, JSONB, Enum:
		return true
	}
	return false
}

// ParseBinary parses PostgreSQL's binary format for type t without applying the typmod. The value
// does not alias b.
func ParseBinary(t Type, b []byte) (Value, error) { return ParseBinaryOf(t, b, nil) }

func parseBinary(t Type, b []byte, env *Env, depth int) (Value, error) {
	var r binaryReader // A composite literal is built in a temporary and copied, which is measurably slower.
	r.Reader, r.env = bytereader.New(b), env
	v, err := r.readValue(t, depth)
	switch {
	case err != nil:
		return Value{}, err
	case r.isTruncated():
		return Value{}, errShortBinary()
	case r.Len() > 0:
		return Value{}, errBinary("incorrect binary data format")
	}
	return v, nil
}

func (r *binaryReader) readValue(t Type, depth int) (Value, error) {
	v := Value{kind: t.Kind}
	switch t.Kind {
	case Bool:
		v.n = int64(r.Byte())
		if v.n != 0 {
			v.n = 1
		}
	case Char:
		v.n = int64(r.Byte())
	case Int2:
		v.n = int64(r.readInt16())
	case Int4:
		v.n = int64(r.readInt32())
	case OID, XID, CID, Regclass, Regtype, Regproc, Regnamespace, Regrole, Regprocedure, Regoper, Regconfig, Regdictionary:
		v.n = int64(r.Uint32())
	case Int8:
		v.n = int64(r.Uint64())
	case Float8:
		v = NewFloat(Float8, math.Float64frombits(r.Uint64()))
	case Float4:
		v = NewFloat(Float4, float64(math.Float32frombits(r.Uint32())))
	case Date, Time, TimeTZ, Timestamp, Timestamptz, Interval:
		return r.readDatetime(t.Kind)
	case Numeric:
		return r.readNumeric()
	case UUID:
		v.s = string(r.Take(16))
	case Text, Varchar, Bpchar, Unknown, CString, Name, Refcursor:
		v.s = string(r.Take(r.Len()))
		if t.Kind == Name {
			v.s = TruncateName(v.s)
		}
		return v, CheckText(v.s)
	case Bytea:
		v.s = string(r.Take(r.Len()))
	case JSON:
		v.s = string(r.Take(r.Len()))
		return v, ValidateJSON(v.s)
	case JSONB:
		if version := r.Byte(); version != 1 && !r.isTruncated() {
			return Value{}, dberr.New(dberr.Internal, "unsupported jsonb version number %d", version)
		}
		return ParseJSON(string(r.Take(r.Len())))
	case Array:
		return r.readArray(t, depth)
	case Record:
		if t.Ref != 0 {
			return r.readComposite(t, depth)
		}
		return r.readRecord(depth)
	case Enum:
		return parseEnum(t, string(r.Take(r.Len())), r.env)
	case Int2Vector, OIDVector:
		return r.intVector(t.Kind, depth)
	case TID:
		return r.readTID(), nil
	case Bit, Varbit:
		v.s = string(r.Take(r.Len()))
		if !checkShallow(t, v.s) {
			return Value{}, errBinary("invalid length in external bit string")
		}
		return resizeBits(v, BitLen(v)), nil
	case Vector, HalfVec:
		return r.readVector(t.Kind)
	case TSVector, TSQuery:
		return r.readTextSearch(t.Kind)
	case Inet:
		return r.readInet()
	case Void:
		r.Take(r.Len())
	default:
		return Value{}, dberr.New(dberr.UndefinedFunction,
			"no binary input function available for type %s", FormatType(t))
	}
	return v, nil
}

func (r *binaryReader) readDatetime(k Kind) (Value, error) {
	v := Value{kind: k}
	switch k {
	case Date:
		v.n = int64(r.readInt32())
		if IsFinite(v) && (v.n < calendar.MinDate || v.n >= calendar.EndDate) {
			return Value{}, calendar.ErrDateRange()
		}
	case Time:
		v.n = int64(r.Uint64())
		if v.n < 0 || v.n > calendar.UsecPerDay {
			return Value{}, dberr.New(dberr.DatetimeFieldOverflow, "time out of range")
		}
	case TimeTZ:
		v.n = int64(r.Uint64())
		v.s = string(r.Take(4))
		if r.isTruncated() {
			return Value{}, nil
		}
		if v.n < 0 || v.n > calendar.UsecPerDay {
			return Value{}, dberr.New(dberr.DatetimeFieldOverflow, "time out of range")
		}
		if _, west := TimeTZParts(v); west <= -16*3600 || west >= 16*3600 {
			return Value{}, dberr.New(dberr.InvalidTimeZoneDisplacement, "time zone displacement out of range")
		}
	case Timestamp, Timestamptz:
		v.n = int64(r.Uint64())
		if IsFinite(v) && (v.n < calendar.MinTimestamp || v.n >= calendar.EndTimestamp) {
			return Value{}, calendar.ErrTimestampRange()
		}
	case Interval:
		v.s = string(r.Take(16))
	}
	return v, nil
}

func (r *binaryReader) readArray(t Type, depth int) (Value, error) {
	ndim, flags := r.readInt32(), r.readInt32()
	oid := r.Uint32()
	elem, known := ByOID(oid)
	switch {
	case r.isTruncated():
		return Value{}, nil
	case depth == 0 || ndim < 0 || ndim > maxArrayDims:
		return Value{}, errBinary("invalid number of dimensions: %d", ndim)
	case flags != 0 && flags != 1:
		return Value{}, errBinary("invalid array flags")
	case t.Ref != 0: // the OID may be that of another database
	case !known || elem.Kind != t.Elem && !sameBinary(elem.Kind, t.Elem):
		return Value{}, dberr.New(dberr.DatatypeMismatch,
			"binary data has array element type %d (%s) instead of expected %d (%s)",
			oid, FormatType(elem), Of(t.Elem).OID(), FormatType(Of(t.Elem)))
	}
	dims, n := make([]Dim, ndim), 1
	for i := range dims {
		dims[i] = Dim{Len: int32(r.readInt32()), Lower: int32(r.readInt32())}
		if dims[i].Len < 0 || int64(dims[i].Lower)+int64(dims[i].Len) > math.MaxInt32 {
			return Value{}, errArraySize()
		}
		if n *= int(dims[i].Len); n > maxArrayLen {
			return Value{}, errArraySize()
		}
	}
	if ndim == 0 {
		n = 0
	}
	// Every element takes at least four bytes.
	if r.isTruncated() || n > r.Len()/4 {
		return Value{}, errShortBinary()
	}
	elems := NewArrayBuilder(t.Elem, r.env)
	for range n {
		v, err := r.readItem(t.ElemType().Bare(), depth)
		if err == nil {
			err = elems.Add(v)
		}
		if err != nil {
			return Value{}, err
		}
	}
	if r.isTruncated() {
		return Value{}, errShortBinary()
	}
	return elems.Done(dims)
}

// sameBinary reports whether two kinds share a binary format. Clients often send one for the other.
func sameBinary(a, b Kind) bool {
	text := func(k Kind) bool { return k == Text || k == Varchar || k == Bpchar || k == Name || k == Unknown }
	return text(a) && text(b) || elemWidth(a) == 4 && elemWidth(b) == 4 && unsignedKey(a) && unsignedKey(b) &&
		a != Float4 && b != Float4
}

// readItem reads a length and a value; length -1 is NULL.
func (r *binaryReader) readItem(t Type, depth int) (Value, error) {
	n := r.readInt32()
	if n == -1 || r.isTruncated() {
		return Value{}, nil
	}
	if n < -1 || n > r.Len() {
		return Value{}, errShortBinary()
	}
	return parseBinary(t, r.Take(n), r.env, depth-1)
}

func (r *binaryReader) readRecord(depth int) (Value, error) {
	n := r.readInt32()
	if depth == 0 || n < 0 || n > maxRecordFields {
		return Value{}, errBinary("wrong number of columns: %d", n)
	}
	var types []Type
	var fields []Value
	for range n {
		oid := r.Uint32()
		if r.isTruncated() {
			return Value{}, nil
		}
		t, ok := ByOID(oid)
		if !ok {
			return Value{}, errBinary("type with OID %d is not known", oid)
		}
		v, err := r.readItem(t, depth)
		if err != nil {
			return Value{}, err
		}
		types, fields = append(types, t), append(fields, v)
	}
	return NewRecord(types, fields), nil
}

func (r *binaryReader) intVector(k Kind, depth int) (Value, error) {
	elem := Int2
	if k == OIDVector {
		elem = OID
	}
	a, err := r.readArray(ArrayOf(elem), depth)
	if err != nil || a.IsNull() {
		return Value{}, err
	}
	elems := ArrayElems(a, nil)
	ns := make([]int64, len(elems))
	for i, e := range elems {
		if e.IsNull() {
			return Value{}, errBinary("invalid %s data", k)
		}
		ns[i] = e.n
	}
	return NewIntVector(k, ns), nil
}

func (r *binaryReader) readInet() (Value, error) {
	family, bits, cidr, size := r.Byte(), int(r.Byte()), r.Byte(), int(r.Byte())
	addr, ok := netip.AddrFromSlice(r.Take(size))
	if r.isTruncated() {
		return Value{}, nil
	}
	if !ok || cidr > 1 || addr.Is4() != (family == 2) || bits > addr.BitLen() {
		return Value{}, errBinary("invalid address in external \"inet\" value")
	}
	return parseInet(netip.PrefixFrom(addr, bits).String())
}

func appendInetBinary(dst []byte, s string) []byte {
	p, err := netip.ParsePrefix(s)
	if err != nil {
		addr, _ := netip.ParseAddr(s)
		p = netip.PrefixFrom(addr, addr.BitLen())
	}
	family := byte(2)
	if !p.Addr().Is4() {
		family = 3
	}
	addr := p.Addr().AsSlice()
	return append(append(dst, family, byte(max(p.Bits(), 0)), 0, byte(len(addr))), addr...)
}

func appendItem(dst []byte, v Value, t Type, env *Env) ([]byte, error) {
	if v.IsNull() {
		return binary.BigEndian.AppendUint32(dst, math.MaxUint32), nil
	}
	at := len(dst)
	dst, err := AppendBinaryOf(append(dst, 0, 0, 0, 0), v, t, env)
	if err == nil {
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst, err
}

func appendArrayBinary(dst []byte, v Value, elem Type, env *Env) ([]byte, error) {
	be := binary.BigEndian
	a := viewArray(v)
	flags := uint32(0)
	if a.nulls != "" {
		flags = 1
	}
	dst = be.AppendUint32(dst, uint32(a.ndim))
	dst = be.AppendUint32(dst, flags)
	dst = be.AppendUint32(dst, Type{Kind: a.elem, Ref: elem.Ref}.OID())
	for d := range a.ndim {
		dst = be.AppendUint32(dst, uint32(a.dim(d).Len))
		dst = be.AppendUint32(dst, uint32(a.dim(d).Lower))
	}
	var err error
	for i := range a.n {
		if dst, err = appendItem(dst, a.at(i), elem, env); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// appendIntVectorBinary writes a one-dimensional array with lower bound 0, even if the vector is
// empty.
func appendIntVectorBinary(dst []byte, v Value) []byte {
	be := binary.BigEndian
	elem := Int2
	if v.kind == OIDVector {
		elem = OID
	}
	ns := IntVector(v)
	dst = be.AppendUint32(be.AppendUint32(dst, 1), 0)
	dst = be.AppendUint32(dst, Of(elem).OID())
	dst = be.AppendUint32(be.AppendUint32(dst, uint32(len(ns))), 0)
	for _, n := range ns {
		dst = be.AppendUint32(dst, uint32(elemWidth(elem)))
		dst = appendFixed(dst, elem, n)
	}
	return dst
}
