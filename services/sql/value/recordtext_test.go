package value

import (
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestTextOfNestedRowsIsBounded(t *testing.T) {
	length.Long(t)
	v := NewText("a b")
	for range 40 {
		v = NewRecord([]Type{Of(v.Kind())}, []Value{v})
	}
	defer func() {
		if recover() == nil {
			t.Error("a row with 40 levels was printed")
		}
	}()
	TextOf(v, nil)
}
