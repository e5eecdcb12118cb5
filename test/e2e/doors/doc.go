// Package doors lists the protocols of clients, each with a client for tests. It tests what holds
// for all of them, and the Go client of the native one.
package doors
