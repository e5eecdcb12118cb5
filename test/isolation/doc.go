// Package isolation tests what concurrent sessions can see of each other.
//
// Permutation tests: each script in testdata lists the statements of two or three sessions. The
// statements run in many interleavings on PostgreSQL and on NodeDB. Each statement must return the
// same rows or SQLSTATE, and block until the same statement. script.go describes the script format.
// By default a seeded sample of the interleavings runs. NODEDB_TEST_PERMUTATIONS sets the number
// per script (0 for all), and NODEDB_TEST_SEED sets the seed. NODEDB_TEST_CLUSTER=processes runs
// them on a cluster; CI runs them on a single process.
//
// A statement locks rows on several shards in parallel, not in PostgreSQL's order. A session that
// others wait for must therefore lock its rows with a single statement.
//
// History tests: clients run workloads for some time, and checkers then verify the responses. This
// is done once on a stable server and once on a server that is repeatedly killed and restarted.
// NODEDB_TEST_SECONDS sets the duration. Each checker is shown to detect an injected error. The
// histories for Redis clients are in package keyspaces.
package isolation
