// Package control serves a process's control interface over gRPC: its health
// (grpc.health.v1), how far it has come up (nodedb.lifecycle.v1), reflection for
// grpcurl, and what services register.
//
// With a Keyring it talks mutual TLS, and the table in access.go says which roles
// may call which method. What is not in the table nobody may call. Without a
// Keyring there is no telling who calls: then only health, startup and reflection
// are served, to this machine and to whom a telemetry.Gate admits.
//
// Errors of package dberr travel as a gRPC status with a nodedb.error.v1.Error as
// its detail. A Server is safe for concurrent use.
package control
