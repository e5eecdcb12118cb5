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
	// fitLater is how many looks in a row have to find fewer processors enough.
	fitLater = 20
	// limitEvery is how many looks in a row may change nothing until the limit is read anew.
	limitEvery = 100
)

// fitting decides how many processors Go may use at once, by what is used.
type fitting struct {
	most, now int
	// busy is the part of a processor's time from which on another one is added, calm
	// that which the others may have after one was taken away.
	busy, calm float64
	peak       int // what was needed while fewer than now were
	looks      int // for how long
}

// oneOfMany is for a process beside others of its machine, which want processors, too.
func oneOfMany(most int) fitting { return fitting{most: most, now: most, busy: 0.65, calm: 0.75} }

// forOne is for a process that has the machine to itself while a single client asks: what
// goes from goroutine to goroutine is faster on one processor, as long as it has time left.
func forOne(most int) fitting { return fitting{most: most, now: most, busy: 0.95, calm: 0.9} }

// all gives the process what there is.
func (f *fitting) all() { f.now, f.peak, f.looks = f.most, 0, 0 }

// apply has Go use now processors, or all where that were all: how many there are is found
// out anew, since Go follows a limit that is changed only until somebody sets a number.
func (f *fitting) apply() {
	all := f.now == f.most
	runtime.SetDefaultGOMAXPROCS()
	f.most = runtime.GOMAXPROCS(0)
	if all || f.now >= f.most {
		f.now = f.most
		return
	}
	runtime.GOMAXPROCS(f.now)
}

// next sets now after used processors were busy since the last look.
func (f *fitting) next(used float64) {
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

// fitProcessors has Go use as many processors as the process needs, until ctx ends. For
// each goroutine that can go on Go wakes a thread if a processor is idle, which mostly
// finds nothing to do: where processes of a cluster share a machine, that is a third of
// what a point select costs. GOMAXPROCS in the environment stays what it is; a limit that
// is changed while the process runs is followed.
//
// In a process of all services, requests is the time that all requests have taken
// together: where more than one at a time was under way, it has all processors, since
// a sync holds the one that it is made on. It is nil in a process of one service.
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
			f.all()
		} else {
			f.next(float64(nowUsed-used) / float64(took))
		}
		if f.now != had || looks == limitEvery {
			f.apply()
			looks = 0
		}
		at, used, asked = now, nowUsed, nowAsked
	}
}

// processorTime returns how much of processors' time the process has used.
func processorTime() time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
