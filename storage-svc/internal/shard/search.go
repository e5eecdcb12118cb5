package shard

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/shadow"
)

// atTimestamp returns req with a read timestamp. A search needs one, because its shadow goes on
// changing while its view is pinned.
func (rd *reads) atTimestamp(ctx context.Context, req *wire.ExecuteRequest) (_ *wire.ExecuteRequest, err error) {
	if req.ReadTS != 0 || req.Txn.Snapshot != 0 {
		return req, nil
	}
	timed := *req
	timed.ReadTS, err = rd.s.fetchTimestamp(ctx)
	return &timed, err
}

// openShadow returns the shadow for a search of the shards, whose views are pinned in seen. It
// returns nil if the search must scan.
func openShadow(ctx context.Context, shards []*Shard, seen []engine.Shard, coll, index catalog.ID) (*shadow.View, error) {
	parts := make([]shadow.Shard, len(shards))
	for i, s := range shards {
		parts[i] = shadow.Shard{Feed: s.feed, View: seen[i].View}
	}
	return shadow.Open(ctx, coll, index, parts)
}

// shadowWait is how long one plan.AwaitShadow waits. The job then asks again, possibly at a new leader.
const shadowWait = 5 * time.Second

// awaitShadow executes a plan.AwaitShadow.
func (s *Shard) awaitShadow(ctx context.Context, req *wire.ExecuteRequest, op *plan.AwaitShadow, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if _, err := s.tableFor(ctx, op.Table); err != nil {
		return nil, err
	}
	s.mu.Lock()
	err := s.lead.checkRequest(req)
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, shadowWait)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	if err = s.areas.awaitRowsOf(wait, op.Table.ID); err == nil {
		err = s.feed.Await(wait, op.Table.ID, op.Index)
	}
	if err != nil && (ctx.Err() != nil || !errors.Is(err, wait.Err())) {
		return nil, err
	}
	if sink != nil {
		b := value.NewBatch([]value.Type{value.Of(value.Bool)}, 1)
		b.AppendRow([]value.Value{value.NewBool(err == nil)})
		if err := sink(b); err != nil {
			return nil, err
		}
	}
	return s.newReply(), nil
}

// awaitRowsOf waits until the committed spill areas that may have rows of a collection are converted
// into row versions.
func (ea *spillAreas) awaitRowsOf(ctx context.Context, coll catalog.ID) error {
	for {
		ea.s.mu.Lock()
		moved := ea.moveDone(coll)
		ea.s.mu.Unlock()
		if moved == nil {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// GrowIndex admits a row that adds bytes to the shadow of an index. In a transaction, it reserves the memory.
func (e *eval) GrowIndex(index string, bytes int64) error {
	feed := e.s.feed
	if e.tx == nil {
		e.indexBytes += bytes
		return feed.Admit(index, e.indexBytes)
	}
	if err := feed.Admit(index, bytes); err != nil {
		return err
	}
	e.tx.indexBytes += bytes
	feed.Reserve(feed.Reserved() + bytes)
	return nil
}

// recountIndexBytes releases the index memory of the transactions that have ended. Large transactions
// keep theirs until their rows are stored. Caller holds Shard.mu.
func (s *Shard) recountIndexBytes() {
	if s.feed.Reserved() == 0 {
		return
	}
	var bytes int64
	for _, tx := range s.txns.byID {
		bytes += tx.indexBytes
	}
	for _, a := range s.areas.undecided {
		if a.tx != nil && s.txns.byID[a.tx.ID] != a.tx {
			bytes += a.tx.indexBytes
		}
	}
	for _, a := range s.areas.committed {
		bytes += a.indexBytes
	}
	s.feed.Reserve(bytes)
}
