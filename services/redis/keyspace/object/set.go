package object

import (
	"cmp"
	"slices"
	"unsafe"

	"nodedb.internal/services/redis/resp"
)

// Set is a Redis set, with unordered members at the indexes 0 to Len()-1. Each member is the name
// of an element with an empty value. Callers must not modify returned members.
type Set struct {
	followed
	dict  Dict[struct{}]
	texts int // number of members that are not integers
}

// memberBytes converts s without copying. The result must not be modified.
func memberBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

func (s *Set) Kind() Kind    { return KindSet }
func (s *Set) Empty() bool   { return s.Len() == 0 }
func (s *Set) Elements() int { return s.Len() }
func (s *Set) Size() int     { return int(unsafe.Sizeof(*s)) + s.dict.Size() }

// Len counts the members.
func (s *Set) Len() int { return s.dict.Len() }

// Has reports whether member is in the set.
func (s *Set) Has(member []byte) bool { return s.dict.Find(member) >= 0 }

// At returns the member at index i.
func (s *Set) At(i int) []byte { return memberBytes(s.dict.Name(i)) }

// Integers reports whether the set is small and contains only integers. Members and Scan return
// such a set in ascending order.
func (s *Set) Integers() bool { return s.texts == 0 && s.Len() <= SmallDict }

// Insert adds a member and reports whether it is new.
func (s *Set) Insert(member []byte) bool {
	if _, added := s.dict.Put(member); !added {
		return false
	}
	if _, ok := resp.ParseInt(member); !ok {
		s.texts++
	}
	if s.journal != nil {
		s.journal.Set(member, nil)
	}
	return true
}

// Remove deletes a member and reports whether it existed.
func (s *Set) Remove(member []byte) bool {
	i := s.dict.Find(member)
	if i < 0 {
		return false
	}
	s.dict.Remove(i)
	if _, ok := resp.ParseInt(member); !ok {
		s.texts--
	}
	if s.journal != nil {
		s.journal.Delete(member)
	}
	return true
}

// Members yields all members. The set must not be modified during the iteration.
func (s *Set) Members(yield func([]byte) bool) {
	if !s.Integers() {
		for i := 0; i < s.Len() && yield(s.At(i)); i++ {
		}
		return
	}
	type number struct {
		value int64
		place int
	}
	numbers := make([]number, 0, 32)
	for i := range s.Len() {
		n, _ := resp.ParseInt(s.At(i))
		numbers = append(numbers, number{n, i})
	}
	slices.SortFunc(numbers, func(a, b number) int { return cmp.Compare(a.value, b.value) })
	for _, n := range numbers {
		if !yield(s.At(n.place)) {
			return
		}
	}
}

// Scan visits the members incrementally, as Dict.Scan does.
func (s *Set) Scan(cursor uint64, count int, visit func(member []byte)) uint64 {
	if !s.Integers() {
		return s.dict.Scan(cursor, count, func(i int) { visit(s.At(i)) })
	}
	for member := range s.Members {
		visit(member)
	}
	return 0
}

func (s *Set) Each(yield func(name, value []byte) bool) {
	for i := 0; i < s.Len() && yield(s.At(i), nil); i++ {
	}
}

func (s *Set) Add(name, value []byte) error {
	if len(value) > 0 || !s.Insert(name) {
		return ErrCorrupt
	}
	return nil
}
