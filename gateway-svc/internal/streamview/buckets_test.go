package streamview

import (
	"slices"
	"testing"

	"nodedb.internal/gateway-svc/internal/planner"
)

func TestJoinRanges(t *testing.T) {
	ranges := func(bounds ...int64) (all []planner.TimeRange) {
		for pair := range slices.Chunk(bounds, 2) {
			all = append(all, planner.TimeRange{From: pair[0], To: pair[1]})
		}
		return all
	}
	for _, tt := range []struct {
		name        string
		given, want []planner.TimeRange
	}{
		{"no ranges", nil, nil},
		{"adjacent and nested ranges", ranges(5, 9, 0, 5, 1, 2, 20, 21), ranges(0, 9, 20, 21)},
		{"the smallest gap is bridged", ranges(0, 1, 50, 51, 53, 54, 90, 91), ranges(0, 1, 50, 54, 90, 91)},
	} {
		if got := joinRanges(tt.given, 3); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
