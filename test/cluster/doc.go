// Package cluster runs whole clusters for tests: real processes of the nodedb
// binary on loopback, each with a data directory of its own, that can be killed,
// paused, stopped, started again and cut off from each other; storage processes can
// have small disks that run full, and all can have clocks that are wrong. Where
// NODEDB_TEST_CLUSTER=containers says so, each runs in a container of its own.
//
// Calls between processes go through a proxy per process, which knows who sends a
// datagram by its source and drops it where the test says so: a cut has a
// direction. The control interfaces (catalog watch, joining) are not cut.
//
// Tests that mostly wait run beside each other. Those that make load, shorten a timeout or read
// the metrics of their own process run alone.
//
// `make test` runs a sample of the tests: startup, security, placement, a rolling restart, the loss
// of a gateway and of a quorum, and the checks of the manual. Any other test that starts a
// cluster begins with length.Long, and runs in CI.
package cluster
