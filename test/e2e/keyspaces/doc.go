// Package keyspaces tests that SQL and Redis clients share keyspaces. Each reads the other's writes
// and respects the other's locks, and backups and dumps preserve every key.
package keyspaces
