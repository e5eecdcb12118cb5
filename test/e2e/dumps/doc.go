// Package dumps copies databases from NodeDB to PostgreSQL 15 and back, using pg_dump, pg_restore
// and psql, and compares checksums of the results.
package dumps
