// Package archive stores backups in a directory or an S3 bucket, and checks and restores them. It
// implements `nodedb backup` and `nodedb restore`. It reads and writes rows through a gateway,
// using the statements of package services/schema/backup.
//
// A store holds any number of backups, which share identical chunks:
//
//	backups/NAME    a Manifest: the catalog and the list of chunks of each table
//	chunks/xx/HASH  rows, named by the SHA-256 of their bytes and compressed with zstd
//	unfinished      the partial Manifest of a backup in progress
//	new/            files that are being written (directory stores only)
//
// A chunk is a range of a collection's rows in key order. Chunk boundaries depend on the nearby
// keys, not on the number of preceding rows. Changing, adding or removing a row therefore changes
// only its own chunk and occasionally the next one, and the next backup does not have to write the
// other chunks again.
//
// A manifest starts with the hex SHA-256 of the rest of the file, followed by a line feed. It is
// written only after all its chunks, so an interrupted backup is never listed as a backup.
package archive
