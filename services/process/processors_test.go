package process

import "testing"

// Processors are added quickly when they are needed, and removed only after they have been unneeded
// for a while.
func TestProcessorsFollowUse(t *testing.T) {
	f := oneOfMany(8)
	for _, step := range []struct {
		used  float64 // the CPU usage in each sample
		looks int
		want  int
	}{
		{0.01, fitLater - 1, 8},
		{2.9, 1, 4},  // the recent peak demand
		{0.1, 19, 4}, // demand has not been low for long enough
		{2.4, 1, 4},  // demand rises again
		{0.1, 20, 1},
		{0.64, 100, 1},
		{0.66, 1, 2},
		{1.2, 100, 2}, // fewer processors would not be enough
		{1.9, 1, 4},
		{3.9, 1, 8},
		{7.9, 100, 8}, // no more processors are available
		{0.7, 20, 1},
	} {
		for range step.looks {
			f.recordSample(step.used)
		}
		if f.now != step.want {
			t.Errorf("after %d looks at %.2f: got %d, want %d", step.looks, step.used, f.now, step.want)
		}
	}
}

// A process that has the machine to itself releases processors only if one processor is enough
// nearly all the time.
func TestProcessorsForOneClient(t *testing.T) {
	f := forOne(4)
	for range fitLater {
		f.recordSample(0.8)
	}
	if f.now != 1 {
		t.Fatalf("a lone client that takes 0.8 of a processor: got %d, want 1", f.now)
	}
	f.recordSample(0.94)
	if f.now != 1 {
		t.Errorf("at 0.94: got %d, want 1", f.now)
	}
	f.recordSample(0.97)
	if f.now != 2 {
		t.Errorf("at 0.97: got %d, want 2", f.now)
	}
	f.useAllProcessors()
	for range 100 {
		f.recordSample(3.5)
	}
	if f.now != 4 {
		t.Errorf("where 3.5 are used of all: got %d, want 4", f.now)
	}
}
