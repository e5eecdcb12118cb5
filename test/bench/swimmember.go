package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/cluster/swim/detector"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/wire"
)

// The two failure detector implementations.
const (
	kindSwim       = "swim"
	kindMemberlist = "memberlist"
)

// member is a cluster member that runs in this process.
type member interface {
	addr() string
	// join gives the member the addresses of the others, by name.
	join(others map[string]string) error
	totalTraffic() traffic
}

// traffic counts what a member has sent: the number of datagrams and streams, their payload bytes,
// and the bytes on the wire. The wire bytes include IP and UDP headers but not TCP headers.
type traffic struct{ messages, payload, wire uint64 }

// udpHeaders is the size of the IP and UDP headers of a datagram.
const udpHeaders = 20 + 8

// serveMember is the main function of a member process. The member is named after dir, which holds
// its certificate. It prints its address, then each change in its view of the others ("is NAME
// STATE"), and its traffic on request. It reads the others' addresses from standard input.
func serveMember(kind, dir, addr string) error {
	name := filepath.Base(dir)
	if addr == "" {
		addr = "127.0.0.1:0"
	}
	tell := func(who, state string) { fmt.Println("is", who, state) }
	start := startSwim
	if kind == kindMemberlist {
		start = startMemberlist
	}
	m, err := start(name, dir, addr, tell)
	if err != nil {
		return err
	}
	fmt.Println("at", m.addr())
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		words := strings.Fields(in.Text())
		if len(words) == 0 {
			t := m.totalTraffic()
			fmt.Println("sent", t.messages, t.payload, t.wire)
			continue
		}
		others := map[string]string{}
		for _, w := range words {
			if who, at, _ := strings.Cut(w, "="); who != name {
				others[who] = at
			}
		}
		if err := m.join(others); err != nil {
			return err
		}
	}
	return nil // exit when the parent closes standard input
}

// swimMember is a member that runs NodeDB's failure detector.
type swimMember struct {
	endpoint *transport.Endpoint
	detector *detector.Detector
	metrics  *prometheus.Registry

	mu    sync.Mutex // guards addrs
	addrs map[string]string
}

func startSwim(name, dir, addr string, tell func(who, state string)) (member, error) {
	keys, err := loadKeyring(dir)
	if err != nil {
		return nil, err
	}
	m := &swimMember{metrics: prometheus.NewRegistry(), addrs: map[string]string{}}
	epoch := uint64(time.Now().UnixMilli())
	cfg := endpointConfig(name, keys, m.resolve)
	cfg.Addr, cfg.Epoch = addr, epoch
	cfg.Datagram = func(from transport.Peer, b []byte) { m.detector.Datagram(from, b) }
	if os.Getenv(quietEnv) != "" {
		// Heartbeats belong to the transport, not to the failure detector.
		cfg.HeartbeatInterval, cfg.Suspect, cfg.DisconnectAfter = time.Hour, time.Hour, time.Hour
	}
	if m.endpoint, err = transport.Listen(cfg); err != nil {
		return nil, err
	}
	contact := wire.SwimContact{Member: name, Role: "storage", Addr: m.addr()}
	m.detector, err = detector.New(detector.Config{Swim: swim.DefaultConfig(), Contact: contact, Epoch: epoch}, m.endpoint)
	if err != nil {
		return nil, err
	}
	m.endpoint.Handle(func(ctx context.Context, from transport.Peer, method wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if method != wire.SwimSend {
			return nil, dberr.New(dberr.FeatureNotSupported, "method %d", method)
		}
		return m.detector.Serve(ctx, from, body)
	})
	m.metrics.MustRegister(m.endpoint, m.detector)
	events := m.detector.Subscribe()
	go func() {
		for {
			e, err := events.Next(context.Background())
			if err != nil {
				return
			}
			if e.To != liveness.Suspect {
				tell(e.Member, e.To.String())
			}
		}
	}()
	go m.detector.Run(context.Background())
	return m, nil
}

func (m *swimMember) resolve(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addrs[node]
}

func (m *swimMember) addr() string { return m.endpoint.Addr().String() }

func (m *swimMember) join(others map[string]string) error {
	m.mu.Lock()
	m.addrs = others
	m.mu.Unlock()
	var names []string
	for n := range others {
		names = append(names, n)
	}
	return m.detector.Roster(context.Background(), names)
}

func (m *swimMember) totalTraffic() traffic {
	v := valuesOf(m.metrics)
	return traffic{
		messages: v["nodedb_swim_messages_total datagram"] + v["nodedb_swim_messages_total stream"],
		payload:  v["nodedb_swim_bytes_total out"],
		wire:     v["nodedb_transport_packet_bytes_total out"] + udpHeaders*v["nodedb_transport_packets_total out"],
	}
}

// listMember is a member that runs hashicorp/memberlist.
type listMember struct {
	*memberlist.Memberlist
	network *countingNetwork
}

func startMemberlist(name, _, addr string, tell func(who, state string)) (member, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ours, cfg := swim.DefaultConfig(), memberlist.DefaultLANConfig()
	cfg.Name, cfg.BindAddr, cfg.LogOutput = name, host, io.Discard
	if cfg.BindPort, err = strconv.Atoi(port); err != nil {
		return nil, err
	}
	cfg.ProbeInterval, cfg.ProbeTimeout, cfg.IndirectChecks = ours.Interval, ours.Timeout, ours.Helpers
	cfg.GossipInterval, cfg.GossipNodes, cfg.GossipToTheDeadTime = ours.GossipInterval, ours.GossipFanout, ours.DeadGossip
	cfg.RetransmitMult, cfg.AwarenessMaxMultiplier, cfg.PushPullInterval = ours.RetransmitMult, ours.MaxHealth, ours.SyncInterval
	cfg.SuspicionMult, cfg.SuspicionMaxTimeoutMult = ours.SuspicionMult, ours.SuspicionMaxMult
	cfg.SecretKey = make([]byte, 16) // NodeDB's traffic is encrypted too
	cfg.Events = listEvents{name, tell}
	m := &listMember{network: &countingNetwork{}}
	for range 10 { // a port that is free for TCP may be taken for UDP
		m.network.NetTransport, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{host}, BindPort: cfg.BindPort, Logger: slog.NewLogLogger(slog.DiscardHandler, 0),
		})
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	cfg.BindPort = m.network.GetAutoBindPort()
	cfg.AdvertisePort, cfg.Transport = cfg.BindPort, m.network
	m.Memberlist, err = memberlist.Create(cfg)
	return m, err
}

func (m *listMember) addr() string { return m.LocalNode().Address() }

func (m *listMember) join(others map[string]string) error {
	var addrs []string
	for _, at := range others {
		addrs = append(addrs, at)
	}
	_, err := m.Join(addrs)
	return err
}

func (m *listMember) totalTraffic() traffic { return m.network.sentTraffic() }

// listEvents forwards the changes in a member's view of the others.
type listEvents struct {
	self string
	tell func(who, state string)
}

func (e listEvents) NotifyJoin(n *memberlist.Node) {
	if n.Name != e.self {
		e.tell(n.Name, liveness.Alive.String())
	}
}
func (e listEvents) NotifyLeave(n *memberlist.Node) { e.tell(n.Name, liveness.Dead.String()) }
func (e listEvents) NotifyUpdate(*memberlist.Node)  {}

// countingNetwork counts the traffic that memberlist sends. It counts streams in both directions at
// the dialing side, because accepted streams are not instrumented.
type countingNetwork struct {
	*memberlist.NetTransport
	datagrams, datagramBytes, streams, streamBytes atomic.Uint64
}

// sealBytes is the number of bytes that encryption adds to a datagram: a version, a nonce and a
// tag.
const sealBytes = 1 + 12 + 16

func (c *countingNetwork) sentTraffic() traffic {
	n, b, s := c.datagrams.Load(), c.datagramBytes.Load(), c.streamBytes.Load()
	return traffic{messages: n + 2*c.streams.Load(), payload: b - n*sealBytes + s, wire: b + n*udpHeaders + s}
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (c *countingNetwork) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	c.datagrams.Add(1)
	c.datagramBytes.Add(uint64(len(b)))
	return c.NetTransport.WriteToAddress(b, a)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (c *countingNetwork) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := c.NetTransport.DialAddressTimeout(a, timeout)
	if err != nil {
		return nil, err
	}
	c.streams.Add(1)
	return countedConn{conn, &c.streamBytes}, nil
}

type countedConn struct {
	net.Conn
	bytes *atomic.Uint64
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(uint64(n))
	return n, err
}

func (c countedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.bytes.Add(uint64(n))
	return n, err
}
