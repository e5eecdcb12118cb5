// Package isolation checks what concurrent sessions see of each other.
//
// Permutations: scripts in testdata give the statements of two or three sessions.
// They are carried out in many orders, on PostgreSQL and on NodeDB: each statement
// must answer the same rows or the same SQLSTATE, and wait for the same one. See
// script.go for how scripts are written. By default a seeded sample of the orders
// runs; NODEDB_TEST_PERMUTATIONS sets how many of each script (0: all), and
// NODEDB_TEST_SEED the seed. NODEDB_TEST_CLUSTER=processes has them carried out on a
// cluster; CI does so on one process.
//
// A statement locks rows of several shards at once, not in PostgreSQL's order: a
// session that others wait for takes them with one statement.
//
// Histories: clients work on a database for some time, and checkers judge what
// they were answered: once on a server that runs, once on one that is killed and
// started again under them. NODEDB_TEST_SECONDS sets for how long. Each checker is
// shown to find a planted error. Those of Redis's clients are package keyspaces.
package isolation
