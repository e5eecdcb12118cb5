// Package feed reads change logs. It merges the parts that the shards hold into one sequence in commit
// order, decodes the rows, and waits for new records.
//
// A read has four steps:
//
//  1. It takes a timestamp from the oracle, unless the caller supplies one.
//  2. It reads the schema log up to that timestamp, and waits until this gateway's catalog has the
//     outcome of every DDL transaction that it finds there. The catalog then has all markers and row
//     layouts up to the timestamp (barrier.go).
//  3. It asks every shard for a page of records, and takes those up to the lowest position that all
//     shards have resolved, which is the frontier. It repeats this until the frontier reaches the
//     timestamp or the batch is full (merge.go).
//  4. It inserts the markers, and decodes each row with the layout that it was written in (history.go).
//
// Read returns typed rows and checks no privileges. ReadEvents returns what one role may see of a change
// stream, a topic or a live query. A reader has no state here besides its position, so it can continue
// on any gateway. Await blocks until a log has news, using one request per shard for all callers.
//
// The package neither plans nor checks privileges itself, and stores no positions. A Feed is safe for
// concurrent use. docs/internals/events.md describes the whole protocol.
package feed
