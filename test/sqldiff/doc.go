// Package sqldiff runs SQL on NodeDB and on PostgreSQL in the same run, statement
// by statement over the wire, and compares what the two say: rows, column names,
// types, typmods, command tags, SQLSTATE, error positions, notices.
//
// Statements come from three places: scripts in testdata (script.go has their
// form), a generator that makes random queries from a seed (generate.go, library.go,
// pattern.go, shape.go; joins.go over random tables), and,
// where NODEDB_TEST_DATA names a folder that has it, PostgreSQL's own regression
// statements. Scripts and generator are gates; the regression statements are a
// measurement.
//
// NODEDB_TEST_CLUSTER=processes has NodeDB's side of the scripts and the generator be a
// cluster of processes; CI plays them on a single one.
//
// Words of messages are compared and reported, but they are no failure. What
// NodeDB does not offer yet is in testdata/excuses.txt; only an answer 0A000 can
// be excused, never a wrong row, and an excuse that nothing needs is a failure.
package sqldiff
