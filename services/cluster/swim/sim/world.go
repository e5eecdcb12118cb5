package sim

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/rpc/wire"
)

// Config configures a World.
type Config struct {
	Swim    swim.Config
	Members int
	Seed    uint64
	Loss    float64 // probability of losing a message; Sync and Synced use streams and are never lost
	// Each message takes LeastDelay to MostDelay, evenly distributed.
	LeastDelay, MostDelay time.Duration
	// InStep makes all members start their intervals at the same moments.
	InStep bool
	// Strangers makes members start without knowing each other. See World.Introduce.
	Strangers bool
	Trace     io.Writer // if not nil, receives a line for each message and event
}

// Pause is how a member is paused.
type Pause uint8

const (
	Running Pause = iota
	Stopped       // the process does not run
	Muted         // the process runs, but its messages are held back
)

// Counts are the traffic counters of a World.
type Counts struct {
	Messages uint64 // number of messages sent, of one kind or in total
	Bytes    uint64 // their encoded size, without QUIC and UDP overhead
}

// World is a simulated cluster.
type World struct {
	cfg   Config
	now   time.Duration
	rng   *rand.Rand // random source of the network
	seeds *rand.Rand // seeds the members, because PCG gives similar orders for consecutive seeds
	heap  heap
	seq   uint64
	nodes []*node
	index map[string]int

	// OnEvent, if set, is called for each event of each member.
	OnEvent func(member int, e swim.Event)
	// OnSend, if set, is called for each message that is sent.
	OnSend func(from, to int, m *wire.SwimMessage)
	// Link, if set, returns the fraction of messages that are lost from one member to another. A
	// value of 1 also disconnects the streams.
	Link func(from, to int) float64

	Total  Counts
	ByKind [wire.SwimSynced + 1]Counts
}

type node struct {
	contact *wire.SwimContact
	core    *swim.Core
	epoch   uint64
	up      bool
	pause   Pause
	armed   time.Duration // time of the tick that is scheduled in the heap
	inbox   []envelope
	outbox  []envelope
}

// envelope is a message in flight.
type envelope struct {
	from, to int
	message  *wire.SwimMessage
}

const never = time.Duration(1<<63 - 1)

// New creates a cluster at time 0. Its members know each other unless Config.Strangers is set.
func New(cfg Config) (*World, error) {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], cfg.Seed)
	w := &World{cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 0)), seeds: rand.New(rand.NewChaCha8(key)), index: make(map[string]int, cfg.Members)}
	for i := range cfg.Members {
		c := &wire.SwimContact{Member: fmt.Sprintf("m%04d", i), Role: "storage", Addr: fmt.Sprintf("10.0.%d.%d:7501", i/256, i%256)}
		w.nodes = append(w.nodes, &node{contact: c})
		w.index[c.Member] = i
	}
	for i := range w.nodes {
		if err := w.bootMember(i); err != nil {
			return nil, err
		}
	}
	if !cfg.Strangers {
		for _, n := range w.nodes {
			for _, o := range w.nodes {
				n.core.Introduce(o.contact, wire.Incarnation{Epoch: 1})
			}
		}
	}
	for i := range w.nodes {
		w.scheduleTick(i)
	}
	return w, nil
}

// bootMember starts a member with its next boot epoch.
func (w *World) bootMember(i int) error {
	n := w.nodes[i]
	n.epoch++
	phase := time.Duration(0)
	rng := rand.New(rand.NewPCG(w.seeds.Uint64(), w.seeds.Uint64()))
	if !w.cfg.InStep {
		phase = time.Duration(rng.Int64N(int64(w.cfg.Swim.Interval)))
	}
	core, err := swim.New(w.cfg.Swim, *n.contact, n.epoch, rng, w.now-phase)
	if err != nil {
		return err
	}
	n.core, n.up, n.pause, n.armed = core, true, Running, never
	n.inbox, n.outbox = nil, nil
	return nil
}

// Now returns the simulated time.
func (w *World) Now() time.Duration { return w.now }

// Core returns a member's state machine for inspection.
func (w *World) Core(i int) *swim.Core { return w.nodes[i].core }

// Name returns the name of member i. Number is its inverse.
func (w *World) Name(i int) string { return w.nodes[i].contact.Member }

// Number returns the index of the member with the given name.
func (w *World) Number(name string) int { return w.index[name] }

// Up reports whether a member runs.
func (w *World) Up(i int) bool { return w.nodes[i].up }

// At schedules f to run at time t.
func (w *World) At(t time.Duration, f func()) { w.push(item{at: t, call: f}) }

// Run advances the simulation to the given time.
func (w *World) Run(until time.Duration) {
	for len(w.heap) > 0 && w.heap[0].at <= until {
		it := w.heap.pop()
		w.now = it.at
		switch {
		case it.call != nil:
			it.call()
		case it.message != nil:
			w.deliver(it.envelope)
		default:
			w.tick(it.to, it.at)
		}
	}
	w.now = until
}

// RunUntil runs until ok holds, which it asks each step of time, or until a time;
// it reports whether ok held.
func (w *World) RunUntil(until, step time.Duration, ok func() bool) bool {
	for !ok() {
		if w.now >= until {
			return false
		}
		w.Run(min(until, w.now+step))
	}
	return true
}

// Step passes an input to a member immediately, if the member is running.
func (w *World) Step(i int, in swim.Input) {
	n := w.nodes[i]
	if !n.up {
		return
	}
	out := n.core.Step(w.now, in)
	for _, e := range out.Events {
		if w.cfg.Trace != nil {
			fmt.Fprintf(w.cfg.Trace, "%d %s: %s %d to %d, %v by %s\n", w.now, n.contact.Member, e.Contact.Member, e.From, e.To, e.Incarnation, e.By)
		}
		if w.OnEvent != nil {
			w.OnEvent(i, e)
		}
	}
	for _, s := range out.Send {
		to, known := w.index[s.To]
		if !known {
			continue
		}
		l := envelope{i, to, s.Message}
		if n.pause == Muted {
			n.outbox = append(n.outbox, l)
			continue
		}
		w.send(l)
	}
	w.scheduleTick(i)
}

// send puts a message on the network.
func (w *World) send(l envelope) {
	size := uint64(wire.SwimOverhead + len(l.message.Target))
	for i := range l.message.Updates {
		size += uint64(l.message.Updates[i].Size())
	}
	for _, c := range []*Counts{&w.Total, &w.ByKind[l.message.Kind]} {
		c.Messages++
		c.Bytes += size
	}
	if w.cfg.Trace != nil {
		fmt.Fprintf(w.cfg.Trace, "%d %s > %s: %v %d %s", w.now, w.Name(l.from), w.Name(l.to), l.message.Kind, l.message.Sequence, l.message.Target)
		for _, u := range l.message.Updates {
			fmt.Fprintf(w.cfg.Trace, " %s/%d/%d.%d/%s", u.Contact.Member, u.State, u.Incarnation.Epoch, u.Incarnation.Counter, u.By)
		}
		fmt.Fprintln(w.cfg.Trace)
	}
	if w.OnSend != nil {
		w.OnSend(l.from, l.to, l.message)
	}
	loss := w.cfg.Loss
	if w.Link != nil {
		loss = max(loss, w.Link(l.from, l.to))
	}
	delay := w.cfg.LeastDelay
	if d := w.cfg.MostDelay - w.cfg.LeastDelay; d > 0 {
		delay += time.Duration(w.rng.Int64N(int64(d) + 1))
	}
	stream := l.message.Kind == wire.SwimSync || l.message.Kind == wire.SwimSynced
	if lost := w.rng.Float64() < loss; lost && (!stream || loss >= 1) {
		return
	}
	w.push(item{at: w.now + delay, envelope: l})
}

func (w *World) deliver(l envelope) {
	n := w.nodes[l.to]
	switch {
	case !n.up:
	case n.pause != Running:
		n.inbox = append(n.inbox, l)
	default:
		w.Step(l.to, swim.Received{From: w.Name(l.from), Message: l.message})
	}
}

// scheduleTick schedules a member's next tick, unless an earlier tick is already scheduled.
func (w *World) scheduleTick(i int) {
	n := w.nodes[i]
	if t := n.core.Next(); n.up && n.pause != Stopped && t < n.armed {
		n.armed = t
		w.push(item{at: max(t, w.now), envelope: envelope{to: i}})
	}
}

func (w *World) tick(i int, at time.Duration) {
	n := w.nodes[i]
	if at < n.armed || n.armed == never { // superseded
		return
	}
	n.armed = never
	if !n.up || n.pause == Stopped {
		return
	}
	if n.core.Next() <= w.now {
		w.Step(i, swim.Tick{})
		return
	}
	w.scheduleTick(i)
}

// Crash stops a member without notifying the others.
func (w *World) Crash(i int) {
	n := w.nodes[i]
	n.up, n.inbox, n.outbox = false, nil, nil
}

// Start restarts a member that has crashed or left, with its next boot epoch. The member initially
// knows only the names in roster.
func (w *World) Start(i int, roster ...string) error {
	if err := w.bootMember(i); err != nil {
		return err
	}
	w.Step(i, swim.Roster{Members: roster})
	return nil
}

// Readdress gives a member a new address, which takes effect at its next start.
func (w *World) Readdress(i int, addr string) {
	c := *w.nodes[i].contact
	c.Addr = addr
	w.nodes[i].contact = &c
}

// SetEpoch sets the epoch of a member's next start. A lower epoch than before simulates a start from
// an old copy of its data directory.
func (w *World) SetEpoch(i int, next uint64) { w.nodes[i].epoch = next - 1 }

// Pause pauses a member.
func (w *World) Pause(i int, how Pause) { w.nodes[i].pause = how }

// Wake resumes a paused member. Its timers fire first, then its outgoing messages are sent, and then
// its incoming messages are delivered.
func (w *World) Wake(i int) {
	n := w.nodes[i]
	if !n.up || n.pause == Running {
		return
	}
	stopped := n.pause == Stopped
	n.pause = Running
	out, in := n.outbox, n.inbox
	n.outbox, n.inbox = nil, nil
	if stopped {
		n.armed = never
		if n.core.Next() <= w.now {
			w.Step(i, swim.Tick{})
		}
	}
	for _, l := range out {
		w.send(l)
	}
	for _, l := range in {
		w.deliver(l)
	}
	w.scheduleTick(i)
}

// item is an entry of the event heap. It is a function call, a message, or otherwise a tick for the
// member in the field to.
type item struct {
	at  time.Duration
	seq uint64
	envelope
	call func()
}

func (w *World) push(it item) {
	w.seq++
	it.seq = w.seq
	w.heap.push(it)
}

// heap is a binary heap, ordered by time and then by when it was pushed.
type heap []item

func (h heap) before(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].seq < h[j].seq
}

func (h *heap) push(it item) {
	*h = append(*h, it)
	s := *h
	for i := len(s) - 1; i > 0; {
		p := (i - 1) / 2
		if !s.before(i, p) {
			break
		}
		s[i], s[p] = s[p], s[i]
		i = p
	}
}

func (h *heap) pop() item {
	s := *h
	top := s[0]
	last := len(s) - 1
	s[0] = s[last]
	s[last] = item{}
	s = s[:last]
	for i := 0; ; {
		c := 2*i + 1
		if c >= last {
			break
		}
		if c+1 < last && s.before(c+1, c) {
			c++
		}
		if !s.before(c, i) {
			break
		}
		s[i], s[c] = s[c], s[i]
		i = c
	}
	*h = s
	return top
}
