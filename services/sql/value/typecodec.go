package value

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// AppendType appends the stored and wire form of a type: kind(1), elem(1),
// typmod+1 and Ref as uvarints.
func AppendType(dst []byte, t Type) []byte {
	dst = append(dst, byte(t.Kind), byte(t.Elem))
	dst = binary.AppendUvarint(dst, uint64(uint32(t.Mod)))
	return binary.AppendUvarint(dst, uint64(t.Ref))
}

// DecodeType decodes the output of AppendType. A kind that this version does not know
// is refused.
func DecodeType(b []byte) (t Type, rest []byte, err error) {
	t, s, ok := typeAt(aliasString(b))
	if !ok {
		return Type{}, nil, dberr.New(dberr.ProtocolViolation, "malformed or unknown type")
	}
	return t, b[len(b)-len(s):], nil
}

// typeAt reads a type at the start of s.
func typeAt(s string) (t Type, rest string, ok bool) {
	if len(s) < 4 {
		return Type{}, "", false
	}
	t.Kind, t.Elem = Kind(s[0]), Kind(s[1])
	mod, w := readUvarint(s[2:])
	if w == 0 || mod > 1<<32-1 {
		return Type{}, "", false
	}
	s = s[2+w:]
	ref, w := readUvarint(s)
	if w == 0 || ref > 1<<32-1 || !t.Kind.Known() || !t.Elem.Known() {
		return Type{}, "", false
	}
	t.Mod, t.Ref = int32(uint32(mod)), uint32(ref)
	return t, s[w:], true
}

// readUvarint reads an unsigned varint; the second result is its length, 0 if s does
// not hold one.
func readUvarint(s string) (uint64, int) {
	var u uint64
	for i := 0; i < len(s) && i < binary.MaxVarintLen64; i++ {
		if i == binary.MaxVarintLen64-1 && s[i] > 1 {
			return 0, 0
		}
		u |= uint64(s[i]&0x7f) << (7 * i)
		if s[i] < 0x80 {
			return u, i + 1
		}
	}
	return 0, 0
}

// uvarintLen returns the bytes that an unsigned varint takes.
func uvarintLen(u uint64) int {
	n := 1
	for ; u >= 0x80; u >>= 7 {
		n++
	}
	return n
}
