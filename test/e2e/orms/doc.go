// Package orms runs small applications against NodeDB, one each for GORM, SQLAlchemy with Alembic,
// Django, ActiveRecord and JDBC. Each one applies migrations, writes and reads through its
// relations, violates constraints, retries a transaction after a conflict, inspects the schema, and
// reverts its migrations. All use default settings.
//
// Each program prints what it sees, and output.txt in its testdata folder holds its output with
// PostgreSQL 15. NODEDB_TEST_ORMS=postgres runs the programs against PostgreSQL, and
// NODEDB_TEST_ORMS=rewrite regenerates the files from that. Both need -run or NODEDB_TEST_LONG.
//
// Except for GORM, the libraries are Debian packages, which .ci/peers installs.
package orms
