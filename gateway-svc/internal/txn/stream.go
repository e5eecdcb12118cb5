package txn

import (
	"context"
	"io"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// stream hands batches from shards to the operator that reads them, a few ahead
// of it.
type stream struct {
	batches chan value.Batch
	room    *semaphore.Weighted // bytes that may yet wait in batches
	waiting *atomic.Int64       // bytes in batches, of all streams
	ends    chan error          // one a producer
	left    int                 // producers that have not ended
	err     error
}

const (
	// ahead is how many batches each shard may be ahead of the reader.
	ahead = 2
	// aheadBytes is how much may wait for the reader of a stream. A limit in batches alone
	// would let slow readers hold a few large ones for each shard.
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

// weight is what a batch takes of a stream's room. One that is larger than all
// of it waits alone.
func weight(b *value.Batch) int64 { return int64(min(b.Bytes(), aheadBytes)) }

// put hands a batch over, and leaves an empty one.
func (s *stream) put(ctx context.Context, b *value.Batch) error {
	n := weight(b)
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

// drop gives up what nobody has taken, once its producers have ended.
func (s *stream) drop() {
	for {
		select {
		case b := <-s.batches:
			s.taken(&b)
		default:
			return
		}
	}
}

func (s *stream) taken(b *value.Batch) {
	n := weight(b)
	s.waiting.Add(-n)
	s.room.Release(n)
}

// end says that a producer has nothing more.
func (s *stream) end(err error) { s.ends <- err }

// Next yields the next batch of any producer.
func (s *stream) Next(ctx context.Context, b *value.Batch) error {
	for s.err == nil {
		select {
		case *b = <-s.batches:
			s.taken(b)
			return nil
		default:
		}
		if s.left == 0 {
			s.err = io.EOF
			break
		}
		select {
		case *b = <-s.batches:
			s.taken(b)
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
