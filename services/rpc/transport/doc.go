// Package transport carries calls between services.
//
// A Loopback connects services within one process, in one of two modes. Direct passes pointers and
// copies nothing, because messages are immutable. Encoded sends every message, batch and error
// through the codec of package wire, so that tests see what another process would see.
//
// An Endpoint connects processes using QUIC with mutual TLS 1.3. It listens and dials on a single
// UDP socket. A peer's identity comes from its certificate: handlers receive it, and a dialed
// connection must reach the requested node. Two processes share one connection, regardless of which
// one dialed. Package mux multiplexes the requests of both over three of its streams. The fourth
// stream, control, belongs to this package and carries these frames:
//
//	Hello      first, from each end: a wire.Greeting
//	Heartbeat  every 100 ms, from the end whose name sorts first; see Config.AlwaysHeartbeat
//
// If Config.Datagram is set, the connection also carries datagrams. They may be lost, and they do
// not wait in the streams' queues.
//
// The dialer opens the streams in the order small, bulk, snapshot, control. The ALPN protocol is
// "nodedb/11". 0-RTT is disabled, because such data can be replayed.
//
// # Failures
//
// A request that was certainly not sent fails with CannotConnectNow and may be retried. That
// happens if the peer has no address or no connection, or has been unresponsive for Config.Suspect.
// A call does not wait for a node that was reachable and is now down, but it does wait for the
// first dial to a node. A request that was sent and is unanswered when its connection ends fails
// with ConnectionFailure, and its outcome is unknown. A peer returns Busy and Draining before it
// executes anything.
//
// A killed process does not close its connections. Its peers detect the failure through missing
// heartbeats, through a stateless reset from the restarted process at the same address, or through
// the higher epoch in that process's greeting.
package transport
