// Package keyspaces tests that SQL and a client for Redis share keyspaces: what one writes the other
// reads, they heed each other's locks, and backups and dumps keep every key.
package keyspaces
