package script

import "math"

// table is a Lua table. Consecutive integer keys from 1 are stored in an array that grows one
// element at a time. Other keys are stored in insertion order. Both parts can contain nil values.
type table struct {
	array   []value
	entries []entry
	index   map[value]int // index into entries, built above fewEntries
	gone    int           // the number of entries whose value is nil
	meta    *table
	frozen  bool
	mark    uint32 // see machine.measure
}

type entry struct{ key, v value }

// fewEntries is the size up to which a linear search is faster than hashing.
const fewEntries = 8

func (m *machine) newTable(items int) *table {
	m.chargeMemory(tableSize + items*slotSize)
	return &table{array: make([]value, 0, items)}
}

// newSingleFieldTable returns a table with one field.
func (m *machine) newSingleFieldTable(key, v value) *table {
	m.chargeMemory(tableSize + entrySize)
	return &table{entries: []entry{{key, v}}}
}

// arrayIndex returns the index of key in an array part of length n, or -1 if it is not in that range.
func arrayIndex(key value, n int) int {
	if f, ok := key.(float64); ok && f >= 1 && f <= float64(n) && f == float64(int(f)) {
		return int(f) - 1
	}
	return -1
}

func (t *table) find(key value) int {
	if t.index != nil {
		if i, ok := t.index[key]; ok {
			return i
		}
		return -1
	}
	for i := range t.entries {
		if t.entries[i].key == key {
			return i
		}
	}
	return -1
}

func (t *table) get(key value) value {
	if i := arrayIndex(key, len(t.array)); i >= 0 {
		return t.array[i]
	}
	if i := t.find(key); i >= 0 {
		return t.entries[i].v
	}
	return nil
}

func (t *table) at(i int) value {
	switch {
	case i >= 1 && i <= len(t.array):
		return t.array[i-1]
	case len(t.entries) == 0:
		return nil
	}
	return t.get(integerValue(i))
}

// set stores a value and returns the number of bytes by which the table grew. The key must not be
// nil or NaN.
func (t *table) set(key, v value) int {
	switch i := arrayIndex(key, len(t.array)+1); {
	case i == len(t.array) && v != nil:
		t.array = append(t.array, v)
		return slotSize + t.moveEntriesToArray()
	case i >= 0 && i < len(t.array):
		t.array[i] = v
		return 0
	}
	if i := t.find(key); i >= 0 {
		if e := &t.entries[i]; e.v == nil && v != nil {
			t.gone--
		} else if e.v != nil && v == nil {
			t.gone++
		}
		t.entries[i].v = v
		return 0
	}
	if v == nil {
		return 0
	}
	if t.gone > len(t.entries)/2 { // compact only on insert, because a traversal may remove keys
		old := t.entries
		t.entries, t.index, t.gone = nil, nil, 0
		for _, e := range old {
			if e.v != nil {
				t.add(e)
			}
		}
	}
	t.add(entry{key, v})
	return entrySize
}

func (t *table) add(e entry) {
	t.entries = append(t.entries, e)
	if t.index != nil {
		t.index[e.key] = len(t.entries) - 1
	} else if len(t.entries) > fewEntries {
		t.index = make(map[value]int, 2*fewEntries)
		for i, e := range t.entries {
			t.index[e.key] = i
		}
	}
}

// moveEntriesToArray moves entries whose keys directly follow the array part into the array.
func (t *table) moveEntriesToArray() (grown int) {
	for len(t.entries) > t.gone {
		i := t.find(integerValue(len(t.array) + 1))
		if i < 0 || t.entries[i].v == nil {
			break
		}
		t.array = append(t.array, t.entries[i].v)
		t.entries[i].v = nil
		t.gone++
		grown += slotSize
	}
	return grown
}

// length returns a border: an index whose value is not nil while the next value is nil, or 0.
func (t *table) length() int {
	low, high := 0, len(t.array)
	if high == 0 || t.array[high-1] != nil {
		return high
	}
	for high-low > 1 {
		if middle := (low + high) / 2; t.array[middle-1] == nil {
			high = middle
		} else {
			low = middle
		}
	}
	return low
}

// pairFrom returns the first pair at or after position, and the position that follows it. The key is
// nil at the end.
func (m *machine) pairFrom(t *table, position int) (key, v value, behind int) {
	for ; position < len(t.array); position++ {
		if m.spendSteps(1); t.array[position] != nil {
			return integerValue(position + 1), t.array[position], position + 1
		}
	}
	for ; position < len(t.array)+len(t.entries); position++ {
		m.spendSteps(1)
		if e := t.entries[position-len(t.array)]; e.v != nil {
			return e.key, e.v, position + 1
		}
	}
	return nil, nil, position
}

// pairs yields the keys and values of a table.
func (m *machine) pairs(t *table) func(yield func(key, v value) bool) {
	return func(yield func(key, v value) bool) {
		for key, v, at := m.pairFrom(t, 0); key != nil && yield(key, v); {
			key, v, at = m.pairFrom(t, at)
		}
	}
}

const errReadOnly = "Attempt to modify a readonly table"

// rawSet is table.set with the checks and accounting that scripts need. line is 0 in library
// functions.
func (m *machine) rawSet(t *table, key, v value, line int) {
	if f, ok := key.(float64); ok && math.IsNaN(f) {
		m.failAt(line, "table index is NaN")
	} else if t.frozen {
		m.failAt(line, errReadOnly)
	} else if key == nil {
		m.failAt(line, "table index is nil")
	}
	m.spendOnValue(key)
	m.chargeMemory(t.set(key, v))
}
