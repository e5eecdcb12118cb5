// Package settings defines the session parameters: their names, defaults, valid values and
// PostgreSQL spelling.
//
// The frontend stores a session's values that differ from the defaults. This package validates a
// value before it is stored, and parses it for the gateway. Everything here is immutable and safe
// for concurrent use.
package settings
