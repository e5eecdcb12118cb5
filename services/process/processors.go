package process

import (
	"context"
	"math"
	"os"
	"runtime"
	"syscall"
	"time"

	"nodedb.internal/services/base/clock"
)

const (
	fitEvery = 100 * time.Millisecond
	// fitLater is the number of consecutive samples that must need fewer processors before
	// GOMAXPROCS is lowered.
	fitLater = 20
	// limitEvery is the number of samples without a change after which the CPU limit is read again.
	limitEvery = 100
)

// fitting chooses GOMAXPROCS from the measured CPU usage.
type fitting struct {
	most, now int
	// busy is the utilization per processor at which processors are added. calm is the highest
	// utilization that the remaining processors may have after some are removed.
	busy, calm float64
	peak       int // the most processors needed while fewer than now sufficed
	looks      int // the number of samples in that period
}

// oneOfMany returns the thresholds for a process that shares its machine with other processes of
// the cluster.
func oneOfMany(most int) fitting { return fitting{most: most, now: most, busy: 0.65, calm: 0.75} }

// forOne returns the thresholds for a process that has the machine to itself and serves a single
// client. Handoffs between goroutines are faster on one processor, as long as it is not saturated.
func forOne(most int) fitting { return fitting{most: most, now: most, busy: 0.95, calm: 0.9} }

// useAllProcessors selects all available processors.
func (f *fitting) useAllProcessors() { f.now, f.peak, f.looks = f.most, 0, 0 }

// setMaxProcs sets GOMAXPROCS to now, or to the default if now was the maximum. It also reads the maximum
// again, because Go stops tracking changes to the CPU limit once GOMAXPROCS is set explicitly.
func (f *fitting) setMaxProcs() {
	all := f.now == f.most
	runtime.SetDefaultGOMAXPROCS()
	f.most = runtime.GOMAXPROCS(0)
	if all || f.now >= f.most {
		f.now = f.most
		return
	}
	runtime.GOMAXPROCS(f.now)
}

// recordSample updates now from a sample, in which used processors were busy on average.
func (f *fitting) recordSample(used float64) {
	if used >= f.busy*float64(f.now) {
		f.now, f.peak, f.looks = min(2*f.now, f.most), 0, 0
		return
	}
	need := max(int(math.Ceil(used/f.calm)), 1)
	if need >= f.now {
		f.peak, f.looks = 0, 0
		return
	}
	f.peak = max(f.peak, need)
	if f.looks++; f.looks == fitLater {
		f.now, f.peak, f.looks = f.peak, 0, 0
	}
}

// fitProcessors adjusts GOMAXPROCS to the load until ctx ends. Whenever a goroutine becomes
// runnable and a processor is idle, Go wakes a thread, which usually finds nothing to do. When the
// processes of a cluster share a machine, that accounts for a third of the cost of a point select.
// fitProcessors follows changes to the CPU limit, and does nothing if GOMAXPROCS is set in the
// environment.
//
// In a process that runs all services, requests returns the cumulative duration of all requests. If
// they overlap, the process gets all processors, because an fsync occupies the processor that it
// runs on. In a single-service process, requests is nil.
func fitProcessors(ctx context.Context, requests func() time.Duration) {
	most := runtime.GOMAXPROCS(0)
	if most == 1 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	f := oneOfMany(most)
	if requests == nil {
		requests = func() time.Duration { return 0 }
	} else {
		f = forOne(most)
	}
	defer runtime.SetDefaultGOMAXPROCS()
	timer := time.NewTimer(clock.Until(fitEvery))
	defer timer.Stop()
	at, used, asked := time.Now(), processorTime(), requests()
	for looks := 1; ; looks++ {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		timer.Reset(clock.Until(fitEvery))
		now, nowUsed, nowAsked := time.Now(), processorTime(), requests()
		had, took := f.now, now.Sub(at)
		if nowAsked-asked > took {
			f.useAllProcessors()
		} else {
			f.recordSample(float64(nowUsed-used) / float64(took))
		}
		if f.now != had || looks == limitEvery {
			f.setMaxProcs()
			looks = 0
		}
		at, used, asked = now, nowUsed, nowAsked
	}
}

// processorTime returns the CPU time that the process has used.
func processorTime() time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
