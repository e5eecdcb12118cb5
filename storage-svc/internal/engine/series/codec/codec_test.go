package codec

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func floatColumn(n int, at func(i int) float64) *Column {
	c := &Column{Class: Float}
	for i := range n {
		c.Values = append(c.Values, int64(math.Float64bits(at(i))))
	}
	return c
}

func intColumn(n int, at func(i int) int64) *Column {
	c := &Column{Class: Int}
	for i := range n {
		c.Values = append(c.Values, at(i))
	}
	return c
}

// roundTrip checks that a column comes back bit for bit, and returns its encoding.
func roundTrip(t *testing.T, c *Column, summarize bool) []byte {
	t.Helper()
	encoded := new(Encoder).AppendColumn(nil, c, summarize)
	var got Column
	if err := new(Decoder).DecodeColumn(&got, encoded, c.Class, c.Len()); err != nil || got.Len() != c.Len() {
		t.Fatalf("decoded %d of %d rows: %v", got.Len(), c.Len(), err)
	}
	for i := range c.Len() {
		if got.IsNull(i) != c.IsNull(i) ||
			!c.IsNull(i) && (c.Class == Text && got.Cells[i] != c.Cells[i] || c.Class != Text && got.Values[i] != c.Values[i]) {
			t.Fatalf("row %d differs: got %+v, want %+v", i, got.Slice(i, i+1), c.Slice(i, i+1))
		}
	}
	return encoded
}

func TestIntegersOfEveryWidth(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for width := range 65 {
		for _, n := range []int{1, 2, 3, 8, 63, 64, 65, 200} {
			sum := int64(0)
			roundTrip(t, intColumn(n, func(int) int64 { return math.MinInt64 + int64(r.Uint64()>>(64-width)) }), true)
			roundTrip(t, intColumn(n, func(int) int64 { sum += 3 * int64(r.Uint64()>>(64-width)); return sum }), true)
		}
	}
}

func TestSizes(t *testing.T) {
	const rows = 1000
	r := rand.New(rand.NewPCG(1, 0))
	const staleNaN = 0x7ff0000000000002
	special := []float64{math.NaN(), math.Inf(1), math.Copysign(0, -1), math.Float64frombits(staleNaN), math.MaxFloat64, 5e-324}
	words := &Column{Class: Text}
	for range rows {
		words.Cells = append(words.Cells, []string{"", "ok", "warning", "critical"}[r.IntN(4)])
	}
	for _, c := range []struct {
		name   string
		column *Column
		bytes  int
	}{
		{"a steady clock", intColumn(rows, func(i int) int64 { return 1.7e18 + int64(i)*1e10 }), 20},
		{"a clock with jitter in milliseconds", intColumn(rows, func(i int) int64 { return 1.7e18 + int64(i)*1e10 + r.Int64N(8)*1e6 }), 530},
		{"a constant NaN", floatColumn(rows, func(int) float64 { return math.NaN() }), 15},
		{"percentages with two decimals", floatColumn(rows, func(int) float64 { return float64(r.IntN(10000)) / 100 }), 1760},
		{"a gauge that rarely changes", floatColumn(rows, func(i int) float64 { return math.Sqrt(float64(2 + i/200)) }), 60},
		{"widened float4 values", floatColumn(rows, func(int) float64 { return float64(1 + r.Float32()) }), 2900},
		{"random bits", floatColumn(rows, func(int) float64 { return math.Float64frombits(r.Uint64()) }), 8020},
		{"decimals with special values", floatColumn(rows, func(i int) float64 {
			if i%100 == 0 {
				return special[i/100%len(special)]
			}
			return float64(1e6+r.IntN(16)) / 10
		}), 620},
		{"a few words", words, 280},
	} {
		if got := len(roundTrip(t, c.column, false)); got > c.bytes {
			t.Errorf("%s: got %d bytes, want at most %d", c.name, got, c.bytes)
		}
	}
}

func TestHeaderOrdersNaNLast(t *testing.T) {
	c := floatColumn(200, func(i int) float64 { return float64(i * 37 % 101) })
	c.Values[0] = int64(math.Float64bits(math.NaN()))
	h, ok := ReadHeader(roundTrip(t, c, true), Float, c.Len())
	if !ok || h.Count != 200 || toFloat(h.Min) != 0 || !math.IsNaN(toFloat(h.Max)) || !math.IsNaN(h.FloatSum) ||
		h.First != c.Values[0] || h.Last != c.Values[199] || h.Overflowed() {
		t.Errorf("got %+v, %v", h, ok)
	}
}

func TestTruncatedColumnsAreCorrupt(t *testing.T) {
	c := floatColumn(100, func(i int) float64 { return float64(i*i) / 10 })
	c.PadTo(110)
	encoded := roundTrip(t, c, true)
	for n := 1; n < len(encoded); n++ {
		if err := new(Decoder).DecodeColumn(new(Column), encoded[:n], Float, c.Len()); err == nil {
			t.Errorf("the first %d of %d bytes decode", n, len(encoded))
		}
	}
}

func FuzzDecodeColumn(f *testing.F) {
	f.Add(new(Encoder).AppendColumn(nil, floatColumn(200, func(i int) float64 { return float64(i*i) / 10 }), true), uint8(200))
	f.Add(new(Encoder).AppendColumn(nil, intColumn(200, func(i int) int64 { return int64(i / 50 * i / 50 << 9) }), false), uint8(200))
	f.Add(new(Encoder).AppendColumn(nil, &Column{Class: Text, Cells: []string{"a", "", "bc"}, Nulls: []bool{false, true, false}}, false), uint8(3))
	f.Fuzz(func(t *testing.T, data []byte, rows uint8) {
		for class := Int; class <= Text; class++ {
			ReadHeader(data, class, int(rows))
			if c := new(Column); new(Decoder).DecodeColumn(c, data, class, int(rows)) == nil {
				roundTrip(t, c, true)
			}
		}
	})
}

func FuzzEncodeColumn(f *testing.F) {
	f.Add(binary.LittleEndian.AppendUint64(slices.Repeat([]byte{0, 0, 0, 0, 0, 0, 0xf8, 0x3f}, 20), 1<<63), uint64(6))
	f.Fuzz(func(t *testing.T, data []byte, nulls uint64) {
		numbers, text := Column{}, Column{Class: Text}
		for i := 0; 8*i+8 <= len(data); i++ {
			n := int64(binary.LittleEndian.Uint64(data[8*i:]))
			numbers.Values, text.Cells = append(numbers.Values, n), append(text.Cells, strconv.Itoa(int(n%100)))
			numbers.Nulls = append(numbers.Nulls, nulls>>(i%64)&1 != 0)
		}
		text.Nulls = numbers.Nulls
		roundTrip(t, &text, true)
		for _, numbers.Class = range []Class{Int, Float} {
			roundTrip(t, &numbers, true)
		}
	})
}
