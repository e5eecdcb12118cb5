// Package sqldiff compares NodeDB's answers to SQL statements with PostgreSQL's: rows, column
// names, types, typmods, command tags, SQLSTATEs, error positions and notices. A message that is
// only worded differently is reported, but it is not a failure.
//
// The statements come from three sources:
//
//   - TestScripts runs the scripts in testdata; [Statement] describes their syntax. In `make test`
//     it compares with the answers in testdata/recorded, so it needs no PostgreSQL. After you
//     change a script, `make record RUN=name` records its answers again. In `make ci` it compares
//     with a live server and fails if a recording is stale. testdata/excuses.txt lists statements
//     that NodeDB does not support. Only feature_not_supported (0A000) can be excused, and an
//     excuse that no statement needs is a failure.
//   - TestGenerated, TestInvertedIndexes, TestJoins and TestWrites generate random statements from
//     a seed.
//   - TestLockstep runs the statements of PostgreSQL's regression suite, which it reads from
//     outside the repository; see [Lockstep]. testdata/lockstep/explained.txt lists the known
//     differences.
//
// The last two need a live PostgreSQL, so they run only in `make ci` or when -run names them.
// With NODEDB_TEST_CLUSTER=processes, NodeDB is a cluster of processes.
package sqldiff
