package transport

import (
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/quic-go/quic-go"

	"nodedb.internal/services/base/telemetry"
)

// counters holds the Endpoint's own statistics. Those of its sessions are in a mux.Stats.
type counters struct {
	dials, dialsFailed, refused, silences atomic.Uint64
	crowded                               atomic.Uint64 // connections refused because too many were being opened

	mu                                sync.Mutex // guards the packet counts of closed connections
	packetsIn, packetsOut, packetLost uint64
	packetBytesIn, packetBytesOut     uint64
}

func (c *counters) addClosedConn(s quic.ConnectionStats) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.packetsIn += s.PacketsReceived
	c.packetsOut += s.PacketsSent
	c.packetLost += s.PacketsLost
	c.packetBytesIn += s.BytesReceived
	c.packetBytesOut += s.BytesSent
}

type metric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	label []string
}

func newGauge(name, help string) metric {
	return metric{prometheus.NewDesc("nodedb_transport_"+name, help, nil, nil), prometheus.GaugeValue, nil}
}

func newCounter(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc("nodedb_transport_"+name, help, labels, nil), prometheus.CounterValue, labels}
}

var (
	mConnections = newGauge("connections", "Open connections to other processes.")
	mInFlight    = newGauge("requests_in_flight", "Requests sent by this process that are waiting for a response.")
	mFrames      = newCounter("frames_total", "Transport frames exchanged with other processes.", "direction")
	mBytes       = newCounter("bytes_total", "Bytes of transport frames exchanged with other processes.", "direction")
	mWrites      = newCounter("writes_total", "Write calls used to send transport frames.")
	mPackets     = newCounter("packets_total", "QUIC packets exchanged with other processes.", "direction")
	mPacketBytes = newCounter("packet_bytes_total", "Bytes of QUIC packets, excluding UDP and IP headers.", "direction")
	mLost        = newCounter("packets_lost_total", "QUIC packets that were lost.")
	mDials       = newCounter("dials_total", "Attempts to connect to other processes.")
	mDialsFailed = newCounter("dials_failed_total", "Failed attempts to connect to other processes.")
	mRefused     = newCounter("refused_total", "Incoming connections from other processes that were refused.")
	mSilences    = newCounter("silences_total", "Notifications to subscribers in this process that a node has become unresponsive.")

	allMetrics = []metric{mConnections, mInFlight, mFrames, mBytes, mWrites, mPackets, mPacketBytes, mLost, mDials, mDialsFailed, mRefused, mSilences}
)

var _ prometheus.Collector = (*Endpoint)(nil)

// Register registers the endpoint's metrics, including those of its queues.
func (e *Endpoint) Register(r prometheus.Registerer) {
	r.MustRegister(e)
	telemetry.Queue(r, "transport_requests", e.stats.Served.Load, &e.stats.Busy)
	telemetry.Queue(r, "transport_sent_bytes", e.stats.Queued.Load, nil)
	telemetry.Queue(r, "transport_received_bytes", e.stats.Buffered.Load, nil)
	telemetry.Queue(r, "transport_senders", e.stats.Senders.Load, nil)
	telemetry.Queue(r, "transport_greetings", func() int64 { return int64(len(e.places)) }, &e.counters.crowded)
	telemetry.Queue(r, "transport_silences", func() (n int64) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for s := range e.subs {
			s.mu.Lock()
			n += int64(len(s.order))
			s.mu.Unlock()
		}
		return n
	}, nil)
}

// Describe implements prometheus.Collector.
func (e *Endpoint) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range allMetrics {
		ch <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (e *Endpoint) Collect(ch chan<- prometheus.Metric) {
	c := &e.counters
	c.mu.Lock()
	in, out, lost := c.packetsIn, c.packetsOut, c.packetLost
	bytesIn, bytesOut := c.packetBytesIn, c.packetBytesOut
	c.mu.Unlock()
	links, inFlight := 0, 0
	for _, p := range e.allPeers() {
		for _, l := range p.currentLinks() {
			links++
			inFlight += l.session.InFlight()
			s := l.conn.ConnectionStats()
			in, out, lost = in+s.PacketsReceived, out+s.PacketsSent, lost+s.PacketsLost
			bytesIn, bytesOut = bytesIn+s.BytesReceived, bytesOut+s.BytesSent
		}
	}
	send := func(m metric, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(m.desc, m.kind, v, labels...)
	}
	send(mConnections, float64(links))
	send(mInFlight, float64(inFlight))
	send(mFrames, float64(e.stats.FramesIn.Load()), "in")
	send(mFrames, float64(e.stats.FramesOut.Load()), "out")
	send(mBytes, float64(e.stats.BytesIn.Load()), "in")
	send(mBytes, float64(e.stats.BytesOut.Load()), "out")
	send(mWrites, float64(e.stats.Writes.Load()))
	send(mPackets, float64(in), "in")
	send(mPackets, float64(out), "out")
	send(mPacketBytes, float64(bytesIn), "in")
	send(mPacketBytes, float64(bytesOut), "out")
	send(mLost, float64(lost))
	send(mDials, float64(c.dials.Load()))
	send(mDialsFailed, float64(c.dialsFailed.Load()))
	send(mRefused, float64(c.refused.Load()))
	send(mSilences, float64(c.silences.Load()))
}
