package value

import (
	"testing"

	"pgregory.net/rapid"
)

func TestBatchesComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		types := rapid.SliceOfN(rapid.SampledFrom(keyTypes), 0, 5).Draw(t, "types")
		rows := rapid.IntRange(0, 70).Draw(t, "rows")
		b := NewBatch(types, 0)
		for range rows {
			row := make([]Value, len(types))
			for i, typ := range types {
				// Most cells are NULL, so that many rows need few random draws.
				if rapid.IntRange(0, 30).Draw(t, "fill") == 0 {
					row[i] = genValue(t, typ)
				}
			}
			b.AppendRow(row)
		}
		enc := append(AppendBatch(nil, b), "rest"...)
		got, rest, err := DecodeBatch(enc)
		if err != nil || string(rest) != "rest" {
			t.Fatalf("DecodeBatch: %v, rest %q", err, rest)
		}
		for i := range enc {
			enc[i] = 0xaa // the batch must not alias its encoding
		}
		if got.N != b.N || len(got.Cols) != len(b.Cols) {
			t.Fatalf("got %d x %d, want %d x %d", got.N, len(got.Cols), b.N, len(b.Cols))
		}
		for c := range b.Cols {
			for r := range b.N {
				if x, y := got.Cols[c].At(r), b.Cols[c].At(r); x != y {
					t.Fatalf("column %d row %d: got %#v, want %#v", c, r, x, y)
				}
			}
		}
	})
}

func TestValuesComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := genNullable(t, genType(t))
		enc := append(AppendValue(nil, v), "rest"...)
		got, rest, err := DecodeValue(enc)
		if err != nil || got != v || string(rest) != "rest" {
			t.Fatalf("%#v came back as %#v, rest %q, %v", v, got, rest, err)
		}
	})
}

// use runs every basic operation on a value.
func use(v Value) {
	if v.IsNull() {
		return
	}
	AppendKey(nil, v, true, false)
	Compare(v, v)
	Hash(1, v)
	AppendText(nil, v, nil)
	AppendBinary(nil, v)
	AppendJSONText(nil, v, nil)
}

func FuzzDecodeBatch(f *testing.F) {
	b := NewBatch([]Type{Of(Int4), Of(Text), Of(Numeric), Of(JSONB), ArrayOf(Int4)}, 2)
	var jb JSONBuilder
	jb.BeginObject()
	jb.Key("a")
	jb.Int(1)
	jb.End()
	doc, _ := jb.Done()
	b.AppendRow([]Value{NewInt(Int4, 1), NewText("x"), NewNumeric(15, 1), doc, NewArray(Of(Int4), []Value{NewInt(Int4, 1), {}})})
	b.AppendRow(make([]Value, 5))
	f.Add(AppendBatch(nil, b))
	f.Add(AppendBatch(nil, &Batch{N: 3}))
	f.Fuzz(func(t *testing.T, p []byte) {
		b, _, err := DecodeBatch(p)
		if err != nil {
			return
		}
		if b.Bytes() > 16*len(p)+64*len(b.Cols) {
			t.Fatalf("%d bytes grew to %d", len(p), b.Bytes())
		}
		for c := range b.Cols {
			for r := range min(b.N, 1000) {
				use(b.Cols[c].At(r))
			}
		}
	})
}

func FuzzDecodeValue(f *testing.F) {
	f.Add(AppendValue(nil, NewRecord([]Type{Of(Int4), ArrayOf(Text)}, []Value{NewInt(Int4, 1), NewArray(Of(Text), []Value{NewText("a")})})))
	f.Fuzz(func(t *testing.T, p []byte) {
		if v, _, err := DecodeValue(p); err == nil {
			use(v)
		}
	})
}

func BenchmarkBatch(b *testing.B) {
	batch := NewBatch([]Type{Of(Int8), Of(Text), Of(Numeric), Of(Float8)}, 1024)
	for i := range 1024 {
		batch.AppendRow([]Value{NewInt(Int8, int64(i)), NewText("a customer of ours"), NewNumeric(int64(i), 2), NewFloat(Float8, float64(i))})
	}
	enc := AppendBatch(nil, batch)
	b.Run("append", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(enc)))
		buf := make([]byte, 0, len(enc))
		for b.Loop() {
			buf = AppendBatch(buf[:0], batch)
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(enc)))
		for b.Loop() {
			if _, _, err := DecodeBatch(enc); err != nil {
				b.Fatal(err)
			}
		}
	})
}
