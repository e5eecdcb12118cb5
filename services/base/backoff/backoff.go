// Package backoff computes and waits out the delays between retries. The caller decides
// which errors to retry and when to stop:
//
//	for attempt := 0; ; attempt++ {
//		err := send(ctx)
//		if !retryable(err) || !backoff.Sleep(ctx, backoff.Delay(attempt, time.Millisecond, time.Second)) {
//			return err
//		}
//	}
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Delay returns how long to wait after a failed attempt. Attempts are counted from 0. The
// delay starts at first and doubles with each attempt until it reaches limit.
func Delay(attempt int, first, limit time.Duration) time.Duration {
	if first > limit>>attempt { // Shifting the limit down cannot overflow.
		return limit
	}
	return first << attempt
}

// Jitter returns a random duration of at least half of d and below one and a half times d,
// so that callers that failed together do not retry together. d must be positive.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
