// Package clock provides the wall-clock time. Code that displays, stores or transmits the time must
// use this package, so that tests can give processes skewed clocks. Durations and certificate
// expiry use package time directly. The package is safe for concurrent use.
package clock

import (
	"fmt"
	"os"
	"time"
)

// OffsetVariable names an environment variable for tests. It holds a duration, possibly negative,
// that is added to the process's clock.
const OffsetVariable = "NODEDB_TEST_CLOCK_OFFSET"

var offset, errOffset = parseOffset(os.Getenv(OffsetVariable))

func parseOffset(s string) (time.Duration, error) {
	if s == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", OffsetVariable, err)
	}
	return d, nil
}

// Check returns an error if OffsetVariable is invalid. No offset is applied in that case.
func Check() error { return errOffset }

// Now returns the current time, including the test offset.
func Now() time.Time { return time.Now().Add(offset) }

// Until returns the time until the next multiple of every on the wall clock. Periodic tasks that
// use it run at the same moments in all processes, so idle processes sleep undisturbed in between.
// This matters because waking up costs more than the tasks do.
func Until(every time.Duration) time.Duration {
	return every - time.Duration(time.Now().UnixNano())%every
}
