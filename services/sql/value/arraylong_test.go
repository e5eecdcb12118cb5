package value

import "testing"

// These operations would take minutes if they compared all pairs of elements.
func TestLongArraysAreComparedAsSets(t *testing.T) {
	const n = 1 << 18
	up, down := make([]Value, n), make([]Value, n)
	for i := range n {
		up[i], down[i] = NewInt(Int4, int64(i)), NewInt(Int4, int64(-i-1))
	}
	a, b := NewArray(Of(Int4), up), NewArray(Of(Int4), down)
	part := NewArray(Of(Int4), up[n/2:])
	withNull := NewArray(Of(Int4), append(up[n/2:n:n], Value{}))
	if !ArrayContains(a, a) || !ArrayContains(a, part) || ArrayContains(part, a) || ArrayContains(withNull, withNull) {
		t.Error("ArrayContains")
	}
	if ArrayOverlaps(a, b) || !ArrayOverlaps(part, a) {
		t.Error("ArrayOverlaps")
	}
}
