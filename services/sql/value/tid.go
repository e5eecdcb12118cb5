package value

import (
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/sql/value/internal/ascii"
)

// A TID is stored in its text form, (block,offset).

func parseTID(s string) (Value, error) {
	t := strings.Trim(s, ascii.Blanks)
	block, offset, ok := strings.Cut(strings.TrimSuffix(strings.TrimPrefix(t, "("), ")"), ",")
	if ok && strings.HasPrefix(t, "(") && strings.HasSuffix(t, ")") {
		b, err1 := strconv.ParseUint(block, 10, 32)
		o, err2 := strconv.ParseUint(offset, 10, 16)
		if err1 == nil && err2 == nil {
			return newTID(uint32(b), uint16(o)), nil
		}
	}
	return Value{}, errSyntax("tid", s)
}

func newTID(block uint32, offset uint16) Value {
	return Value{kind: TID, s: fmt.Sprintf("(%d,%d)", block, offset)}
}

func tidParts(s string) (block uint32, offset uint16) {
	v, err := parseTID(s)
	if err == nil {
		fmt.Sscanf(v.s, "(%d,%d)", &block, &offset)
	}
	return block, offset
}

func (r *binaryReader) readTID() Value {
	block := r.Uint32()
	return newTID(block, r.Uint16())
}
