// Package orms runs small applications against NodeDB, one for each of GORM, SQLAlchemy with
// Alembic, Django, ActiveRecord and JDBC. Each migrates forth, writes and reads through its
// relations, breaks constraints, repeats a transaction that lost to another, looks at the
// schema, and migrates back. Their settings are the defaults.
//
// A program prints what it sees, and output.txt in its folder of testdata is what it prints
// with PostgreSQL 15. NODEDB_TEST_ORMS=postgres runs the programs there, and
// NODEDB_TEST_ORMS=rewrite writes the files from that. Both need -run or NODEDB_TEST_LONG.
//
// But for GORM the libraries are Debian's, which .ci/peers installs.
package orms
