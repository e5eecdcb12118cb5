package process

import (
	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/sql/exec"
)

// MemoryShare returns the default memory limit for queries, which is also the default for
// keyspaces. The remaining memory is for caches, transactions and garbage collection.
func MemoryShare() int64 {
	if total, err := memory(); err == nil {
		return int64(total / 4)
	}
	return 1 << 30
}

// memory returns the number of bytes that the process may use: its cgroup limit, or else the
// machine's memory.
var memory = memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)

// newQueryMemory returns the memory pool for a process's queries. A limit of 0 selects MemoryShare.
func newQueryMemory(limit int64, metrics prometheus.Registerer) *exec.Pool {
	if limit == 0 {
		limit = MemoryShare()
	}
	p := exec.NewPool(limit)
	telemetry.Queue(metrics, "query_bytes", p.Used, &p.Refused)
	return p
}
