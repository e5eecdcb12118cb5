package value

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

func TestKeysSortLikeValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		typ := genType(t)
		a, b := genNullable(t, typ), genNullable(t, typ)
		desc, first := rapid.Bool().Draw(t, "desc"), rapid.Bool().Draw(t, "nullsFirst")
		ka, kb := AppendKey(nil, a, desc, first), AppendKey(nil, b, desc, first)
		want := CompareNulls(a, b, desc, first)
		if got := bytes.Compare(ka, kb); got != want {
			t.Fatalf("%v: %#v and %#v: keys compare %d, values %d\n%x\n%x", typ, a, b, got, want, ka, kb)
		}
		if want == 0 && Hash(7, a) != Hash(7, b) {
			t.Fatalf("%v: equal values %#v and %#v have different hashes", typ, a, b)
		}
		if a.Kind() != Null && b.Kind() != Null && Equal(a, b) != (Compare(a, b) == 0) {
			t.Fatalf("Equal and Compare differ on %#v and %#v", a, b)
		}
	})
}

func TestKeysComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		typ := genType(t)
		a := genNullable(t, typ)
		desc, first := rapid.Bool().Draw(t, "desc"), rapid.Bool().Draw(t, "nullsFirst")
		key := append(AppendKey(nil, a, desc, first), "rest"...)
		b, rest, err := DecodeKey(typ, key, desc, first)
		if err != nil || string(rest) != "rest" {
			t.Fatalf("%v: DecodeKey(%x) of %#v: %v, rest %q", typ, key, a, err, rest)
		}
		if KeyExact(typ) && a != b || CompareNulls(a, b, false, false) != 0 {
			t.Fatalf("%v: %#v came back as %#v", typ, a, b)
		}
		if again := AppendKey(nil, b, desc, first); !bytes.Equal(again, key[:len(key)-4]) {
			t.Fatalf("%v: %#v has key %x, what it came back as has %x", typ, a, key, again)
		}
	})
}

func TestPrefixEndIsTheNextPrefix(t *testing.T) {
	for _, c := range []struct{ p, want []byte }{
		{[]byte{1, 2}, []byte{1, 3}},
		{[]byte{1, 0xff}, []byte{2}},
		{[]byte{0xff, 0xff}, nil},
		{nil, nil},
	} {
		if got := PrefixEnd(c.p); !bytes.Equal(got, c.want) {
			t.Errorf("PrefixEnd(%x) = %x, want %x", c.p, got, c.want)
		}
	}
}

func FuzzDecodeKey(f *testing.F) {
	f.Add([]byte{1, 4, 0x40, 0, 1, 11, 0}, byte(6), false)
	f.Add([]byte{1, 'a', 0, 1}, byte(7), false)
	f.Add([]byte{1, 2, 5, 0, 0, 0, 1, 1}, byte(17), false)
	f.Fuzz(func(t *testing.T, key []byte, which byte, desc bool) {
		typ := keyTypes[int(which)%len(keyTypes)]
		v, rest, err := DecodeKey(typ, key, desc, false)
		if err != nil {
			return
		}
		// A decoded key yields a value that every other operation accepts.
		again := AppendKey(nil, v, desc, false)
		w, _, err := DecodeKey(typ, again, desc, false)
		if err != nil || CompareNulls(v, w, false, false) != 0 {
			t.Fatalf("%v: %x yields %#v, whose key %x yields %#v, %v", typ, key[:len(key)-len(rest)], v, again, w, err)
		}
		if !v.IsNull() {
			AppendText(nil, v, nil)
		}
	})
}

func BenchmarkAppendKey(b *testing.B) {
	text, _ := ParseNumeric("12345.67")
	for _, c := range []struct {
		name string
		v    Value
	}{
		{"int8", NewInt(Int8, 1<<40)}, {"text", NewText("customer-000123")}, {"numeric", text},
		{"uuid", NewString(UUID, "0123456789abcdef")},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			buf := make([]byte, 0, 64)
			for b.Loop() {
				buf = AppendKey(buf[:0], c.v, false, false)
			}
		})
	}
}

func BenchmarkDecodeKeyText(b *testing.B) {
	b.ReportAllocs()
	key := AppendKey(nil, NewText("customer-000123"), false, false)
	for b.Loop() {
		if _, _, err := DecodeKey(Of(Text), key, false, false); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCompare(b *testing.B) {
	for _, c := range []struct {
		name string
		x, y Value
	}{
		{"int8", NewInt(Int8, 1), NewInt(Int8, 2)},
		{"text", NewText("customer-000123"), NewText("customer-000124")},
		{"numeric", NewNumeric(12345, 2), NewNumeric(123456, 3)},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if Compare(c.x, c.y) > 0 {
					b.Fatal("order")
				}
			}
		})
	}
}
