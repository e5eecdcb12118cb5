package aggregate

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

const maxHistogramBuckets = 100_000

// histogram counts values in buckets of equal width between a lower and an upper bound. The first
// count is for values below the lower bound, and the last is for values at or above the upper bound.
// The partial state is the two bounds and the counts, which take 8 bytes each.
type histogram struct {
	low, high float64
	counts    []int64 // nil before the first value
}

func newHistogram(fn.Aggregation) fn.Aggregate { return &histogram{} }

// setShape records the bounds and the number of buckets, or checks that they have not changed.
func (h *histogram) setShape(low, high float64, buckets int) error {
	switch {
	case h.counts != nil:
		if low != h.low || high != h.high || buckets+2 != len(h.counts) {
			return dberr.New(dberr.InvalidParameterValue, "the bounds and the number of buckets of histogram must be the same in all rows of a group")
		}
	case buckets < 1 || buckets > maxHistogramBuckets:
		return dberr.New(dberr.InvalidParameterValue, "the number of buckets of histogram must be between 1 and %d", maxHistogramBuckets)
	case !(low < high) || math.IsInf(high-low, 0):
		return dberr.New(dberr.InvalidParameterValue, "the bounds of histogram must be finite, and the lower bound must be less than the upper bound")
	default:
		h.low, h.high, h.counts = low, high, make([]int64, buckets+2)
	}
	return nil
}

func (h *histogram) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	if args[1].IsNull() || args[2].IsNull() || args[3].IsNull() {
		return dberr.New(dberr.InvalidParameterValue, "the bounds and the number of buckets of histogram cannot be NULL")
	}
	buckets := int(args[3].Int())
	if err := h.setShape(args[1].Float(), args[2].Float(), buckets); err != nil {
		return err
	}
	switch v := args[0].Float(); {
	case v < h.low:
		h.counts[0]++
	case v < h.high:
		// Multiplying first keeps values that lie exactly on a boundary in the upper bucket.
		position := (v - h.low) * float64(buckets) / (h.high - h.low)
		if math.IsInf(position, 0) {
			position = (v - h.low) / (h.high - h.low) * float64(buckets)
		}
		h.counts[min(1+int(position), buckets)]++
	default: // This includes NaN, which sorts above all numbers.
		h.counts[buckets+1]++
	}
	return nil
}

func (h *histogram) PartialTypes() []value.Type {
	return fn.Types(value.Float8, value.Float8, value.Bytea)
}

func (h *histogram) AppendPartial(dst []value.Value) []value.Value {
	if h.counts == nil {
		return append(dst, null, null, null)
	}
	counts := make([]byte, 0, 8*len(h.counts))
	for _, n := range h.counts {
		counts = binary.LittleEndian.AppendUint64(counts, uint64(n))
	}
	return append(dst, fn.Float8(h.low), fn.Float8(h.high), value.NewString(value.Bytea, string(counts)))
}

func (h *histogram) Merge(p []value.Value) error {
	if p[2].IsNull() {
		return nil
	}
	counts := []byte(p[2].Str())
	if err := h.setShape(p[0].Float(), p[1].Float(), len(counts)/8-2); err != nil {
		return err
	}
	for i := range h.counts {
		h.counts[i] += int64(binary.LittleEndian.Uint64(counts[8*i:]))
	}
	return nil
}

func (h *histogram) Final(*fn.Ctx) (value.Value, error) {
	if h.counts == nil {
		return null, nil
	}
	counts := make([]value.Value, len(h.counts))
	for i, n := range h.counts {
		var err error
		if counts[i], err = fn.Int(value.Int4, n); err != nil {
			return null, err
		}
	}
	return value.NewArray(value.Of(value.Int4), counts), nil
}

func (h *histogram) Size() int { return 40 + 8*len(h.counts) }
func (h *histogram) Grows()    {}
