package value

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// A Bit or Varbit is stored as the bit count (4 bytes, big endian) followed by the bits, most
// significant first. Unused bits of the last byte are zero.

func parseBits(k Kind, s string) (Value, error) {
	t, perDigit := s, 1
	if t != "" && (t[0] == 'b' || t[0] == 'B') {
		t = t[1:]
	} else if t != "" && (t[0] == 'x' || t[0] == 'X') {
		t, perDigit = t[1:], 4
	}
	n := len(t) * perDigit
	b := make([]byte, 4+(n+7)/8)
	binary.BigEndian.PutUint32(b, uint32(n))
	for i := range len(t) {
		d := ascii.HexDigit(t[i])
		if d < 0 || d >= 1<<perDigit {
			what := "binary"
			if perDigit == 4 {
				what = "hexadecimal"
			}
			return Value{}, dberr.New(dberr.InvalidTextRepresentation, "\"%s\" is not a valid %s digit", t[i:i+1], what)
		}
		at := i * perDigit
		b[4+at/8] |= byte(d << (8 - perDigit - at%8))
	}
	return Value{kind: k, s: aliasString(b)}, nil
}

// BitLen returns the number of bits of a Bit or Varbit.
func BitLen(v Value) int { return int(beUint32(v.s)) }

// BitBytes returns the bits of a Bit or Varbit, most significant first and padded with zeros.
func BitBytes(v Value) string { return v.s[4:] }

// NewBits returns a Bit with n bits. isSet supplies them, counted from 0 at the left.
func NewBits(n int, isSet func(i int) bool) Value {
	b := make([]byte, 4+(n+7)/8)
	binary.BigEndian.PutUint32(b, uint32(n))
	for i := range n {
		if isSet(i) {
			b[4+i/8] |= 0x80 >> (i % 8)
		}
	}
	return Value{kind: Bit, s: aliasString(b)}
}

// BitAt returns bit i, counted from 0 at the left.
func BitAt(v Value, i int) bool { return v.s[4+i/8]&(0x80>>(i%8)) != 0 }

func appendBits(dst []byte, s string) []byte {
	v := Value{s: s}
	for i := range BitLen(v) {
		if BitAt(v, i) {
			dst = append(dst, '1')
		} else {
			dst = append(dst, '0')
		}
	}
	return dst
}

// resizeBits truncates v or pads it with zeros to n bits.
func resizeBits(v Value, n int) Value {
	b := make([]byte, 4+(n+7)/8)
	binary.BigEndian.PutUint32(b, uint32(n))
	copy(b[4:], v.s[4:])
	if n%8 != 0 {
		b[len(b)-1] &= 0xff << (8 - n%8)
	}
	return Value{kind: v.kind, s: aliasString(b)}
}

// parseInet parses an address with an optional prefix length and stores its canonical text.
func parseInet(s string) (Value, error) {
	p, ok := parseIPv4(s)
	if !ok {
		addr, bits, cut := strings.Cut(s, "/")
		a, err := netip.ParseAddr(addr)
		n := 128
		if cut && err == nil {
			n, err = strconv.Atoi(bits)
		}
		if err != nil || !a.Is6() || a.Zone() != "" || n < 0 || n > 128 || cut && strconv.Itoa(n) != bits {
			return Value{}, errSyntax("inet", s)
		}
		p = netip.PrefixFrom(a, n)
	}
	text := p.Addr().String()
	if b := p.Addr().As16(); p.Addr().Is6() && b[12]|b[13] != 0 && [12]byte(b[:12]) == [12]byte{} {
		text = "::" + netip.AddrFrom4([4]byte(b[12:])).String() // an IPv4-compatible IPv6 address
	}
	if p.Bits() < p.Addr().BitLen() {
		text += "/" + strconv.Itoa(p.Bits())
	}
	return Value{kind: Inet, s: text}, nil
}

// parseIPv4 accepts the same forms as PostgreSQL. Numbers may have leading zeros, the address may
// end with a dot, and trailing octets that the prefix length does not cover may be omitted.
func parseIPv4(s string) (netip.Prefix, bool) {
	addr, bits, cut := strings.Cut(s, "/")
	var b [4]byte
	parts := strings.Split(strings.TrimSuffix(addr, "."), ".")
	if len(parts) > len(b) {
		return netip.Prefix{}, false
	}
	number := func(s string, most int) (n int, ok bool) {
		for i := 0; i < len(s) && n <= most; i++ {
			if !ascii.IsDigit(s[i]) {
				return 0, false
			}
			n = n*10 + int(s[i]-'0')
		}
		return n, s != "" && n <= most
	}
	for i, part := range parts {
		n, ok := number(part, 255)
		if !ok {
			return netip.Prefix{}, false
		}
		b[i] = byte(n)
	}
	n, ok := 32, len(parts) == len(b)
	if cut {
		n, ok = number(bits, 32)
		ok = ok && n/8 <= len(parts)
	}
	return netip.PrefixFrom(netip.AddrFrom4(b), n), ok
}
