// Package executor is the entry point of the gateway. It implements rpcclient.Gateway on top of the
// parser, the planner, the plan cache and the transaction coordinator.
//
// The executor dispatches each statement by its type. It handles transaction control, settings and
// cursors itself. It plans and runs queries and writes, sends catalog changes to the membership
// service, and feeds the rows of COPY to a planned insert.
//
// The frontend owns the session state that lasts between statements: settings, prepared statements
// and portals. The gateway keeps only the open transaction block, under the session ID, and forgets
// a session that has none.
//
// A Gateway is safe for concurrent use. Statements of one session may overlap only while one of
// them is blocked in its Sink.
package executor
