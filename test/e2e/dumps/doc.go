// Package dumps takes databases from NodeDB to PostgreSQL 15 and back, with its pg_dump,
// pg_restore and psql, and compares checksums of what arrives.
package dumps
