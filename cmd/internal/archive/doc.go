// Package archive keeps backups in a directory or a bucket, checks and restores them. It is
// what `nodedb backup` and `nodedb restore` do; the rows come from a gateway, by the
// statements of package services/schema/backup.
//
// A store has any number of backups, which share what they have in common:
//
//	backups/NAME       a Manifest: the catalog, and which chunks have whose rows
//	chunks/xx/HASH     rows, named by the SHA-256 of their bytes, compressed by zstd
//	unfinished         the Manifest of a backup under way, with what it has so far
//	new/               of a directory: files that are being written
//
// A chunk is a run of a collection's rows in the order of their keys. Where one ends
// depends on the keys around, not on how many rows come before: a row that was changed,
// added or removed changes the chunk that it is in, and seldom the next one. So the next
// backup finds all others there, and writes them not again.
//
// A manifest begins with the SHA-256 of what follows in hex, and a line feed. It is
// written when all its chunks are there: what was interrupted is no backup.
package archive
