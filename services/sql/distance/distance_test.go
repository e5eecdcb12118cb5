package distance

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"nodedb.internal/services/sql/value"
)

var measures = []Measure{Product, SquaredDifference, AbsoluteDifference}

func TestSumAddsEachMeasure(t *testing.T) {
	xs, ys := []float32{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, []float32{2, 0, 3, -4, 5, 6, 7, 8, 0, 12}
	for _, k := range []value.Kind{value.Vector, value.HalfVec} {
		a, b := value.NewVectorOf(k, xs), value.NewVectorOf(k, ys)
		for m, want := range map[Measure]float64{Product: 289, SquaredDifference: 154, AbsoluteDifference: 22} {
			if got := Sum(m, a, b); got != want {
				t.Errorf("measure %d of two %s values is %v, want %v", m, k, got, want)
			}
		}
	}
}

func TestCountBitsCoversWordsAndTheRest(t *testing.T) {
	if different, either := CountBits("\xff\x00\x00\x00\x00\x00\x00\x01\x03", "\x0f\x00\x00\x00\x00\x00\x00\x00\x06"); different != 7 || either != 12 {
		t.Errorf("%d bits differ and %d are set, want 7 and 12", different, either)
	}
}

func TestComparingARowOutsideTheTablePanics(t *testing.T) {
	table := NewTable(Block)
	table.Grow()
	defer func() {
		if recover() == nil {
			t.Error("CompareFloat32 accepted a row that does not exist")
		}
	}()
	table.CompareFloat32(Product, make([]byte, Block), []uint32{0, 1}, make([]float32, 2))
}

// FuzzKernels checks that the assembly computes exactly the results of the portable loops.
func FuzzKernels(f *testing.F) {
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{4, 60, 64, 72, 260, 1024, 3000, 128000} {
		data := make([]byte, size)
		random.Read(data)
		f.Add(slices.Clone(data))
		for i := range data { // Elements of similar size make the order of the additions matter.
			if i%4 == 0 || i%4 == 3 {
				data[i] = data[i]&0x80 | 0x3f
			}
		}
		f.Add(slices.Clone(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		n := min(len(data)/8, value.MaxVectorDims) * 4
		a, b := data[:n], data[n:2*n]
		for _, m := range measures {
			for _, k := range []value.Kind{value.Vector, value.HalfVec} {
				x, y := value.NewString(k, string(a)), value.NewString(k, string(b))
				checkSame(t, k.String(), Sum(m, x, y), sumFrom(m, x, y, 0, new([lanes]float64)))
			}
		}
		if n >= Block {
			checkFloatRecords(t, a[:n-n%Block], b)
		}
		if n >= Block+Int8Trailer {
			checkInt8Records(t, a[:n-(n-Int8Trailer)%Block], b)
		}
	})
}

func checkSame(t *testing.T, what string, got, want float64) {
	t.Helper()
	if got != want && !(math.IsNaN(got) && math.IsNaN(want)) {
		t.Errorf("%s: got %v, but the portable loop computes %v", what, got, want)
	}
}

// tableAround returns a table of several chunks, with a and b in its first and last record.
func tableAround(a, b []byte) (t *Table, rows []uint32) {
	t = NewTable(len(a))
	for len(t.chunks) < 2 || t.len < 3 {
		t.Grow()
	}
	t.Grow()
	last := uint32(t.len - 1)
	copy(t.Record(0), a)
	copy(t.Record(last), b)
	return t, []uint32{last, 1, 0}
}

func checkFloatRecords(t *testing.T, a, b []byte) {
	table, rows := tableAround(a, b)
	out := make([]float32, len(rows))
	for _, m := range measures {
		table.CompareFloat32(m, a, rows, out)
		for i, row := range rows {
			checkSame(t, "float32 records", float64(out[i]), float64(comparePortableFloat32(m, a, table.Record(row))))
		}
	}
}

func checkInt8Records(t *testing.T, a, b []byte) {
	table, rows := tableAround(a, b)
	for _, row := range rows {
		for i, x := range table.Record(row)[:len(a)-Int8Trailer] {
			table.Record(row)[i] = byte(max(int8(x), -127))
		}
	}
	query, out := table.Record(0), make([]float32, len(rows))
	table.CompareInt8(query, rows, out)
	for i, row := range rows {
		checkSame(t, "int8 records", float64(out[i]), float64(comparePortableInt8(query, table.Record(row))))
	}
}

func BenchmarkCompareInt8(b *testing.B) {
	table, rows, out := NewTable(128+Int8Trailer), make([]uint32, 32), make([]float32, 32)
	for i := range rows {
		table.Grow()
		rows[i] = uint32(i)
	}
	b.ReportAllocs()
	for b.Loop() {
		table.CompareInt8(table.Record(0), rows, out)
	}
}

func BenchmarkSum(b *testing.B) {
	v := value.NewVector(make([]float32, 128))
	b.ReportAllocs()
	for b.Loop() {
		Sum(SquaredDifference, v, v)
	}
}
