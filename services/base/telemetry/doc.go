// Package telemetry provides a process's logs, metrics, health endpoints and profiles.
//
// The HTTP server has no TLS. It serves requests from loopback and from clients that a Gate admits.
// It starts first and stops last, so that startup and shutdown can be observed.
package telemetry
