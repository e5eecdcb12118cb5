package series

import (
	"time"

	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// Sealing early makes small blocks that must be merged again. Sealing late slows down scans, which
// visit every unsealed batch of their slices. These limits balance the two.
const (
	// A slice is sealed when it has this many unsealed bytes or batches.
	sealBytes   = 8 << 20
	sealBatches = 512
	// A slice with an eighth of that is sealed after sealLargeAfter without writes.
	sealLargeAfter = 3 * time.Second
	// Any slice is sealed after sealIdleAfter without writes, and sealAfter after its first write.
	sealIdleAfter = time.Minute
	sealAfter     = 10 * time.Minute
	// All slices are sealed when they have this many unsealed bytes together.
	sealAllBytes = 64 << 20

	// mergeAllAfter is how long a slice that has ended must be idle before its runs are merged into one.
	mergeAllAfter = time.Minute
	// pollInterval is the time between two rounds for a collection without known writes. Such
	// rounds find the batches and markers that transactions have committed.
	pollInterval = 3 * time.Second
	// retryDelay is the time until a round that failed is repeated.
	retryDelay = 30 * time.Second
)

// schedule decides when the slices of a collection are sealed and merged.
type schedule struct {
	nextRound, retryAt time.Time
	unlisted           bool // the catalog lacked the collection in the last round

	unsealed map[uint32]unsealedSlice
	unmerged map[uint32]*unmergedSlice // nil before the first round
}

// unsealedSlice is what the rounds have observed of a slice's batches.
type unsealedSlice struct {
	oldestStamp, newestStamp uint64
	firstWrite, lastWrite    time.Time // when these stamps were first seen
}

// unmergedSlice is a slice that may have several runs.
type unmergedSlice struct {
	sealed time.Time
	newRun bool // no merge has looked at the latest run
}

func totalBytes(unsealed []store.Backlog) (total int64) {
	for _, b := range unsealed {
		total += int64(b.Bytes)
	}
	return total
}

// dueForSealing takes note of the current batches, and returns the slices that are to be sealed now.
// It lists a slice once for each step. A large backlog gets several steps, because every round reads all of it.
func (s *schedule) dueForSealing(unsealed []store.Backlog, now time.Time) (due []uint32) {
	crowded := totalBytes(unsealed) >= sealAllBytes
	before := s.unsealed
	s.unsealed = make(map[uint32]unsealedSlice, len(unsealed))
	for _, b := range unsealed {
		seen := before[b.Slice]
		if seen.oldestStamp != b.OldestStamp {
			seen.oldestStamp, seen.firstWrite = b.OldestStamp, now
		}
		if seen.newestStamp != b.NewestStamp {
			seen.newestStamp, seen.lastWrite = b.NewestStamp, now
		}
		s.unsealed[b.Slice] = seen
		idle := now.Sub(seen.lastWrite)
		full := b.Bytes >= sealBytes || b.Batches >= sealBatches
		large := b.Bytes >= sealBytes/8 || b.Batches >= sealBatches/8
		if crowded || full || large && idle >= sealLargeAfter || idle >= sealIdleAfter || now.Sub(seen.firstWrite) >= sealAfter {
			for range max(1, b.Bytes/sealBytes, b.Batches/sealBatches) {
				due = append(due, b.Slice)
			}
		}
	}
	return due
}

// noteRun records that a slice has a new run.
func (s *schedule) noteRun(slice uint32, now time.Time) {
	s.unmerged[slice] = &unmergedSlice{sealed: now, newRun: true}
}

// isCold reports whether a slice that ends at a time in nanoseconds has ended and is no longer written to.
func (s *schedule) isCold(slice uint32, end int64, now time.Time) bool {
	_, written := s.unsealed[slice]
	return !written && end <= now.UnixNano() && now.Sub(s.unmerged[slice].sealed) >= mergeAllAfter
}
