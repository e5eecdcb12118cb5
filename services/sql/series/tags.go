package series

import (
	"encoding/binary"
	"iter"
)

// Tags identifies a series. It lists the non-NULL tags in ascending order of their column
// IDs, each as
//
//	uvarint(column) uvarint(len value) value
//
// The encoding is canonical: two series are the same exactly if their Tags are equal. Shards
// store it, and its hash chooses the vshard, so it can never change.
type Tags string

// MaxTagsBytes limits the encoded tags of one series.
const MaxTagsBytes = 16 << 10

// AppendTag appends one tag. The caller appends the tags of a series in ascending order of column.
func AppendTag[S ~string | ~[]byte](dst []byte, column uint32, value S) []byte {
	dst = binary.AppendUvarint(dst, uint64(column))
	return append(binary.AppendUvarint(dst, uint64(len(value))), value...)
}

// All yields the column and the value of each tag. It stops at a malformed tag; see Valid.
func (t Tags) All() iter.Seq2[uint32, string] {
	return func(yield func(uint32, string) bool) {
		for rest := t; rest != ""; {
			column, value, next, ok := rest.cutFirst()
			if !ok || !yield(column, value) {
				return
			}
			rest = next
		}
	}
}

// Get returns the value of one tag, and false if the series does not have it.
func (t Tags) Get(column uint32) (string, bool) {
	for c, value := range t.All() {
		if c >= column {
			if c == column {
				return value, true
			}
			break
		}
	}
	return "", false
}

// Valid reports whether t is canonical and within MaxTagsBytes.
func (t Tags) Valid() bool {
	last := int64(-1)
	for rest := t; rest != ""; {
		column, _, next, ok := rest.cutFirst()
		if !ok || int64(column) <= last {
			return false
		}
		last, rest = int64(column), next
	}
	return len(t) <= MaxTagsBytes
}

// cutFirst splits off the first tag.
func (t Tags) cutFirst() (column uint32, value string, rest Tags, ok bool) {
	column, t, ok = t.cutNumber()
	if !ok {
		return 0, "", "", false
	}
	n, t, ok := t.cutNumber()
	if !ok || uint64(n) > uint64(len(t)) {
		return 0, "", "", false
	}
	return column, string(t[:n]), t[n:], true
}

// cutNumber splits off a uvarint that fits 32 bits and has no redundant bytes.
func (t Tags) cutNumber() (uint32, Tags, bool) {
	var n uint64
	for i := 0; i < len(t) && i < binary.MaxVarintLen32; i++ {
		n |= uint64(t[i]&0x7f) << (7 * i)
		if t[i] < 0x80 {
			return uint32(n), t[i+1:], n>>32 == 0 && (i == 0 || t[i] != 0)
		}
	}
	return 0, "", false
}
