package value

// Reset empties b for rows of these types, keeping its memory. Values handed
// out stay good.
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

// Gather adds the rows of src that sel names, in its order. src has the columns
// of b.
func (b *Batch) Gather(src *Batch, sel []int32) {
	for i := range b.Cols {
		b.Cols[i].Gather(&src.Cols[i], sel)
	}
	b.N += len(sel)
}

// Gather adds the values of src that sel names; a negative one is NULL. src
// has the type of v but for modifiers.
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
			v.data = append(v.data, src.data[src.off[i]:src.off[i+1]]...)
		}
		v.off = append(v.off, uint32(len(v.data)))
		v.n++
	}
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
		v.data = append(v.data, src.data[src.off[from]:src.off[to]]...)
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

// AppendVec adds all values of src, which has the type of v but for modifiers.
func (v *Vec) AppendVec(src *Vec) { v.appendRange(src, 0, src.n) }
