// Package schema translates catalog changes into records and job steps. It determines the records
// with which a change begins, the descriptor versions that it goes through, the work between those
// versions, and the rollback.
//
// Everything here is a function of its arguments. Package jobs executes the steps, and its
// documentation describes the life of a job.
//
// A change that affects writers goes through several descriptor versions. Any two consecutive
// versions can safely be in use at the same time:
//
//	CREATE INDEX     delete_only, write_only, backfilling, public
//	DROP INDEX       write_only, delete_only, removed
//	UNIQUE           like CREATE INDEX; the backfill also creates unique-key entries
//	FOREIGN KEY      closed to writes until both tables have the key, rows checked, valid
//	ADD COLUMN       write_only (preserved by writers, hidden from readers), public
//	DROP COLUMN      write_only, removed together with its indexes
//	SET NOT NULL     new NULLs rejected, existing rows checked, not null
//	ADD CHECK        new rows checked, existing rows checked, public
//	ADD PRIMARY KEY  the table is closed, copied to a new collection, and replaced
//	DROP TABLE       the name is removed first, and then the rows
//
// Before the next version is published, each version is recorded in every shard's log as the
// minimum schema version (the floor). The shards then reject a process that still uses an older
// version. A version that only changes names needs no floor.
package schema
