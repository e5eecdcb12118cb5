// Package executor is the gateway's face: rpcclient.Gateway over the parser, the
// planner, the plan cache and the transaction coordinator.
//
// It dispatches statements: those of transactions, settings and cursors are
// answered here, queries and writes are planned and run, changes of the catalog
// go to the membership service, COPY feeds rows to planned inserts. What a
// session is between two statements (settings, prepared statements, portals) is
// its frontend's; the gateway keeps the open transaction block, found by session
// ID, and forgets a session that has none.
//
// A Gateway is safe for concurrent use. Statements of one session may overlap
// only in so far as one waits in its Sink.
package executor
