package shard

import (
	"fmt"

	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/plan"
)

// statisticsWork names statistics in the log entries and findings about panics.
const statisticsWork = "statistics collection"

// LogPanic logs the stack trace if an operation has failed because of a panic.
func (s *Shard) LogPanic(op plan.Op, err error) {
	if !panics.Is(err) {
		return
	}
	work := "a request to a shard"
	if _, ok := op.(*plan.Statistics); ok {
		work = statisticsWork
	}
	panics.Log(s.log, work, err, "shard", s.id, "operation", fmt.Sprintf("%T", op))
}

// restartOnPanic is deferred by code that adds a statement's writes to a log entry. A panic there leaves
// half of the writes in the entry, which must never be proposed. The leader therefore discards all queued
// entries and reloads its state, as it does when a proposal fails. The panic then continues. Caller holds
// Shard.mu.
func (ld *leaderState) restartOnPanic() {
	if recovered := recover(); recovered != nil {
		p := panics.Capture(recovered)
		ld.restartEpoch()
		panic(p)
	}
}
