package backoff

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelayDoublesUpToTheLimit(t *testing.T) {
	const first, limit = 3 * time.Millisecond, 200 * time.Millisecond
	want := first
	for attempt := range 200 { // A plain shift would overflow in this range.
		if got := Delay(attempt, first, limit); got != want {
			t.Fatalf("attempt %d: got %v, want %v", attempt, got, want)
		}
		want = min(2*want, limit)
	}
}

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if !Sleep(ctx, time.Second) {
			t.Error("a sleep within the deadline was interrupted")
		}
		if Sleep(ctx, time.Hour) {
			t.Error("a sleep outlasted the deadline")
		}
	})
}
