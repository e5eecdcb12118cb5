// Package badinput sends bad input to a complete server: malformed and oversized messages, enormous
// statements, and clients that are slow or disappear. The server must return a typed error or close
// the connection. Its memory must stay bounded, it must keep running, and other clients must be
// unaffected.
package badinput
