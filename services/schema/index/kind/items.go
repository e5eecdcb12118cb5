package kind

import (
	"bytes"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Inverted is a kind that splits values into items, such as the elements of an array, and stores an
// entry for each item of a row. The entry's key is the item followed by the row's
// primary key, so no item may be a prefix of another.
type Inverted interface {
	Filtering
	// StoresItems reports whether this index has such entries. That can depend on its operator classes.
	StoresItems(x *catalog.Index) bool
	// AddItems adds the items of v, which is the value of a part and is not NULL.
	AddItems(dst *Items, x *catalog.Index, part int, v value.Value)
	// Required returns the items that a row needs to satisfy an operator that Filters has accepted.
	// operand is the other argument, which is not NULL. The row has at least one item of each
	// group. Without groups any row may match, and with an empty group none does.
	Required(x *catalog.Index, op Operator, operand value.Value) (groups [][][]byte)
}

// Items is a list of items whose memory can be reused.
type Items struct {
	// Buf holds the bytes of all items. To add an item, append it to Buf and call End.
	Buf  []byte
	used int      // the length of Buf at the last call of End
	ends [][2]int // the start and the end of each item in Buf
}

// Reset empties the list.
func (s *Items) Reset() { s.Buf, s.used, s.ends = s.Buf[:0], 0, s.ends[:0] }

// End completes the item that was appended to Buf.
func (s *Items) End() {
	s.ends = append(s.ends, [2]int{s.used, len(s.Buf)})
	s.used = len(s.Buf)
}

// Len returns the number of items.
func (s *Items) Len() int { return len(s.ends) }

// At returns item i, which is valid until Reset.
func (s *Items) At(i int) []byte { return s.item(s.ends[i]) }

func (s *Items) item(e [2]int) []byte { return s.Buf[e[0]:e[1]:e[1]] }

// Sort sorts the items and removes duplicates.
func (s *Items) Sort() {
	slices.SortFunc(s.ends, func(a, b [2]int) int { return bytes.Compare(s.item(a), s.item(b)) })
	s.ends = slices.CompactFunc(s.ends, func(a, b [2]int) bool { return bytes.Equal(s.item(a), s.item(b)) })
}
