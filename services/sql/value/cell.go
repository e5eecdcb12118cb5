package value

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/decimal"
	"nodedb.internal/services/sql/value/internal/jsonscan"
	"nodedb.internal/services/sql/value/tsearch"
)

// The cell form of a value that is not fixed: its string, except for
//
//	Numeric  small: 'n' scale(2, big endian) zigzag varint of the coefficient;
//	         else 'N' and the packed form
//	TimeTZ   n (8, big endian), then the string
//
// A cell is read back with the type of its column.

// appendCell appends the cell form of x. x must not be NULL or of a fixed kind.
func appendCell(dst []byte, x Value) []byte {
	switch x.kind {
	case Numeric:
		if x.s == "" {
			dst = append(dst, 'n', byte(x.scale>>8), byte(x.scale))
			return binary.AppendVarint(dst, x.n)
		}
		return append(append(dst, 'N'), x.s...)
	case TimeTZ:
		return append(binary.BigEndian.AppendUint64(dst, uint64(x.n)), x.s...)
	}
	return append(dst, x.s...)
}

// cellSize returns the bytes that appendCell appends; 0 for NULL.
func cellSize(x Value) int {
	switch x.kind {
	case Numeric:
		if x.s == "" {
			return 3 + uvarintLen(uint64(x.n<<1^x.n>>63))
		}
		return 1 + len(x.s)
	case TimeTZ:
		return 8 + len(x.s)
	}
	return len(x.s)
}

// cellValue decodes a cell of type t. Validate untrusted cells with checkCell first.
func cellValue(t Type, c string) Value {
	switch t.Kind {
	case Numeric:
		if c[0] == 'N' {
			return Value{kind: Numeric, s: c[1:]}
		}
		n, _ := readVarint(c[3:])
		return Value{kind: Numeric, scale: uint16(c[1])<<8 | uint16(c[2]), n: n}
	case TimeTZ:
		return Value{kind: TimeTZ, n: int64(beUint64(c)), s: c[8:]}
	}
	return Value{kind: t.Kind, elem: t.Elem, s: c}
}

// checkCell validates an untrusted cell of type t, so that no later read of the value can fail.
// depth is the remaining nesting allowance.
func checkCell(t Type, c string, depth int) bool {
	switch t.Kind {
	case JSONB:
		return checkNode(c, jsonscan.MaxDepth)
	case Array:
		return depth > 0 && checkArray(t.Elem, c, depth-1)
	case Record:
		return depth > 0 && checkRecord(c, depth-1)
	case TSVector:
		return tsearch.Vector(c).Valid()
	case TSQuery:
		return tsearch.Query(c).Valid()
	}
	return checkShallow(t, c)
}

// checkShallow validates only the length and the outermost layer of a cell. That is enough for
// stored rows, because checksums protect the rest.
func checkShallow(t Type, c string) bool {
	switch t.Kind {
	case Numeric:
		if len(c) > 3 && c[0] == 'n' {
			_, w := readVarint(c[3:])
			return w > 0 && 3+w == len(c) && int(c[1])<<8|int(c[2]) <= decimal.MaxScale
		}
		return len(c) > 0 && c[0] == 'N' && checkNumeric(c[1:])
	case TimeTZ:
		return len(c) == 12
	case Interval, UUID:
		return len(c) == 16
	case JSONB:
		return c != ""
	case Array:
		return len(c) >= 2
	case Record:
		return len(c) >= 3
	case TSVector, TSQuery:
		return len(c) >= 8
	case Vector, HalfVec:
		return len(c)%vectorWidth(t.Kind) == 0 && len(c)/vectorWidth(t.Kind) <= MaxVectorDims
	case Bit, Varbit:
		return len(c) >= 4 && (uint64(beUint32(c))+7)/8 == uint64(len(c)-4)
	}
	return true
}

// maxCellDepth limits the nesting of arrays and records.
const maxCellDepth = 64

// checkFixed validates that an untrusted integer is in range for a fixed kind.
func checkFixed(k Kind, n int64) bool {
	switch k {
	case Bool:
		return n == 0 || n == 1
	case Char:
		return n >= 0 && n <= math.MaxUint8
	case Int2:
		return int64(int16(n)) == n
	case Int4, Date:
		return int64(int32(n)) == n
	case OID, XID, CID, Regclass, Regtype, Regproc, Regnamespace, Regrole, Regprocedure, Regoper, Regconfig, Regdictionary:
		return int64(uint32(n)) == n
	case Time:
		return n >= 0 && n <= calendar.UsecPerDay
	}
	return true
}

// readVarint reads a zigzag varint; the second result is its length, 0 if c does not
// hold one.
func readVarint(c string) (int64, int) {
	u, n := readUvarint(c)
	return int64(u>>1) ^ -int64(u&1), n
}
