package object

import "unsafe"

// Hash is a Redis hash, whose fields are indexed as in a Dict. Each element is a field and its
// value.
type Hash struct {
	followed
	fields Dict[string]
	values int // total size of the values
}

var _ Items = (*Hash)(nil)

func (h *Hash) Kind() Kind    { return KindHash }
func (h *Hash) Empty() bool   { return h.Len() == 0 }
func (h *Hash) Elements() int { return h.Len() }
func (h *Hash) Size() int     { return int(unsafe.Sizeof(*h)) + h.fields.Size() + h.values }

// Len returns the number of fields, or 0 if h is nil.
func (h *Hash) Len() int {
	if h == nil {
		return 0
	}
	return h.fields.Len()
}

// Each implements Items.
func (h *Hash) Each(yield func(name, value []byte) bool) {
	var buf []byte
	for i := range h.Len() {
		field, value := h.At(i)
		buf = append(append(buf[:0], field...), value...)
		if !yield(buf[:len(field):len(field)], buf[len(field):]) {
			return
		}
	}
}

// Add implements Items.
func (h *Hash) Add(name, value []byte) error {
	i, added := h.fields.Put(name)
	if !added {
		return ErrCorrupt
	}
	h.set(i, name, value)
	return nil
}

// At returns the field and value at index i.
func (h *Hash) At(i int) (field, value string) { return h.fields.Name(i), *h.fields.Value(i) }

// Get returns the value of a field. A nil Hash is treated as empty.
func (h *Hash) Get(field []byte) (value string, found bool) {
	if h != nil {
		if i := h.fields.Find(field); i >= 0 {
			return *h.fields.Value(i), true
		}
	}
	return "", false
}

// Set sets the value of a field and reports whether the field is new.
func (h *Hash) Set(field, value []byte) (added bool) {
	i, added := h.fields.Put(field)
	h.set(i, field, value)
	return added
}

func (h *Hash) set(i int, field, value []byte) {
	old := h.fields.Value(i)
	h.values += len(value) - len(*old)
	if *old = string(value); h.journal != nil {
		h.journal.Set(field, value)
	}
}

// Delete removes a field and reports whether it existed.
func (h *Hash) Delete(field []byte) bool {
	i := h.fields.Find(field)
	if i < 0 {
		return false
	}
	h.values -= len(*h.fields.Value(i))
	if h.fields.Remove(i); h.journal != nil {
		h.journal.Delete(field)
	}
	return true
}

// Scan visits the fields incrementally, as Dict.Scan does.
func (h *Hash) Scan(cursor uint64, count int, visit func(i int)) uint64 {
	return h.fields.Scan(cursor, count, visit)
}
