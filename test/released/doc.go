// Package released holds data directories written by released versions, and tests that the current
// version can open them and read all of their data.
//
// Each release adds a directory testdata/VERSION, which the tests discover automatically:
//
//	make.sql      the statements that were run on an empty database
//	make.redis    the commands sent with redis-cli after that, if any
//	make.sh       the script that wrote the archives, if it took more than these two files
//	check.sql     queries, one per line: statements, or the meta-commands in psql_test.go
//	backups.tgz   a directory of backups, of which the newest is restored
//	cluster.tgz   the directories of a cluster, as package cluster lays them out: three
//	              membership processes, three storage processes, a gateway and a frontend
//	NAME.tgz      a data directory, for example after a clean shutdown or after a crash
//	NAME.txt      the expected output of `psql -f check.sql` for that archive
//
// make.sql creates the role reader, whose password is reader, and two tables: person (id, name),
// with the rows (1, 'p1'), (25, 'p25') and (60, 'p60'), and no_key (a, b). check.sql runs as reader
// unless its first two lines are \setenv PGPASSWORD and \connect. It runs more than once on a
// directory, so running it must not change its own output.
package released
