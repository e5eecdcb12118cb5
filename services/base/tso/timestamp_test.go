package tso_test

import (
	"testing"
	"time"

	"nodedb.internal/services/base/tso"
)

func TestTimestampsConvertToTimesAndBack(t *testing.T) {
	for _, want := range []time.Time{
		time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		time.Date(2026, 11, 24, 21, 30, 0, 123_456_000, time.UTC),
		time.Date(2140, 1, 1, 0, 0, 0, 0, time.UTC),
	} {
		ts := tso.FromTime(want)
		if ts%tso.Step != 0 {
			t.Errorf("%v: %d is no multiple of %d", want, ts, tso.Step)
		}
		if got := tso.Time(ts + tso.Step - 1); !got.Equal(want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if got := tso.FromTime(time.Unix(0, 0)); got != 0 {
		t.Errorf("before 2000: got %d, want 0", got)
	}
}
