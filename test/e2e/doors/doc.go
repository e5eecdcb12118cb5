// Package doors lists the client protocols, each with a test client. It tests the behavior that the
// listeners of all protocols share, and the Go client of the native protocol.
package doors
