// Package telemetry is how a process can be watched: logs, metrics, health
// endpoints and profiles.
//
// The server answers its own machine, and whom a Gate admits; it has no TLS.
// It is up before anything else, so that outsiders can watch a process
// start, and goes last.
package telemetry
