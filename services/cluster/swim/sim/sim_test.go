package sim

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/length"
)

// soak is set if the long versions of the tests should run.
var soak = length.Soak()

func world(t *testing.T, cfg Config) *World {
	t.Helper()
	w, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// eventful runs a simulation that includes every kind of event, and returns a hash of the run.
func eventful(t *testing.T, seed uint64) []byte {
	h := sha256.New()
	cfg := lanConfig(swim.DefaultConfig(), 24, seed)
	cfg.Loss, cfg.Trace = 0.05, h
	w := world(t, cfg)
	for i := range 6 {
		how := Stopped + Pause(i%2)
		w.At(time.Duration(5+i)*time.Second, func() { w.Pause(i, how) })
		w.At(time.Duration(20+3*i)*time.Second, func() { w.Wake(i) })
	}
	w.At(8*time.Second, func() { w.Crash(7) })
	w.At(30*time.Second, func() {
		if err := w.Start(7, w.Name(8)); err != nil {
			t.Error(err)
		}
	})
	w.At(40*time.Second, func() { w.Step(9, swim.Leave{}) })
	w.Link = func(from, to int) float64 {
		if from == 11 && w.Now() > 30*time.Second && w.Now() < 45*time.Second {
			return 1
		}
		return 0
	}
	w.Run(70 * time.Second)
	if w.seq < 1000 {
		t.Errorf("%d events: the test does nothing", w.seq)
	}
	return h.Sum(nil)
}

func TestASeedIsATrace(t *testing.T) {
	for seed := range uint64(3) {
		one, two := eventful(t, seed), eventful(t, seed)
		if !bytes.Equal(one, two) {
			t.Errorf("seed %d: two runs differ", seed)
		}
		if bytes.Equal(one, eventful(t, seed+100)) {
			t.Errorf("seeds %d and %d give one trace", seed, seed+100)
		}
	}
}

// The share of probes that fail is (1-q^2)(1-q^4)^3.
func TestProbesFailAsTheyShould(t *testing.T) {
	probes := uint64(60_000)
	if soak {
		probes *= 20
	}
	for _, loss := range []float64{0.05, 0.10} {
		s, err := ProbeLoss(plainConfig(), loss, probes, 1)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%.0f %% loss: %d of %d probes failed, %.5f, want %.5f: %.1f sigma", 100*loss, s.Failed, s.Probes, float64(s.Failed)/float64(s.Probes), s.Expected, s.Sigmas())
		if s.Probes < probes || math.Abs(s.Sigmas()) > 3 {
			t.Errorf("%.0f %% loss: %d of %d probes failed, %.1f sigma off", 100*loss, s.Failed, s.Probes, s.Sigmas())
		}
	}
	// The test must be sensitive enough to detect one missing helper.
	wrong := plainConfig()
	wrong.Helpers = 2
	if s, err := ProbeLoss(wrong, 0.1, 20_000, 1); err != nil || s.Sigmas() < 3 {
		t.Errorf("with two helpers instead of three: %.1f sigma, %v", s.Sigmas(), err)
	}
}

// The first suspicion comes after 1.58 intervals on average, regardless of the cluster size.
func TestDetectionDoesNotDependOnSize(t *testing.T) {
	for _, x := range []struct{ members, clusters, crashes int }{{32, 600, 1}, {128, 60, 4}, {1000, 1, 25}} {
		if soak {
			x.clusters *= 10
		}
		l, err := Detection(x.members, x.clusters, x.crashes, 1)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%d members: %.3f +- %.3f intervals over %d crashes, want %.3f", l.Members, l.Mean, l.Error, l.Trials, l.Expected)
		if l.Trials != x.clusters*x.crashes || math.Abs(l.Mean-l.Expected) > 3*l.Error {
			t.Errorf("%d members: %.3f +- %.3f intervals over %d crashes, want %.3f", l.Members, l.Mean, l.Error, l.Trials, l.Expected)
		}
		if soak && x.members <= 128 && math.Abs(l.Mean-1.58) > 0.05 {
			t.Errorf("%d members: %.3f intervals, want 1.58 +- 0.05", l.Members, l.Mean)
		}
	}
}

// An update reaches all members in a time that grows logarithmically with the cluster's size.
func TestNewsSpreadsInLogarithmicTime(t *testing.T) {
	sizes := []int{16, 128, 1024}
	if soak {
		sizes = append(sizes, 4000)
	}
	var per []float64
	for _, n := range sizes {
		l, err := Dissemination(n, 10, 1)
		if err != nil {
			t.Fatal(err)
		}
		per = append(per, l.Mean/math.Log2(float64(n)))
		t.Logf("%d members: %.2f gossip intervals, %.3f for each power of two", n, l.Mean, per[len(per)-1])
	}
	if lo, hi := slices.Min(per), slices.Max(per); hi > 2*lo {
		t.Errorf("intervals for each power of two: %.3f", per)
	}
}

// shortSlow returns the most informative subset of the Lifeguard experiment.
func shortSlow(mode Pause) Slow {
	s := PaperSlow(mode, 1)
	s.Paused = []int{32}
	s.For = []time.Duration{8192 * time.Millisecond, 32768 * time.Millisecond}
	s.Between = []time.Duration{time.Millisecond, 4096 * time.Millisecond}
	if soak {
		s = PaperSlow(mode, 1)
	}
	return s
}

func TestSlowMembersAccuseNobody(t *testing.T) {
	length.Long(t)
	vs := Variants()
	vs = []Variant{vs[0], vs[len(vs)-1]}
	ts, err := Compare(shortSlow(Muted), vs, nil)
	if err != nil {
		t.Fatal(err)
	}
	swim, ours := ts[0], ts[1]
	t.Logf("%+v\n%+v", swim, ours)
	if swim.FalsePositives < 10_000 || swim.Healthy < 1000 {
		t.Fatalf("SWIM alone has %d false positives, %d at healthy members: the experiment is too easy", swim.FalsePositives, swim.Healthy)
	}
	for _, x := range []struct {
		name      string
		got, from float64
		most      float64
	}{
		{"false positives", float64(ours.FalsePositives), float64(swim.FalsePositives), 0.015},
		{"those at healthy members", float64(ours.Healthy), float64(swim.Healthy), 0.04},
		{"messages", float64(ours.Messages), float64(swim.Messages), 1.15},
		{"median detection", ours.First.Seconds(), swim.First.Seconds(), 0.85},
		{"median time until all know", ours.Full.Seconds(), swim.Full.Seconds(), 0.85},
	} {
		if x.got > x.most*x.from {
			t.Errorf("%s: %.4g of SWIM's %.4g is %.1f %%, want at most %.1f %%", x.name, x.got, x.from, 100*x.got/x.from, 100*x.most)
		}
	}
	if ours.Missed > 0 {
		t.Errorf("in %d of %d runs some never noticed the crash", ours.Missed, ours.Runs)
	}
}

// A member that was stopped rarely declares healthy members dead when it resumes.
func TestStoppedMembersAccuseNobody(t *testing.T) {
	length.Long(t)
	v := Variants()
	s := shortSlow(Stopped)
	ts, err := Compare(s, []Variant{v[0], v[len(v)-1]}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if swim, ours := ts[0], ts[1]; swim.FalsePositives < 50 || 100*ours.FalsePositives > 3*swim.FalsePositives || ours.Missed > 0 {
		t.Errorf("SWIM %+v\nours %+v", swim, ours)
	}
}

func TestClustersFindTogether(t *testing.T) {
	for _, x := range []struct {
		members int
		part    float64
	}{{2, 0.5}, {3, 0.4}, {5, 0.2}, {32, 0.5}, {64, 0.1}} {
		took, ok, err := Split(x.members, x.part, 10*time.Minute, 3)
		t.Logf("%d members: %v", x.members, took)
		if err != nil || !ok || took > 10*time.Second {
			t.Errorf("%d members, %.0f %% of them cut off for ten minutes: whole again %v after %v, %v", x.members, 100*x.part, ok, took, err)
		}
	}
}

func TestLostMessagesBuryNobody(t *testing.T) {
	length := 5 * time.Minute
	if soak {
		length = 2 * time.Hour
	}
	for _, x := range []struct {
		members int
		loss    float64
	}{{5, 0.1}, {128, 0}, {128, 0.05}, {64, 0.1}} {
		q, err := Calm(x.members, x.loss, length, 1)
		t.Logf("%+v", q)
		// At 10% message loss, a refutation occasionally fails to reach a member.
		if err != nil || 1000*q.Buried > q.Suspected || x.loss < 0.1 && q.Buried > 0 || x.loss == 0 && q.Suspected > 0 {
			t.Errorf("%+v, %v", q, err)
		}
	}
}

// Indirect probes keep members alive when links fail in one direction.
func TestOneWayLinksBuryNobody(t *testing.T) {
	w := world(t, lanConfig(swim.DefaultConfig(), 8, 1))
	w.Link = func(from, to int) float64 {
		if from == 0 && to == 1 || from == 2 && to < 2 {
			return 1
		}
		return 0
	}
	w.OnEvent = func(m int, e swim.Event) { t.Errorf("%v: %s is %d at %d", w.Now(), e.Contact.Member, e.To, m) }
	w.Run(5 * time.Minute)
}

// A member that cannot receive and a member that cannot send both rejoin once the network heals.
func TestDeafAndDumbMembersComeBack(t *testing.T) {
	w := world(t, lanConfig(swim.DefaultConfig(), 16, 1))
	w.Link = func(from, to int) float64 {
		if to == 3 || from == 5 {
			return 1
		}
		return 0
	}
	w.Run(5 * time.Minute)
	if w.Core(0).State(w.Name(5)) != swim.Dead || w.Core(0).State(w.Name(3)) != swim.Dead {
		t.Errorf("the unreachable members have states %d and %d", w.Core(0).State(w.Name(3)), w.Core(0).State(w.Name(5)))
	}
	w.Link = nil
	healed := w.Now()
	if !w.RunUntil(healed+time.Minute, 100*time.Millisecond, w.Whole) {
		t.Error("they do not come back")
	}
}

func TestMembersStartAgain(t *testing.T) {
	w := world(t, lanConfig(swim.DefaultConfig(), 16, 1))
	restart := func(what string, i int, within time.Duration) {
		t.Helper()
		if err := w.Start(i, w.Name((i+1)%16)); err != nil {
			t.Fatal(err)
		}
		start := w.Now()
		if !w.RunUntil(start+within, 100*time.Millisecond, w.Whole) {
			t.Errorf("%s: not whole after %v", what, within)
		}
		for j := range 16 {
			if j == i {
				continue
			}
			for _, m := range w.Core(j).Members() {
				if m.Contact.Member == w.Name(i) && *m.Contact != *w.nodes[i].contact {
					t.Errorf("%s: at %d it is %+v", what, j, m.Contact)
				}
			}
		}
	}
	dead := func(i int) func() bool {
		return func() bool { return w.Core((i+1)%16).State(w.Name(i)) == swim.Dead }
	}
	w.Run(5 * time.Second)
	w.Crash(1)
	w.Run(w.Now() + 100*time.Millisecond)
	restart("before anybody noticed", 1, 2*time.Second)

	w.Crash(2)
	if !w.RunUntil(w.Now()+time.Minute, time.Second, dead(2)) {
		t.Fatal("a crash is not noticed")
	}
	w.Readdress(2, "elsewhere:7501")
	restart("at another address", 2, 2*time.Second)

	w.Step(3, swim.Leave{})
	w.Run(w.Now() + 3*time.Second)
	if s := w.Core(0).State(w.Name(3)); s != swim.Left {
		t.Errorf("the member that left has state %d", s)
	}
	w.Crash(3)
	restart("after it left", 3, 2*time.Second)

	w.Crash(4)
	if !w.RunUntil(w.Now()+time.Minute, time.Second, dead(4)) {
		t.Fatal("a crash is not noticed")
	}
	w.SetEpoch(4, 0) // as if started from a copy of an old data directory
	restart("with a lost epoch", 4, 3*time.Second)

	for i := range 16 {
		w.Crash(i)
	}
	w.Run(w.Now() + time.Minute)
	for i := range 16 {
		w.Readdress(i, fmt.Sprintf("10.9.9.%d:7501", i))
		if err := w.Start(i, w.Name(0), w.Name(1), w.Name(2)); err != nil {
			t.Fatal(err)
		}
	}
	start := w.Now()
	if !w.RunUntil(start+15*time.Second, 100*time.Millisecond, w.Whole) {
		t.Error("all at new addresses: not whole after 15 s")
	}
}

func TestChurn(t *testing.T) {
	w := world(t, lanConfig(swim.DefaultConfig(), 40, 1))
	roster := []string{w.Name(0), w.Name(1), w.Name(2)}
	for round := range 10 { // in each 30 s round, 10% of the members crash and restart 20 s later
		for i := range 4 {
			m := 3 + (round*4+i)%37
			at := time.Duration(round)*30*time.Second + time.Duration(i)*time.Second
			w.At(at, func() { w.Crash(m) })
			w.At(at+20*time.Second, func() {
				if err := w.Start(m, roster...); err != nil {
					t.Error(err)
				}
			})
		}
	}
	wrong := 0
	w.OnEvent = func(_ int, e swim.Event) {
		if e.To == swim.Dead && w.Up(w.Number(e.Contact.Member)) {
			wrong++
		}
	}
	w.Run(5 * time.Minute)
	if !w.RunUntil(w.Now()+30*time.Second, time.Second, w.Whole) || wrong > 0 {
		t.Errorf("whole: %v; %d times a living member was declared dead", w.Whole(), wrong)
	}
}

// Thousands of members detect a crash and keep all others alive.
func TestThousandsOfMembers(t *testing.T) {
	if !soak {
		t.Skip("takes 2 GB of memory and minutes; NODEDB_TEST_SOAK=1 runs it")
	}
	w := world(t, lanConfig(swim.DefaultConfig(), 4000, 1))
	w.Run(5 * time.Second)
	w.Crash(9)
	if !w.RunUntil(w.Now()+2*time.Minute, time.Second, w.Whole) {
		t.Error("a crash is not noticed by all")
	}
}

// Messages that arrive while a member is paused are read in order when it wakes.
func TestPausedMembersReadWhatCame(t *testing.T) {
	for _, how := range []Pause{Stopped, Muted} {
		w := world(t, lanConfig(swim.DefaultConfig(), 3, 1))
		w.Run(5 * time.Second)
		w.Pause(0, how)
		w.Step(1, swim.Drain{Draining: true})
		var acks []time.Duration
		w.OnSend = func(from, to int, m *wire.SwimMessage) {
			if from == 0 && m.Kind == wire.SwimAck {
				acks = append(acks, w.Now())
			}
		}
		w.Run(7 * time.Second)
		if len(acks) > 0 {
			t.Errorf("a paused member answered at %v", acks)
		}
		for _, m := range w.Core(0).Members() {
			if m.Contact.Draining {
				t.Error("a paused member reads")
			}
		}
		w.Wake(0)
		for _, m := range w.Core(0).Members() {
			if m.Contact.Draining != (m.Contact.Member == w.Name(1)) {
				t.Errorf("after waking %s is draining: %v", m.Contact.Member, m.Contact.Draining)
			}
		}
		if len(acks) == 0 {
			t.Error("nothing that waited was answered")
		}
		w.Run(15 * time.Second)
		if !w.Whole() {
			t.Error("a short pause leaves traces")
		}
	}
}
