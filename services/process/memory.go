package process

import (
	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/sql/exec"
)

// MemoryShare is the part of a process's memory that its queries may keep, and its keyspaces, unless a
// setting says otherwise. The rest is for caches, transactions and the collector.
func MemoryShare() int64 {
	if total, err := memory(); err == nil {
		return int64(total / 4)
	}
	return 1 << 30
}

// memory returns the bytes that the process may use: its control group's limit, or
// what the machine has.
var memory = memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)

// newQueryMemory returns the pool of a process's queries; limit 0 is a share of the
// memory that there is.
func newQueryMemory(limit int64, metrics prometheus.Registerer) *exec.Pool {
	if limit == 0 {
		limit = MemoryShare()
	}
	p := exec.NewPool(limit)
	telemetry.Queue(metrics, "query_bytes", p.Used, &p.Refused)
	return p
}
