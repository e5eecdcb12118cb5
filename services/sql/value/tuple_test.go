package value

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestTuplesComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 8).Draw(t, "columns")
		ids, types, vals := make([]uint32, n), make([]Type, n), make([]Value, n)
		id := uint32(0)
		for i := range n {
			id += rapid.SampledFrom([]uint32{1, 2, 100}).Draw(t, "gap")
			ids[i], types[i] = id, genType(t)
			vals[i] = genNullable(t, types[i])
		}
		tuple := AppendTuple(nil, ids, vals)
		// Read a subset of the columns, together with some that the tuple does not contain.
		var wantIDs []uint32
		var wantTypes []Type
		var want, got []Value
		missing := NewText("missing")
		for i := range n {
			if rapid.Bool().Draw(t, "read") {
				wantIDs, wantTypes = append(wantIDs, ids[i]), append(wantTypes, types[i])
				if vals[i].IsNull() {
					want = append(want, missing)
				} else {
					want = append(want, vals[i])
				}
				got = append(got, missing)
			}
		}
		wantIDs, wantTypes = append(wantIDs, id+5), append(wantTypes, Of(Text))
		want, got = append(want, missing), append(got, missing)
		if err := DecodeTuple(tuple, wantIDs, wantTypes, got); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %#v, want %#v", got, want)
		}
	})
}

func TestExplicitNullsOverrideTheMissingValue(t *testing.T) {
	ids := []uint32{1, 2, 3}
	tuple := AppendTupleNulls(nil, ids, []Value{NewInt(Int4, 7), {}, {}}, 3)
	got := []Value{{}, NewText("preset"), NewText("preset")}
	if err := DecodeTuple(tuple, ids, []Type{Of(Int4), Of(Text), Of(Text)}, got); err != nil {
		t.Fatal(err)
	}
	if want := []Value{NewInt(Int4, 7), NewText("preset"), {}}; !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func FuzzDecodeTuple(f *testing.F) {
	f.Add(AppendTuple(nil, []uint32{1, 2, 9}, []Value{NewInt(Int4, 7), NewText("a"), NewFloat(Float8, 1.5)}))
	f.Fuzz(func(t *testing.T, tuple []byte) {
		ids, types := []uint32{}, []Type{}
		for i, typ := range keyTypes {
			ids, types = append(ids, uint32(i)+1), append(types, typ)
		}
		dst := make([]Value, len(ids))
		if DecodeTuple(tuple, ids, types, dst) != nil {
			return
		}
		for i, v := range dst {
			if v.IsNull() || types[i].Kind == JSONB || types[i].Kind == Array || types[i].Kind == Record {
				continue // the store's checksums protect their contents
			}
			AppendText(nil, v, nil)
			AppendKey(nil, v, false, false)
		}
	})
}

func BenchmarkTuple(b *testing.B) {
	ids := []uint32{1, 2, 3, 4, 5}
	types := []Type{Of(Int8), Of(Text), Of(Numeric), Of(Timestamptz), Of(Float8)}
	vals := []Value{NewInt(Int8, 123456), NewText("a customer of ours"), NewNumeric(123456, 2),
		NewInt(Timestamptz, 800000000000000), NewFloat(Float8, 1.5)}
	tuple := AppendTuple(nil, ids, vals)
	b.Run("append", func(b *testing.B) {
		b.ReportAllocs()
		buf := make([]byte, 0, 128)
		for b.Loop() {
			buf = AppendTuple(buf[:0], ids, vals)
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		dst := make([]Value, len(ids))
		for b.Loop() {
			if err := DecodeTuple(tuple, ids, types, dst); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("decode one of five", func(b *testing.B) {
		b.ReportAllocs()
		dst := make([]Value, 1)
		for b.Loop() {
			if err := DecodeTuple(tuple, ids[2:3], types[2:3], dst); err != nil {
				b.Fatal(err)
			}
		}
	})
}
