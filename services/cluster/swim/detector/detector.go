// Package detector runs a swim.Core in real time. It sends messages as datagrams over the process's
// transport, and uses streams if a message is too large or there is no connection yet.
//
// A Detector embeds a liveness.Tracker, so subscribers receive member changes in order, with at
// most one pending change per member.
//
// A Detector is safe for concurrent use.
package detector

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/wire"
)

const (
	// inbox is the number of received messages that can be queued. Further messages are dropped, as
	// a network would drop them.
	inbox = 1024
	// streams limits the messages in flight over streams. Further messages are dropped.
	streams = 64
)

// Network has the methods of *transport.Endpoint that a Detector uses.
type Network interface {
	Post(node string, b []byte) bool
	Conn(node string) rpcclient.Conn
}

// Config configures a Detector.
type Config struct {
	Swim    swim.Config
	Contact wire.SwimContact
	Epoch   uint64 // the boot epoch, which must already be durable
	Logger  *slog.Logger
}

// Detector runs a SWIM member against the real clock.
type Detector struct {
	liveness.Tracker
	cfg   Config
	net   Network
	start time.Time
	in    chan any // swim.Input, or func(*swim.Core)
	slots chan struct{}

	// Only Run uses these fields.
	core       *swim.Core
	awaitQuiet []chan struct{}

	posted, streamed, lost, received, malformed atomic.Uint64
	bytesIn, bytesOut                           atomic.Uint64
	health                                      atomic.Int64
}

// New returns a Detector, which does nothing until Run is called.
func New(cfg Config, net Network) (*Detector, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	d := &Detector{cfg: cfg, net: net, start: time.Now(), in: make(chan any, inbox), slots: make(chan struct{}, streams)}
	rng := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	// Randomize the phase, so that members that start together do not probe together.
	phase := time.Duration(rng.Int64N(int64(max(cfg.Swim.Interval, 1))))
	core, err := swim.New(cfg.Swim, cfg.Contact, cfg.Epoch, rng, -phase)
	d.core = core
	return d, err
}

// Datagram handles a received datagram. It is meant for transport.Config.Datagram.
func (d *Detector) Datagram(p transport.Peer, b []byte) {
	if err := d.enqueueMessage(p.Node, b); err != nil {
		d.cfg.Logger.Debug("a datagram is dropped", "node", p.Node, "error", err)
	}
}

// Serve handles a wire.SwimSend request.
func (d *Detector) Serve(_ context.Context, p transport.Peer, body []byte) ([]byte, error) {
	if err := d.enqueueMessage(p.Node, body); err != nil {
		return nil, err
	}
	return wire.AppendEmpty(nil), nil
}

// enqueueMessage decodes a message and queues it in the inbox. The sender's name comes from the connection's
// certificate.
func (d *Detector) enqueueMessage(from string, b []byte) error {
	d.received.Add(1)
	d.bytesIn.Add(uint64(len(b)))
	m, err := wire.DecodeSwimMessage(b)
	if err != nil {
		d.malformed.Add(1)
		return err
	}
	select {
	case d.in <- swim.Received{From: from, Message: m}:
		return nil
	default:
		d.lost.Add(1)
		return dberr.New(dberr.Busy, "%d messages wait", inbox)
	}
}

// enqueueInput queues an input that must not be dropped. It waits for space, and fails if ctx ends first.
func (d *Detector) enqueueInput(ctx context.Context, x any) error {
	select {
	case d.in <- x:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Roster replaces the list of expected members.
func (d *Detector) Roster(ctx context.Context, names []string) error {
	return d.enqueueInput(ctx, swim.Roster{Members: names})
}

// Drain sets whether this process announces that it is about to stop.
func (d *Detector) Drain(ctx context.Context, draining bool) error {
	return d.enqueueInput(ctx, swim.Drain{Draining: draining})
}

// Leave announces that this member is leaving, and waits until that has been gossiped or ctx ends.
// Run continues.
func (d *Detector) Leave(ctx context.Context) error {
	if err := d.enqueueInput(ctx, swim.Leave{}); err != nil {
		return err
	}
	quiet := make(chan struct{})
	if err := d.enqueueInput(ctx, func(*swim.Core) { d.awaitQuiet = append(d.awaitQuiet, quiet) }); err != nil {
		return err
	}
	return awaitDone(ctx, quiet)
}

func awaitDone(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// View returns the state of all members, including this one, sorted by name.
func (d *Detector) View(ctx context.Context) (*rpcclient.View, error) {
	var all []swim.Info
	v := &rpcclient.View{Node: d.cfg.Contact.Member}
	err := d.inspectCore(ctx, func(c *swim.Core) {
		self, inc := c.Self()
		all, v.Health = append(c.Members(), swim.Info{Contact: self, State: swim.Alive, Incarnation: inc}), c.Health()
	})
	if err != nil {
		return nil, err // do not read the results, because the callback may still run
	}
	for _, m := range all {
		v.Members = append(v.Members, rpcclient.Seen{
			Node: m.Contact.Member, Role: m.Contact.Role, Liveness: rpcclient.Liveness(states[m.State].String()), Draining: m.Contact.Draining,
			Epoch: m.Incarnation.Epoch, Counter: m.Incarnation.Counter, By: m.By, Confirmations: m.Confirmations,
		})
	}
	slices.SortFunc(v.Members, func(a, b rpcclient.Seen) int { return strings.Compare(a.Node, b.Node) })
	return v, nil
}

// inspectCore runs f in the goroutine of Run and waits for it.
func (d *Detector) inspectCore(ctx context.Context, f func(*swim.Core)) error {
	done := make(chan struct{})
	if err := d.enqueueInput(ctx, func(c *swim.Core) { f(c); close(done) }); err != nil {
		return err
	}
	return awaitDone(ctx, done)
}

// Run runs the failure detector until ctx ends.
func (d *Detector) Run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer func() { // wait for the senders on streams, which end with ctx
		for range streams {
			d.slots <- struct{}{}
		}
	}()
	for {
		var in swim.Input = swim.Tick{}
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case x := <-d.in:
			if f, ok := x.(func(*swim.Core)); ok {
				f(d.core)
			} else {
				in = x.(swim.Input)
			}
		}
		out := d.core.Step(time.Since(d.start), in)
		d.health.Store(int64(d.core.Health()))
		for _, e := range out.Events {
			d.publishEvent(e)
		}
		for _, s := range out.Send {
			d.send(ctx, s)
		}
		if d.core.Quiet() {
			for _, c := range d.awaitQuiet {
				close(c)
			}
			d.awaitQuiet = nil
		}
		timer.Reset(max(d.core.Next()-time.Since(d.start), 0))
	}
}

var states = map[swim.State]liveness.State{
	swim.Alive: liveness.Alive, swim.Suspect: liveness.Suspect, swim.Dead: liveness.Dead, swim.Left: liveness.Left,
}

func (d *Detector) publishEvent(e swim.Event) {
	name := e.Contact.Member
	d.cfg.Logger.Info("member", "node", name, "is", states[e.To].String(), "was", states[e.From].String(), "by", e.By,
		"incarnation", fmt.Sprintf("%d.%d", e.Incarnation.Epoch, e.Incarnation.Counter), "confirmations", e.Confirmations, "draining", e.Contact.Draining)
	if e.To == swim.Unknown {
		d.Forget(name)
		return
	}
	d.Record(liveness.Event{
		Member: name, Epoch: e.Incarnation.Epoch, Counter: e.Incarnation.Counter, To: states[e.To], By: e.By,
		Confirmations: e.Confirmations, Draining: e.Contact.Draining,
	})
}

// send sends a message without blocking. It uses a datagram if possible, and otherwise a stream,
// which dials the peer if necessary.
func (d *Detector) send(ctx context.Context, s swim.Send) {
	b := s.Message.Append(nil)
	d.bytesOut.Add(uint64(len(b)))
	if len(b) <= d.cfg.Swim.MaxDatagram && d.net.Post(s.To, b) {
		d.posted.Add(1)
		return
	}
	select {
	case d.slots <- struct{}{}:
	default:
		d.lost.Add(1)
		return
	}
	d.streamed.Add(1)
	go func() { // Run waits until this goroutine has released its slot
		defer func() { <-d.slots }()
		ctx, cancel := context.WithTimeout(ctx, d.cfg.Swim.Interval)
		defer cancel()
		if _, err := d.net.Conn(s.To).Call(ctx, wire.SwimSend, b, nil); err != nil && !errors.Is(err, context.Canceled) {
			d.cfg.Logger.Debug("a message is lost", "node", s.To, "error", err)
		}
	}()
}

var (
	mMessages = prometheus.NewDesc("nodedb_swim_messages_total", "Failure detector messages, by how they were transmitted.", []string{"way"}, nil)
	mBytes    = prometheus.NewDesc("nodedb_swim_bytes_total", "Bytes of failure detector messages, excluding QUIC overhead.", []string{"direction"}, nil)
	mHealth   = prometheus.NewDesc("nodedb_swim_health", "The failure detector's health score for this process. 0 is healthy, and higher is worse.", nil, nil)
)

var _ prometheus.Collector = (*Detector)(nil)

// Register registers the detector's metrics, including that of its queue.
func (d *Detector) Register(r prometheus.Registerer) {
	r.MustRegister(d)
	telemetry.Queue(r, "swim_messages", func() int64 { return int64(len(d.in) + len(d.slots)) }, &d.lost)
}

// Describe implements prometheus.Collector.
func (d *Detector) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range []*prometheus.Desc{mMessages, mBytes, mHealth} {
		ch <- m
	}
}

// Collect implements prometheus.Collector.
func (d *Detector) Collect(ch chan<- prometheus.Metric) {
	for way, n := range map[string]*atomic.Uint64{
		"datagram": &d.posted, "stream": &d.streamed, "lost": &d.lost, "received": &d.received, "malformed": &d.malformed,
	} {
		ch <- prometheus.MustNewConstMetric(mMessages, prometheus.CounterValue, float64(n.Load()), way)
	}
	ch <- prometheus.MustNewConstMetric(mBytes, prometheus.CounterValue, float64(d.bytesIn.Load()), "in")
	ch <- prometheus.MustNewConstMetric(mBytes, prometheus.CounterValue, float64(d.bytesOut.Load()), "out")
	ch <- prometheus.MustNewConstMetric(mHealth, prometheus.GaugeValue, float64(d.health.Load()))
}
