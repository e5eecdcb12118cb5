package logical

// ColumnSet is a set of column IDs.
type ColumnSet []uint64

func (s *ColumnSet) Add(id int) {
	for len(*s) <= id>>6 {
		*s = append(*s, 0)
	}
	(*s)[id>>6] |= 1 << (id & 63)
}

// Has reports whether id is in the set. It returns false for a negative ID, which a layout uses for
// a placeholder column.
func (s ColumnSet) Has(id int) bool {
	return id >= 0 && id>>6 < len(s) && s[id>>6]&(1<<(id&63)) != 0
}

func (s *ColumnSet) AddColumns(cs []Column) {
	for i := range cs {
		s.Add(cs[i].ID)
	}
}

func (s ColumnSet) Clone() ColumnSet { return append(ColumnSet(nil), s...) }

// With returns the union of the two sets.
func (s ColumnSet) With(o ColumnSet) ColumnSet {
	if len(s) < len(o) {
		s, o = o, s
	}
	s = s.Clone()
	for i := range o {
		s[i] |= o[i]
	}
	return s
}

func ColumnsOf(r Rel) ColumnSet {
	var s ColumnSet
	s.AddColumns(r.Columns())
	return s
}
