// Package pgwire serves PostgreSQL's frontend/backend protocol, versions 3.0 and
// 3.2 (PostgreSQL 18 documentation, chapter "Frontend/Backend Protocol").
//
// Each connection has one goroutine, which reads a message, does what it says through a
// session, and appends the answer to a buffer that is written at Sync, at Flush, when it
// is large, and before the connection waits for its client. Messages are decoded and
// encoded by pgproto3, data rows by this package. Framing, limits and draining are
// package listener's.
//
// # Statements of the extended protocol
//
// An Execute is carried out when the next message is known: followed by Sync it
// runs by itself, followed by anything else it runs in an implicit block that
// Sync ends. A client cannot tell, as answers are only due at Sync and Flush.
package pgwire
