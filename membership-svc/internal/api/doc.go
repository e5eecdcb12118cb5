// Package api serves the membership service's part of the gRPC control interface. Processes use it
// to follow the catalog and to join the cluster, and operators use it to manage the cluster.
//
// Every member accepts calls. A call that needs the leader of the metadata group is forwarded to it
// at most once, so a caller only has to know one member. The hosting process is responsible for
// authorizing calls. A Server is safe for concurrent use.
package api
