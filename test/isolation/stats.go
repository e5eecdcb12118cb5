package isolation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// clientStats collects statistics about the clients of a history test. The zero value is ready to use,
// and a nil pointer counts no errors.
type clientStats struct {
	mu     sync.Mutex
	pieces int            // successful operations
	broken int            // connections that broke
	codes  map[string]int // error counts by SQLSTATE
	last   time.Time      // time of the last successful operation
	gap    time.Duration  // longest time without a success in the current measurement
}

// recordSuccess records a successful operation.
func (f *clientStats) recordSuccess() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pieces++
	f.updateGap()
}

// updateGap updates gap with the time since the last successful operation. The caller must hold mu.
func (f *clientStats) updateGap() {
	now := time.Now()
	f.gap = max(f.gap, now.Sub(f.last))
	f.last = now
}

// startMeasurement starts a new measurement of the longest gap.
func (f *clientStats) startMeasurement() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gap, f.last = 0, time.Now()
}

// readMeasurement returns the number of successful operations so far, and the longest time without one
// since measure was called.
func (f *clientStats) readMeasurement() (pieces int, gap time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pieces, max(f.gap, time.Since(f.last))
}

// recordError records a statement's error and whether it broke the connection.
func (f *clientStats) recordError(err error, broken bool) {
	if f == nil {
		return
	}
	code := "none"
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		code = pg.Code
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if broken {
		f.broken++
	}
	if f.codes == nil {
		f.codes = map[string]int{}
	}
	f.codes[code]++
}

// String formats the statistics as one line.
func (f *clientStats) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var codes []string
	for _, c := range slices.Sorted(maps.Keys(f.codes)) {
		codes = append(codes, fmt.Sprintf("%d times %s", f.codes[c], c))
	}
	if codes == nil {
		codes = []string{"none"}
	}
	return fmt.Sprintf("%d operations, %d connections broke, errors: %s", f.pieces, f.broken, strings.Join(codes, ", "))
}
