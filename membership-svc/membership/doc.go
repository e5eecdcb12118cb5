// Package membership implements the membership service, which manages the catalog, schema changes,
// the shard map and the timestamp oracle.
//
// A Service is one process's member of the metadata group, the Raft group that replicates the
// catalog. While it is the leader, it serves rpcclient.Membership. Its files are under meta/ in the
// data directory: log/ is the Raft log, and catalog.db is the catalog.
package membership
