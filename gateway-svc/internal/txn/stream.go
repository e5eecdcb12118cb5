package txn

import (
	"context"
	"io"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// stream passes batches from shards to the operator that reads them, buffering a few.
type stream struct {
	batches chan value.Batch
	room    *semaphore.Weighted // remaining byte capacity of batches
	waiting *atomic.Int64       // bytes buffered in all streams
	ends    chan error          // receives one result per producer
	left    int                 // producers that have not ended
	err     error
}

const (
	// ahead is the number of batches that each shard may produce before the reader consumes them.
	ahead = 2
	// aheadBytes limits the bytes that are buffered for the reader of a stream. With only a limit on
	// the number of batches, slow readers could hold a few large ones per shard.
	aheadBytes = 2 * exec.BatchBytes
)

func newStream(producers int, waiting *atomic.Int64) *stream {
	return &stream{
		batches: make(chan value.Batch, ahead*producers),
		room:    semaphore.NewWeighted(aheadBytes),
		waiting: waiting,
		ends:    make(chan error, producers), left: producers,
	}
}

// batchWeight returns how much of a stream's byte capacity a batch uses. A batch that exceeds the
// capacity uses all of it.
func batchWeight(b *value.Batch) int64 { return int64(min(b.Bytes(), aheadBytes)) }

// put moves the contents of b into the stream and leaves b empty.
func (s *stream) put(ctx context.Context, b *value.Batch) error {
	n := batchWeight(b)
	if err := s.room.Acquire(ctx, n); err != nil {
		return err
	}
	s.waiting.Add(n)
	select {
	case s.batches <- *b:
		*b = value.Batch{}
		return nil
	case <-ctx.Done():
		s.waiting.Add(-n)
		return ctx.Err()
	}
}

// discardUnread discards the unread batches. The producers must have ended.
func (s *stream) discardUnread() {
	for {
		select {
		case b := <-s.batches:
			s.releaseCapacity(&b)
		default:
			return
		}
	}
}

func (s *stream) releaseCapacity(b *value.Batch) {
	n := batchWeight(b)
	s.waiting.Add(-n)
	s.room.Release(n)
}

// finishProducer reports that a producer has finished.
func (s *stream) finishProducer(err error) { s.ends <- err }

// Next yields the next batch of any producer.
func (s *stream) Next(ctx context.Context, b *value.Batch) error {
	for s.err == nil {
		select {
		case *b = <-s.batches:
			s.releaseCapacity(b)
			return nil
		default:
		}
		if s.left == 0 {
			s.err = io.EOF
			break
		}
		select {
		case *b = <-s.batches:
			s.releaseCapacity(b)
			return nil
		case err := <-s.ends:
			s.left--
			if err != nil {
				s.err = err
			}
		case <-ctx.Done():
			s.err = ctx.Err()
		}
	}
	b.Truncate(0)
	return s.err
}
