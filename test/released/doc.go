// Package released holds data directories that released versions have written, and
// tests that this version opens them and finds in them what is there.
//
// A release adds a directory testdata/VERSION, which the tests find by themselves:
//
//	make.sql      what was run on an empty database
//	make.redis    what redis-cli was given after that, if anything
//	make.sh       the script that wrote the archives, if it took more than these two files
//	check.sql     questions, one per line: statements, or the meta-commands in psql_test.go
//	backups.tgz   a directory of backups, of which the newest is restored
//	cluster.tgz   the directories of a cluster, as package cluster lays them out: three
//	              processes of membership, three of storage, a gateway and a frontend
//	NAME.tgz      a data directory: stopped in order, killed, or whatever else
//	NAME.txt      what is to be answered there, as `psql -f check.sql` prints it
//
// make.sql makes the role reader, whose password is reader, and the tables person (id, name),
// with the rows (1, 'p1'), (25, 'p25') and (60, 'p60'), and no_key (a, b). check.sql runs as reader
// unless its first two lines are \setenv PGPASSWORD and \connect. It is run more
// than once on a directory, so that its answers must not change by that.
package released
