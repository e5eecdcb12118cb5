package exec

import (
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Pool limits the total memory of all executions in a process. A nil Pool is unlimited. It is safe
// for concurrent use.
type Pool struct {
	limit int64
	used  atomic.Int64

	// Refused counts the executions that failed because the pool was exhausted.
	Refused atomic.Uint64
	// refused is the time of the last such failure, or nil.
	refused atomic.Pointer[time.Time]
}

// NewPool returns a Pool of limit bytes.
func NewPool(limit int64) *Pool { return &Pool{limit: limit} }

// Used returns the number of bytes that executions have reserved.
func (p *Pool) Used() int64 { return p.used.Load() }

// Short returns an error if the pool was exhausted within the last minute.
func (p *Pool) Short() error {
	at := p.refused.Load()
	if at == nil || time.Since(*at) > time.Minute {
		return nil
	}
	return dberr.New(dberr.OutOfMemory, "queries ran out of memory within the last minute: the limit for all queries together is %d MB", p.limit>>20).
		WithHint(moreMemory)
}

// moreMemory is the hint for errors about an exhausted pool.
const moreMemory = "Retry when fewer large queries are running, or raise --query-memory."

// Budget returns a budget of at most limit bytes for one execution. The caller must close it.
func (p *Pool) Budget(limit int64) *Budget { return &Budget{Limit: limit, pool: p} }

// reservationBytes is how many bytes a Budget reserves from its pool at a time, so that small executions do
// not contend on the pool's counter.
const reservationBytes = 1 << 20

// Budget is the memory that one execution may keep in its operators. A nil
// Budget is unlimited. It belongs to the goroutine of the execution.
type Budget struct {
	Limit    int64 // bytes
	used     int64
	pool     *Pool
	reserved int64 // bytes reserved from the pool
}

// Use charges n bytes to the named operator. A negative n releases memory.
func (m *Budget) Use(n int, operator string) error {
	if m == nil {
		return nil
	}
	m.used += int64(n)
	if n <= 0 {
		return nil
	}
	if m.used > m.Limit {
		return dberr.New(dberr.OutOfMemory, "out of memory").
			WithDetail("The query's %s needs more than the per-query memory limit of %d MB.", operator, m.Limit>>20).
			WithHint("Read fewer rows, add an index that provides the required order, or raise \"work_mem\".")
	}
	// The first reservationBytes are not reserved from the pool, because most executions use less.
	for m.pool != nil && m.used > m.reserved+reservationBytes {
		if m.pool.used.Add(reservationBytes) > m.pool.limit {
			m.pool.used.Add(-reservationBytes)
			m.pool.Refused.Add(1)
			now := time.Now()
			m.pool.refused.Store(&now)
			return dberr.New(dberr.OutOfMemory, "out of memory").
				WithDetail("The query's %s needs more than remains of the %d MB shared by all queries in this process.", operator, m.pool.limit>>20).
				WithHint(moreMemory)
		}
		m.reserved += reservationBytes
	}
	return nil
}

// Close returns the reserved memory to the pool. The Budget can be reused.
func (m *Budget) Close() {
	if m == nil || m.reserved == 0 {
		return
	}
	m.pool.used.Add(-m.reserved)
	m.used, m.reserved = 0, 0
}

// Used returns the bytes charged.
func (m *Budget) Used() int64 {
	if m == nil {
		return 0
	}
	return m.used
}
