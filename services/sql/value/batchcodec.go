package value

import (
	"encoding/binary"
	"math"
)

// A batch on the wire, integers little endian:
//
//	version(1) columns(uvarint) rows(uvarint)
//	per column:
//	  type (typecodec.go)
//	  null words(uvarint), 8 bytes each
//	  fixed kinds: width(1) of 1, 2, 4 or 8, then rows * width, signed
//	  others:      rows * end of the cell(4), then the cells
//
// The decoder accepts a batch of at most MaxBatchRows rows and MaxBatchColumns columns. Every encoded
// value takes at least one byte, so a decoded batch takes at most eight times the memory of its
// encoding.
const (
	batchVersion = 1

	MaxBatchRows    = 1 << 24
	MaxBatchColumns = 1 << 14
)

// AppendBatch appends the packed form of b.
func AppendBatch(dst []byte, b *Batch) []byte {
	dst = append(dst, batchVersion)
	dst = binary.AppendUvarint(dst, uint64(len(b.Cols)))
	dst = binary.AppendUvarint(dst, uint64(b.N))
	for i := range b.Cols {
		dst = appendVec(dst, &b.Cols[i])
	}
	return dst
}

func appendVec(dst []byte, v *Vec) []byte {
	dst = AppendType(dst, v.Type)
	words := len(v.nulls)
	for words > 0 && v.nulls[words-1] == 0 {
		words--
	}
	dst = binary.AppendUvarint(dst, uint64(words))
	for _, w := range v.nulls[:words] {
		dst = binary.LittleEndian.AppendUint64(dst, w)
	}
	if v.Type.Kind.IsFixed() {
		return appendFixedVec(dst, v.fix)
	}
	if v.n > 0 {
		for _, end := range v.off[1:] {
			dst = binary.LittleEndian.AppendUint32(dst, end)
		}
	}
	return append(dst, v.data...)
}

func appendFixedVec(dst []byte, fix []int64) []byte {
	lo, hi := int64(0), int64(0)
	for _, n := range fix {
		lo, hi = min(lo, n), max(hi, n)
	}
	switch {
	case lo >= math.MinInt8 && hi <= math.MaxInt8:
		dst = append(dst, 1)
		for _, n := range fix {
			dst = append(dst, byte(n))
		}
	case lo >= math.MinInt16 && hi <= math.MaxInt16:
		dst = append(dst, 2)
		for _, n := range fix {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(n))
		}
	case lo >= math.MinInt32 && hi <= math.MaxInt32:
		dst = append(dst, 4)
		for _, n := range fix {
			dst = binary.LittleEndian.AppendUint32(dst, uint32(n))
		}
	default:
		dst = append(dst, 8)
		for _, n := range fix {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(n))
		}
	}
	return dst
}

// DecodeBatch decodes a batch written by AppendBatch. It validates everything, so that no later use
// of the batch can fail. The batch does not alias p.
func DecodeBatch(p []byte) (b *Batch, rest []byte, err error) {
	if len(p) == 0 || p[0] != batchVersion {
		return nil, nil, errWire("batch of an unknown version")
	}
	s := aliasString(p[1:])
	cols, w := readUvarint(s)
	if w == 0 || cols > MaxBatchColumns || cols > uint64(len(s)) {
		return nil, nil, errWire("batch has too many columns")
	}
	s = s[w:]
	rows, w := readUvarint(s)
	if w == 0 || rows > MaxBatchRows {
		return nil, nil, errWire("batch has too many rows")
	}
	s = s[w:]
	b = &Batch{Cols: make([]Vec, cols), N: int(rows)}
	for i := range b.Cols {
		if s, err = decodeVec(&b.Cols[i], s, int(rows)); err != nil {
			return nil, nil, err
		}
	}
	return b, p[len(p)-len(s):], nil
}

func decodeVec(v *Vec, s string, rows int) (string, error) {
	t, s, ok := typeAt(s)
	if !ok {
		return "", errWire("column of an unknown type")
	}
	v.Type, v.n = t, rows
	words, w := readUvarint(s)
	if w == 0 || words > uint64(rows+63)/64 || words*8 > uint64(len(s)-w) {
		return "", errWire("malformed null bitmap")
	}
	s = s[w:]
	if words > 0 {
		v.nulls = make([]uint64, words)
		for i := range v.nulls {
			v.nulls[i] = leUint64(s[8*i:])
		}
		s = s[8*words:]
		if tail := rows & 63; tail != 0 && int(words) == (rows+63)/64 && v.nulls[words-1]>>tail != 0 {
			return "", errWire("malformed null bitmap")
		}
	}
	if t.Kind.IsFixed() {
		return decodeFixedVec(v, s)
	}
	return decodeCells(v, s)
}

func decodeFixedVec(v *Vec, s string) (string, error) {
	if s == "" {
		return "", errWire("malformed column")
	}
	width := int(s[0])
	s = s[1:]
	if width != 1 && width != 2 && width != 4 && width != 8 || len(s)/width < v.n {
		return "", errWire("malformed column")
	}
	v.fix = make([]int64, v.n)
	switch width {
	case 1:
		for i := range v.fix {
			v.fix[i] = int64(int8(s[i]))
		}
	case 2:
		for i := range v.fix {
			v.fix[i] = int64(int16(uint16(s[2*i]) | uint16(s[2*i+1])<<8))
		}
	case 4:
		for i := range v.fix {
			v.fix[i] = int64(int32(leUint32(s[4*i:])))
		}
	case 8:
		for i := range v.fix {
			v.fix[i] = int64(leUint64(s[8*i:]))
		}
	}
	if k := v.Type.Kind; !checkFixed(k, math.MinInt64) {
		for i, n := range v.fix {
			if !checkFixed(k, n) && !v.IsNull(i) {
				return "", errWire("malformed %s", k)
			}
		}
	}
	return s[width*v.n:], nil
}

func decodeCells(v *Vec, s string) (string, error) {
	if len(s)/4 < v.n {
		return "", errWire("malformed column")
	}
	v.off = make([]uint32, v.n+1)
	for i := range v.n {
		v.off[i+1] = leUint32(s[4*i:])
		if v.off[i+1] < v.off[i] {
			return "", errWire("malformed column")
		}
	}
	s = s[4*v.n:]
	size := v.off[v.n]
	if uint64(size) > uint64(len(s)) {
		return "", errWire("malformed column")
	}
	v.data = []byte(s[:size])
	data := aliasString(v.data)
	for i := range v.n {
		c := data[v.off[i]:v.off[i+1]]
		if v.IsNull(i) && c != "" || !v.IsNull(i) && !checkCell(v.Type, c, maxCellDepth) {
			return "", errWire("malformed %s", v.Type.Kind)
		}
	}
	return s[size:], nil
}

func leUint32(s string) uint32 {
	_ = s[3]
	return uint32(s[0]) | uint32(s[1])<<8 | uint32(s[2])<<16 | uint32(s[3])<<24
}

func leUint64(s string) uint64 { return uint64(leUint32(s)) | uint64(leUint32(s[4:]))<<32 }
