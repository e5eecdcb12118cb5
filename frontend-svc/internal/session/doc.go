// Package session holds a client's session, which consists of its settings, prepared statements,
// portals and cursors, and runs its statements on a gateway.
//
// The frontend owns this state, so that a client stays connected while a gateway restarts. The
// gateway owns the open transaction, which it finds by the session's ID. Protocols do not deal with
// gateways: a listener decodes the client's messages, calls a Session, and encodes what the Session
// passes to its Output.
//
// # Transactions
//
// A statement runs in autocommit, in a transaction block that BEGIN opened, or in an implicit
// transaction block. An implicit block spans the statements of one script, or the statements
// between two Sync messages of PostgreSQL's extended protocol. Errors that the frontend detects
// itself, such as an invalid parameter or an unknown cursor, also abort an open transaction. The
// listener reports them by calling Fail.
//
// # Portals
//
// A portal that is executed without a row limit runs in the caller's goroutine, and its batches go
// directly to the Output. A portal with a row limit, or a cursor, runs in its own goroutine and
// writes to a bounded queue. If the client stops fetching, the queue fills up and blocks the
// gateway.
//
// ROLLBACK TO closes the portals and cursors that were opened after the savepoint. Older ones keep
// their current position. ROLLBACK also closes the WITH HOLD cursors that its transaction declared.
//
// A Session belongs to the one goroutine that serves its client.
package session
