package value

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// A tuple is a stored row:
//
//	version(1)
//	per column that is stored, by ascending ID:
//	  uvarint of (ID - the ID before) << 2 | class, then by class
//	  0  explicit NULL
//	  1  zigzag varint: fixed kinds
//	  2  8 bytes, big endian: floats
//	  3  length(uvarint) and the cell: all others
//
// The class lets a reader skip columns that it no longer knows.
// A NULL is left out, unless the column has a default for rows that were there
// before it (then an absent column does not mean NULL).
const (
	tupleVersion = 1

	classNull  = 0
	classInt   = 1
	classFloat = 2
	classCell  = 3
)

// AppendTuple appends a row in which vals[i] is the value of column ids[i]. ids must be ascending.
// NULLs are omitted.
func AppendTuple(dst []byte, ids []uint32, vals []Value) []byte {
	dst = append(dst, tupleVersion)
	prev := uint32(0)
	for i := range vals {
		if vals[i].kind != Null {
			dst = appendTupleColumn(dst, ids[i]-prev, &vals[i])
			prev = ids[i]
		}
	}
	return dst
}

// AppendTupleNulls is AppendTuple, but writes the NULLs of the columns nullIDs
// (ascending) explicitly.
func AppendTupleNulls(dst []byte, ids []uint32, vals []Value, nullIDs ...uint32) []byte {
	dst = append(dst, tupleVersion)
	prev := uint32(0)
	for i := range vals {
		for len(nullIDs) > 0 && nullIDs[0] < ids[i] {
			nullIDs = nullIDs[1:]
		}
		if vals[i].kind == Null && (len(nullIDs) == 0 || nullIDs[0] != ids[i]) {
			continue
		}
		dst = appendTupleColumn(dst, ids[i]-prev, &vals[i])
		prev = ids[i]
	}
	return dst
}

func appendTupleColumn(dst []byte, delta uint32, v *Value) []byte {
	tag := uint64(delta) << 2
	switch {
	case v.kind == Null:
		return binary.AppendUvarint(dst, tag|classNull)
	case v.kind == Float8 || v.kind == Float4:
		return binary.BigEndian.AppendUint64(binary.AppendUvarint(dst, tag|classFloat), uint64(v.n))
	case v.kind.IsFixed():
		return binary.AppendVarint(binary.AppendUvarint(dst, tag|classInt), v.n)
	}
	dst = binary.AppendUvarint(dst, tag|classCell)
	dst = binary.AppendUvarint(dst, uint64(cellSize(*v)))
	return appendCell(dst, *v)
}

// DecodeTuple decodes column ids[i], of type types[i], into dst[i]. ids must be ascending. An
// absent column leaves dst[i] unchanged, and an explicit NULL sets it to NULL. Strings alias tuple.
func DecodeTuple(tuple []byte, ids []uint32, types []Type, dst []Value) error {
	if len(tuple) == 0 || tuple[0] != tupleVersion {
		return errTuple("unknown version")
	}
	s := aliasString(tuple[1:])
	id, j := uint64(0), 0
	for s != "" && j < len(ids) {
		tag, w := readUvarint(s)
		if w == 0 {
			return errTuple("bad column tag")
		}
		s = s[w:]
		if id += tag >> 2; id > 1<<32-1 {
			return errTuple("column out of range")
		}
		for j < len(ids) && uint64(ids[j]) < id {
			j++
		}
		wanted := j < len(ids) && uint64(ids[j]) == id
		var err error
		if s, err = decodeTupleColumn(s, byte(tag&3), wanted, types, dst, j); err != nil {
			return err
		}
		if wanted {
			j++
		}
	}
	return nil
}

// decodeTupleColumn decodes one column into dst[j] if wanted is set, and skips it otherwise.
func decodeTupleColumn(s string, class byte, wanted bool, types []Type, dst []Value, j int) (string, error) {
	switch class {
	case classNull:
		if wanted {
			dst[j] = Value{}
		}
		return s, nil
	case classInt:
		n, w := readVarint(s)
		if w == 0 {
			return "", errTuple("bad integer")
		}
		if wanted {
			if !types[j].Kind.IsFixed() {
				return "", errTuple("integer where a " + types[j].Kind.String() + " was expected")
			}
			dst[j] = Value{kind: types[j].Kind, n: n}
		}
		return s[w:], nil
	case classFloat:
		if len(s) < 8 {
			return "", errTuple("bad float")
		}
		if wanted {
			if k := types[j].Kind; k != Float8 && k != Float4 {
				return "", errTuple("float where a " + k.String() + " was expected")
			}
			dst[j] = Value{kind: types[j].Kind, n: int64(beUint64(s))}
		}
		return s[8:], nil
	}
	n, w := readUvarint(s)
	if w == 0 || n > uint64(len(s)-w) {
		return "", errTuple("bad length")
	}
	c := s[w : w+int(n)]
	if wanted {
		if types[j].Kind.IsFixed() || !checkShallow(types[j], c) {
			return "", errTuple("malformed " + types[j].Kind.String())
		}
		dst[j] = cellValue(types[j], c)
	}
	return s[w+int(n):], nil
}

func errTuple(what string) error {
	return dberr.New(dberr.DataCorrupted, "malformed row: %s", what)
}
