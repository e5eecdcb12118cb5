package distance

import (
	"unsafe"

	"golang.org/x/sys/cpu"

	"nodedb.internal/services/sql/value"
)

// accelerated is set if the assembly can run. Every processor with AVX2 also has F16C.
var accelerated = cpu.X86.HasAVX2

// sumBlocks sets sums to the partial sums of the first blocks * lanes dimensions.
func sumBlocks(m Measure, a, b value.Value, blocks int, sums *[lanes]float64) {
	x, y := unsafe.StringData(a.Str()), unsafe.StringData(b.Str())
	if a.Kind() == value.HalfVec {
		sumHalves(m, x, y, blocks, sums)
	} else {
		sumSingles(m, x, y, blocks, sums)
	}
}

//go:noescape
func sumSingles(m Measure, a, b *byte, blocks int, sums *[lanes]float64)

//go:noescape
func sumHalves(m Measure, a, b *byte, blocks int, sums *[lanes]float64)

//go:noescape
func compareInt8(t *Table, query *byte, rows []uint32, out *float32)

//go:noescape
func compareFloat32(m Measure, t *Table, query *byte, rows []uint32, out *float32)
