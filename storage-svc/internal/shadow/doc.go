// Package shadow keeps the shadows of a storage process up to date. A shadow (kind.Shadow) is the
// in-memory search structure of one vector or text index. It is not replicated. Every process
// derives it from the row versions that it stores, whether it leads their shards or not.
//
// This package adds what a kind.Shadow does not know: which row each of its numbers stands for, and
// at which timestamps. docs/internals/search.md describes the mechanism as a whole.
//
//	Set      all shadows of the process, and their memory            set.go memory.go forecast.go metrics.go
//	Feed     reports the rows that one shard replica writes          feed.go
//	index    what the feeds, the worker and the searches share       index.go
//	worker   the goroutine that changes one shadow                   worker.go sync.go remove.go file.go
//	rowTable the key and the lifetime of each number                 rows.go
//	View     a shadow as one search sees it                          view.go
//
// A Set is safe for concurrent use. Locks are taken in the order Feed.mu, Set.mu, index.mu.
package shadow
