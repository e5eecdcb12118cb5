package sim

import (
	"math"
	"time"

	"nodedb.internal/services/cluster/swim"
)

// lanConfig returns a configuration with the delays of a local network.
func lanConfig(c swim.Config, members int, seed uint64) Config {
	return Config{Swim: c, Members: members, Seed: seed, LeastDelay: 200 * time.Microsecond, MostDelay: 2 * time.Millisecond}
}

// plainConfig returns a configuration without Lifeguard, so that all intervals have the same length.
func plainConfig() swim.Config {
	c := swim.DefaultConfig()
	c.Rules = swim.Rules{}
	return c
}

// Share holds the observed and expected rate of failed probes.
type Share struct {
	Loss     float64 // fraction of messages that are lost
	Probes   uint64
	Failed   uint64
	Expected float64 // fraction of probes that should fail
}

// Sigmas returns the deviation of the count from its expected value, in standard deviations.
func (s Share) Sigmas() float64 {
	n := float64(s.Probes)
	return (float64(s.Failed) - n*s.Expected) / math.Sqrt(n*s.Expected*(1-s.Expected))
}

// ProbeLoss counts the probes of live members that fail because of message loss. If a message
// arrives with probability q, a direct probe (ping and Ack) succeeds with probability q^2, and an
// indirect probe (four messages) with q^4. With three helpers, the fraction that fails is therefore
// (1-q^2)(1-q^4)^3.
func ProbeLoss(c swim.Config, loss float64, probes uint64, seed uint64) (Share, error) {
	c.SuspicionMult = 64 // so that no member is declared dead
	cfg := lanConfig(c, 32, seed)
	cfg.Loss = loss
	w, err := New(cfg)
	if err != nil {
		return Share{}, err
	}
	q := 1 - loss
	s := Share{Loss: loss, Expected: (1 - math.Pow(q, 2)) * math.Pow(1-math.Pow(q, 4), 3)}
	w.Run(time.Duration(probes/32+2) * c.Interval)
	for _, n := range w.nodes {
		s.Probes += n.core.Stats().Probes
		s.Failed += n.core.Stats().Failed
	}
	return s, nil
}

// Latency is a mean over many trials.
type Latency struct {
	Members  int
	Trials   int
	Mean     float64
	Error    float64 // standard error of the mean
	Expected float64 // the theoretical mean, or 0 if there is no formula for it
}

func summarizeLatency(members int, samples []float64) Latency {
	l := Latency{Members: members, Trials: len(samples)}
	for _, x := range samples {
		l.Mean += x / float64(len(samples))
	}
	for _, x := range samples {
		l.Error += (x - l.Mean) * (x - l.Mean)
	}
	l.Error = math.Sqrt(l.Error/float64(len(samples)-1)) / math.Sqrt(float64(len(samples)))
	return l
}

// Detection measures the number of intervals from the crash of a member until another member
// suspects it. All members start their intervals at the same moments. The argument crashes is the
// number of members that crash at once in each cluster.
//
// The expected value is the sum over t of the probability that none of the n-1 other members probes
// the crashed one within t intervals, given its random position in each member's probe order. For
// large clusters it approaches 1.58.
func Detection(members, clusters, crashes int, seed uint64) (Latency, error) {
	var samples []float64
	for i := range clusters {
		cfg := lanConfig(plainConfig(), members, seed+uint64(i))
		cfg.InStep = true
		w, err := New(cfg)
		if err != nil {
			return Latency{}, err
		}
		interval := cfg.Swim.Interval
		crash := 3 * interval // when probes begin
		left := crashes
		suspected := make([]bool, crashes)
		w.At(crash-time.Microsecond, func() {
			for m := range crashes {
				w.Crash(m)
			}
		})
		w.OnEvent = func(_ int, e swim.Event) {
			if m := w.Number(e.Contact.Member); e.To == swim.Suspect && m < crashes && !suspected[m] {
				suspected[m] = true
				left--
				samples = append(samples, math.Round(float64(w.now-crash)/float64(interval)))
			}
		}
		w.RunUntil(crash+100*interval, interval/2, func() bool { return left == 0 })
	}
	l := summarizeLatency(members, samples)
	n := float64(members - 1)
	for t := 0.0; t < n; t++ {
		l.Expected += math.Pow(1-t/n, n-float64(crashes-1))
	}
	return l, nil
}

// Dissemination measures how many gossip intervals an update takes to reach all members.
func Dissemination(members, trials int, seed uint64) (Latency, error) {
	var samples []float64
	cfg := lanConfig(swim.DefaultConfig(), members, seed)
	w, err := New(cfg)
	if err != nil {
		return Latency{}, err
	}
	w.Run(5 * time.Second)
	for i := range trials {
		start, told := w.now, 1
		w.OnEvent = func(int, swim.Event) { told++ }
		w.Step(i%members, swim.Drain{Draining: i/members%2 == 0})
		w.RunUntil(start+time.Minute, cfg.Swim.GossipInterval/20, func() bool { return told == members })
		samples = append(samples, float64(w.now-start)/float64(cfg.Swim.GossipInterval))
		w.Run(start + 20*time.Second)
	}
	return summarizeLatency(members, samples), nil
}

// Split partitions a cluster in two for a while. It returns how long the members then take to see
// each other as alive, and whether they do so within two minutes.
func Split(members int, part float64, length time.Duration, seed uint64) (time.Duration, bool, error) {
	w, err := New(lanConfig(swim.DefaultConfig(), members, seed))
	if err != nil {
		return 0, false, err
	}
	roster := make([]string, members)
	for i := range roster {
		roster[i] = w.Name(i)
	}
	for i := range members {
		w.Step(i, swim.Roster{Members: roster})
	}
	first := max(1, int(part*float64(members)))
	w.Run(10 * time.Second)
	w.Link = func(from, to int) float64 {
		if (from < first) != (to < first) {
			return 1
		}
		return 0
	}
	w.Run(w.now + length)
	w.Link = nil
	healed := w.now
	ok := w.RunUntil(healed+2*time.Minute, 100*time.Millisecond, w.Whole)
	return w.now - healed, ok, nil
}

// Whole reports whether every running member considers exactly the other running members alive.
func (w *World) Whole() bool {
	for i, n := range w.nodes {
		if !n.up {
			continue
		}
		for j, o := range w.nodes {
			if i != j && o.up != (n.core.State(o.contact.Member) == swim.Alive) {
				return false
			}
		}
	}
	return true
}

// Quiet holds the traffic and the false alarms of a cluster without failures.
type Quiet struct {
	Members           int
	Loss              float64
	Messages, Bytes   float64 // per member and second
	Suspected, Buried int     // false Suspect and Dead events
}

// Calm runs a cluster whose only fault is message loss.
func Calm(members int, loss float64, length time.Duration, seed uint64) (Quiet, error) {
	cfg := lanConfig(swim.DefaultConfig(), members, seed)
	cfg.Loss = loss
	w, err := New(cfg)
	if err != nil {
		return Quiet{}, err
	}
	q := Quiet{Members: members, Loss: loss}
	w.OnEvent = func(_ int, e swim.Event) {
		switch e.To {
		case swim.Suspect:
			q.Suspected++
		case swim.Dead:
			q.Buried++
		}
	}
	w.Run(length)
	per := float64(members) * length.Seconds()
	q.Messages, q.Bytes = float64(w.Total.Messages)/per, float64(w.Total.Bytes)/per
	return q, nil
}
