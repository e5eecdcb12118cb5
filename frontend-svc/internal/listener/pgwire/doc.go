// Package pgwire serves PostgreSQL's frontend/backend protocol, versions 3.0 and 3.2 (PostgreSQL 18
// documentation, chapter "Frontend/Backend Protocol").
//
// Each connection has one goroutine, which reads a message, executes it through a session, and
// appends the response to a buffer. The buffer is written at Sync, at Flush, when it is full, and
// before the connection waits for a client that expects a response. pgproto3 decodes and encodes
// most messages, while this package encodes data rows itself. Package listener handles framing,
// limits and draining.
//
// # Statements of the extended protocol
//
// An Execute is deferred until the next message has arrived. If that is Sync, the statement runs in
// autocommit. Otherwise it runs in an implicit transaction block, which Sync ends. Clients cannot
// observe the deferral, because responses are due only at Sync and Flush.
package pgwire
