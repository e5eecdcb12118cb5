// Package doors lists the client protocols, each with a test client. A door is one protocol's
// listener. The package tests the behavior that all protocols share, and the Go client of the
// native protocol.
package doors
