// Package transport carries calls between services.
//
// The Loopback connects services that share a process, in two modes. Direct
// hands pointers over: messages are immutable, so nothing is copied. Encoded
// sends every message, batch and error through the codec of package wire, as a
// network would, so that tests see what another process would see.
//
// The Endpoint connects processes: QUIC over one UDP socket, on which it listens
// and from which it dials, with mutual TLS 1.3. Who is at the other end stands in
// its certificate: a handler is told, and a dialed connection must be to the node
// that was asked for. Between two processes there is one connection, whoever made
// it; package mux carries the requests of both over three of its streams, and
// says how. The fourth, control, is this package's:
//
//	Hello   first, from each end: a wire.Greeting
//	Beat    each 100 ms, from the end whose name comes first; see Config.Beats
//
// Datagrams go beside the streams, for whoever sets Config.Datagram: they may be
// lost, and need no room in anybody's queue.
//
// The dialer opens the streams, in the order small, bulk, snapshot, control. ALPN
// is "nodedb/10". There is no 0-RTT: it can be replayed.
//
// # Failures
//
// What surely was not sent fails with CannotConnectNow, which may be sent again:
// no address, no connection, a peer that has been silent for Config.Suspect. Nobody
// waits for a node that was there and is away; one that was never called is dialed
// first. What was sent and is not answered when its connection ends fails with
// ConnectionFailure, whose outcome is unknown. Busy and Draining come from the
// peer before it did anything.
//
// A process that was killed says nothing. It is noticed by its silence; by the
// stateless reset with which its successor at the same address answers old
// connections; or by the higher epoch in the successor's greeting.
package transport
