package txn

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// splittingStorage has shard 1, which splits into the shards 2 and 3. It remembers outcomes as shards
// do, and counts how often each series is stored.
type splittingStorage struct {
	rpcclient.Directory
	follower *catalog.Follower
	// fault handles a plan.Ingest. It calls store to execute it.
	fault func(s *splittingStorage, shard uint32, store func()) error

	mu       sync.Mutex
	outcomes map[uint32]ingestOutcome // by shard; only those that exist
	stored   map[series.Tags]int
}

type ingestOutcome struct {
	sequence uint64
	rows     int64 // 0 if nothing was stored
}

func (s *splittingStorage) Storage(string) rpcclient.Storage { return s }

func (s *splittingStorage) split() {
	s.outcomes = map[uint32]ingestOutcome{2: s.outcomes[1], 3: s.outcomes[1]}
}

// announceSplit updates the gateway's shard map.
func (s *splittingStorage) announceSplit() {
	halves := catalog.EvenShards(2, "n1")
	halves[0].ID, halves[1].ID = 2, 3
	s.follower.Put(catalog.Edit(catalog.Build()).SetShards(halves).Snapshot(3))
}

func (s *splittingStorage) Execute(_ context.Context, req *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, exists := s.outcomes[req.Shard]
	if !exists {
		s.announceSplit()
		return nil, dberr.New(dberr.ShardMoved, "the shard was split")
	}
	if settle, ok := req.Op.(*plan.Settle); ok {
		if last.rows > 0 {
			return &wire.ExecuteReply{Outcome: wire.Committed, Affected: last.rows}, nil
		}
		s.outcomes[req.Shard] = ingestOutcome{sequence: settle.Last}
		return &wire.ExecuteReply{Outcome: wire.Aborted}, nil
	}
	if req.Idempotency.Sequence <= last.sequence {
		return nil, dberr.New(dberr.TooOld, "the attempt was resolved before it came")
	}
	rows := req.Op.(*plan.Ingest).Rows
	return &wire.ExecuteReply{Affected: int64(rows.Len())}, s.fault(s, req.Shard, func() {
		s.outcomes[req.Shard] = ingestOutcome{req.Idempotency.Sequence, int64(rows.Len())}
		for _, tags := range rows.Series {
			s.stored[tags]++
		}
	})
}

func TestDeliveryStoresEachSeriesOnceAcrossASplit(t *testing.T) {
	lost := dberr.New(dberr.ConnectionFailure, "the connection broke")
	reliable := func(_ *splittingStorage, _ uint32, store func()) error { store(); return nil }
	for name, c := range map[string]struct {
		splitBefore bool
		// The first gateway gives up after a fault that is not a lost response, and a second one retries.
		faultyShard uint32
		fault       func(s *splittingStorage, store func()) error
	}{
		"the split precedes the request": {splitBefore: true},
		"the split follows a lost response": {faultyShard: 1, fault: func(s *splittingStorage, store func()) error {
			store()
			s.split()
			return lost
		}},
		"the split follows a lost request": {faultyShard: 1, fault: func(s *splittingStorage, _ func()) error {
			s.split()
			return lost
		}},
		"only the lower half has its part, and the second gateway has the old map": {true, 3, func(*splittingStorage, func()) error {
			return dberr.New(dberr.DiskFull, "the disk is full")
		}},
		"only the upper half has its part, and the second gateway has the old map": {true, 2, func(*splittingStorage, func()) error {
			return dberr.New(dberr.DiskFull, "the disk is full")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				shipment := &Shipment{Table: plan.Table{ID: 1, Version: 1}, Batch: &series.Batch{}}
				want := map[series.Tags]int{}
				for i := range int32(20) {
					b, tags := shipment.Batch, series.Tags(series.AppendTag(nil, 1, fmt.Sprint(i)))
					b.Series, b.SeriesOf, b.Times = append(b.Series, tags), append(b.SeriesOf, i), append(b.Times, 0)
					shipment.Rows, want[tags] = append(shipment.Rows, i), 1
				}
				s := &splittingStorage{outcomes: map[uint32]ingestOutcome{1: {}}, stored: map[series.Tags]int{}}
				if c.splitBefore {
					s.split()
				}
				s.fault = func(s *splittingStorage, shard uint32, store func()) error {
					if shard == c.faultyShard {
						return c.fault(s, store)
					}
					return reliable(s, shard, store)
				}
				sendThroughNewGateway := func(key wire.Idempotency) error {
					s.follower = &catalog.Follower{}
					s.follower.Put(catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
					d := New(Deps{Directory: s, Catalog: s.follower}).NewDelivery(key)
					defer d.Close()
					_, err := d.Send(t.Context(), shipment)
					return err
				}
				key := idempotency.New().Take()
				err := sendThroughNewGateway(key)
				if dberr.CodeOf(err) == dberr.DiskFull {
					s.fault = reliable
					err = sendThroughNewGateway(key.Try())
				}
				if err != nil || !maps.Equal(s.stored, want) {
					t.Errorf("got %v, and the series were stored %v times", err, slices.Collect(maps.Values(s.stored)))
				}
			})
		})
	}
}
