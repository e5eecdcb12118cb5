package value

// Reset empties b and prepares it for rows of the given types, reusing its memory. Values obtained
// from b earlier remain valid.
func (b *Batch) Reset(types []Type) {
	b.N = 0
	if cap(b.Cols) < len(types) {
		cols := make([]Vec, len(types))
		copy(cols, b.Cols)
		b.Cols = cols
	}
	b.Cols = b.Cols[:len(types)]
	for i := range b.Cols {
		b.Cols[i].Reset(types[i])
	}
}

// Gather appends the rows of src at the indexes in sel, in that order. src must have the same
// columns as b.
func (b *Batch) Gather(src *Batch, sel []int32) {
	for i := range b.Cols {
		b.Cols[i].Gather(&src.Cols[i], sel)
	}
	b.N += len(sel)
}

// Gather appends the values of src at the indexes in sel. A negative index appends NULL. src must
// have the same type as v, except for the typmod.
func (v *Vec) Gather(src *Vec, sel []int32) {
	if v.Type.Kind.IsFixed() {
		for _, i := range sel {
			if i < 0 || src.IsNull(int(i)) {
				v.setNull(v.n)
				v.fix = append(v.fix, 0)
			} else {
				v.fix = append(v.fix, src.fix[i])
			}
			v.n++
		}
		return
	}
	if len(v.off) == 0 {
		v.off = append(v.off, 0)
	}
	for _, i := range sel {
		if i < 0 || src.IsNull(int(i)) {
			v.setNull(v.n)
		} else {
			v.appendCell(src.data[src.off[i]:src.off[i+1]])
		}
		v.off = append(v.off, uint32(len(v.data)))
		v.n++
	}
}

// sharedCellBytes is the size from which a column shares a value's memory instead of copying it.
// Rows of this size travel in batches of one, so a join that repeats such a value for many rows
// does work that is independent of the value's size.
const sharedCellBytes = 64 << 10

// appendCell adds the bytes of one value of another column. Sharing them is safe because the data of
// a column is never overwritten, and the capacity is cut so that a later append copies.
func (v *Vec) appendCell(cell []byte) {
	if len(cell) >= sharedCellBytes && len(v.data) == 0 {
		v.data = cell[:len(cell):len(cell)]
		return
	}
	v.data = append(v.data, cell...)
}

// AppendRange adds rows [from, to) of src, which has the columns of b.
func (b *Batch) AppendRange(src *Batch, from, to int) {
	for i := range b.Cols {
		b.Cols[i].appendRange(&src.Cols[i], from, to)
	}
	b.N += to - from
}

func (v *Vec) appendRange(src *Vec, from, to int) {
	if v.Type.Kind.IsFixed() {
		v.fix = append(v.fix, src.fix[from:to]...)
	} else if to > from {
		if len(v.off) == 0 {
			v.off = append(v.off, 0)
		}
		shift := uint32(len(v.data)) - src.off[from]
		if cells := src.data[src.off[from]:src.off[to]]; to-from == 1 {
			v.appendCell(cells)
		} else {
			v.data = append(v.data, cells...)
		}
		for _, end := range src.off[from+1 : to+1] {
			v.off = append(v.off, end+shift)
		}
	}
	if len(src.nulls) > 0 {
		for i := from; i < to; i++ {
			if src.IsNull(i) {
				v.setNull(v.n + i - from)
			}
		}
	}
	v.n += to - from
}

// AppendRange appends rows [from, to) of src, a column of the same type.
func (v *Vec) AppendRange(src *Vec, from, to int) { v.appendRange(src, from, to) }

// AppendVec appends all values of src, which must have the same type as v except for type modifiers.
func (v *Vec) AppendVec(src *Vec) { v.appendRange(src, 0, src.n) }
