// Package control serves a process's gRPC control interface. It provides health (grpc.health.v1),
// startup progress (nodedb.lifecycle.v1), reflection for grpcurl, and any gRPC services that the
// process's services register.
//
// With a Keyring, the server uses mutual TLS, and the table in access.go says which roles may call
// each method. A method that is not in the table cannot be called. Without a Keyring, callers
// cannot be identified. The server then offers health, startup progress and reflection to loopback
// clients and to those that a telemetry.Gate admits, and the recovery check to loopback clients
// only.
//
// Errors from package dberr are sent as a gRPC status with a nodedb.error.v1.Error as its detail. A
// Server is safe for concurrent use.
package control
