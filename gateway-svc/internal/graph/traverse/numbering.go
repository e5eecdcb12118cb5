package traverse

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// numbering gives consecutive numbers to the vertices, or to the edges, of several tables.
type numbering struct {
	tables []Table
	keys   []*tableKeys // by table; nil until the table has a number
	places []place      // by number
}

type tableKeys struct {
	exec.KeyTable
	numbers []int32 // by position in the KeyTable
}

// place locates a key in the KeyTable of its table.
type place struct{ table, position int32 }

func newNumbering(tables []Table) numbering {
	return numbering{tables: tables, keys: make([]*tableKeys, len(tables))}
}

// WidenKey returns the type in which a column of a key is kept. An edge may refer to a vertex with
// a wider integer or a longer string than the vertex table can hold.
func WidenKey(t value.Type) value.Type {
	switch t.Kind {
	case value.Int2, value.Int4:
		return value.Of(value.Int8)
	case value.Varchar:
		return value.Of(value.Text)
	}
	return t.Bare()
}

func (n *numbering) keysOf(table int) *tableKeys {
	if n.keys[table] == nil {
		types := make([]value.Type, len(n.tables[table].Key))
		for i := range types {
			types[i] = WidenKey(n.tables[table].Key[i])
		}
		n.keys[table] = &tableKeys{KeyTable: exec.NewKeyTable(types)}
	}
	return n.keys[table]
}

// grow makes room for more keys of a table.
func (n *numbering) grow(table, more int) {
	t := n.keysOf(table)
	t.Grow(more)
	t.numbers, n.places = slices.Grow(t.numbers, more), slices.Grow(n.places, more)
}

// number returns the number of the key in a row of keys, and assigns one if the key is new.
func (n *numbering) number(table int, keys *value.Batch, row int) int32 {
	t := n.keysOf(table)
	position, fresh := t.Add(keys, row)
	if fresh {
		t.numbers = append(t.numbers, int32(len(n.places)))
		n.places = append(n.places, place{int32(table), int32(position)})
	}
	return t.numbers[position]
}

// find returns the number of the key in a row of keys, or -1 if it has none.
func (n *numbering) find(table int, keys *value.Batch, row int) int32 {
	if t := n.keys[table]; t != nil {
		if position := t.Find(keys, row); position >= 0 {
			return t.numbers[position]
		}
	}
	return -1
}

func (n *numbering) tableOf(number int32) int { return int(n.places[number].table) }

// keyPart returns one column of a key, with its widened type.
func (n *numbering) keyPart(number int32, column int) value.Value {
	p := n.places[number]
	return n.keys[p.table].Keys().Cols[column].At(int(p.position))
}

// appendKey appends all columns of a key.
func (n *numbering) appendKey(dst []value.Value, number int32) []value.Value {
	p := n.places[number]
	return n.keys[p.table].Keys().Row(dst, int(p.position))
}

// identity returns a value that is the same for an element in all numberings of the same tables.
func (n *numbering) identity(number int32) value.Value {
	table := n.tableOf(number)
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 16), uint16(table))
	for i := range n.tables[table].Key {
		b = value.AppendKey(b, n.keyPart(number, i), false, false)
	}
	return value.NewString(value.Bytea, string(b))
}

// sort orders numbers by table and key. After a cancellation, it treats all keys as equal, which ends the
// sort in linear time.
func (n *numbering) sort(ctx context.Context, numbers []int32) (err error) {
	var pace pacer
	slices.SortFunc(numbers, func(a, b int32) int {
		if pace.isDue() {
			err = ctx.Err()
		}
		if err != nil {
			return 0
		}
		order := cmp.Compare(n.tableOf(a), n.tableOf(b))
		for i := 0; order == 0 && i < len(n.tables[n.tableOf(a)].Key); i++ {
			order = value.Compare(n.keyPart(a, i), n.keyPart(b, i))
		}
		return order
	})
	return err
}

func (n *numbering) bytes() int {
	bytes := 8 * cap(n.places)
	for _, t := range n.keys {
		if t != nil {
			bytes += t.Bytes() + 4*cap(t.numbers)
		}
	}
	return bytes
}

// byNumber holds a value for each number. It grows on demand, and missing values are zero.
type byNumber[T any] []T

func (s byNumber[T]) get(number int32) (value T) {
	if int(number) < len(s) {
		return s[number]
	}
	return value
}

func (s *byNumber[T]) set(number int32, value T) {
	if n := int(number) + 1; n > len(*s) {
		*s = append(*s, make([]T, max(n, 32, 2*len(*s))-len(*s))...)
	}
	(*s)[number] = value
}

// columnsOf returns a view of the columns [from, from+n) of b.
func columnsOf(b *value.Batch, from, n int) value.Batch {
	return value.Batch{Cols: b.Cols[from : from+n], N: b.N}
}

func hasNull(b *value.Batch, row int) bool {
	for i := range b.Cols {
		if b.Cols[i].IsNull(row) {
			return true
		}
	}
	return false
}
