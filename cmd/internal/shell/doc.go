// Package shell implements `nodedb sql`. It sends statements over the PostgreSQL protocol and
// prints the results in psql's aligned format, as CSV or as JSON.
//
// The shell is an ordinary client and works with any server that speaks the protocol. A Shell is
// not safe for concurrent use.
package shell
