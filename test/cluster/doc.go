// Package cluster runs whole clusters for tests. A cluster consists of real nodedb processes on
// loopback, each with its own data directory. A test can kill, pause, stop, restart and partition
// them. Storage processes can have small disks that fill up, and any process can have a skewed
// clock. With NODEDB_TEST_CLUSTER=containers, each process runs in its own container.
//
// Calls between processes go through one proxy per process. The proxy identifies a datagram's
// sender by its source port and drops the datagram if the test has partitioned that link, so
// partitions can be one-way. The control interfaces (catalog watch, joining) are not partitioned.
//
// Tests that mostly wait run in parallel. Tests that generate load, shorten a timeout or read the
// metrics of their own process run sequentially.
//
// `make test` runs a sample of the tests: startup, security, placement, a rolling restart, the loss
// of a gateway and of a quorum, and the checks of the manual. Any other test that starts a cluster
// begins with length.Long, and runs in CI.
package cluster
