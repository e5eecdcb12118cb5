// Package clock tells the time of day. What shows it, stores it or sends it to others
// asks here, so that tests can give processes clocks that differ; durations are
// measured with package time, and certificates end by it. It is safe for concurrent
// use.
package clock

import (
	"fmt"
	"os"
	"time"
)

// OffsetVariable is the environment variable that puts a process's clock ahead by a
// duration, or behind if it is negative; for tests.
const OffsetVariable = "NODEDB_TEST_CLOCK_OFFSET"

var offset, errOffset = parse(os.Getenv(OffsetVariable))

func parse(s string) (time.Duration, error) {
	if s == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", OffsetVariable, err)
	}
	return d, nil
}

// Check returns what is wrong with the variable; the clock is not put ahead then.
func Check() error { return errOffset }

// Now returns the time.
func Now() time.Time { return time.Now().Add(offset) }

// Until returns how long it is until the next multiple of every by the time of day. What
// is done by it now and then is done at the same moments, by all processes, and idle ones
// sleep in between: waking up costs more than what there is to do.
func Until(every time.Duration) time.Duration {
	return every - time.Duration(time.Now().UnixNano())%every
}
