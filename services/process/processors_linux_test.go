package process

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// The process adapts when the processor limit changes at run time, whether it is using all
// processors or fewer.
func TestProcessorsFollowTheLimit(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer runtime.SetDefaultGOMAXPROCS()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		t.Fatal(err)
	}
	if all.Count() < 2 {
		t.Skip("there is one processor only")
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	limit := func(s *unix.CPUSet) {
		if err := unix.SchedSetaffinity(0, s); err != nil {
			t.Fatal(err)
		}
	}
	defer limit(&all)
	most := runtime.GOMAXPROCS(0)
	limit(&one)
	f := oneOfMany(most)
	for _, step := range []struct {
		name      string
		cpus      *unix.CPUSet
		now       int // before
		has, most int // afterwards
	}{
		{"it had all, and there is one", &one, most, 1, 1},
		{"it had all, and there are more", &all, 1, most, most},
		{"it has fewer than all", &all, 1, 1, most},
		{"it has fewer, and there is one", &one, 1, 1, 1},
	} {
		limit(step.cpus)
		f.now = step.now
		f.setMaxProcs()
		if got := runtime.GOMAXPROCS(0); got != step.has || f.now != step.has || f.most != step.most {
			t.Errorf("%s: %d processors, %+v; want %d of %d", step.name, got, f, step.has, step.most)
		}
	}
}
