package txn

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// Delivery writes one batch of time-series rows outside any transaction, so that every shard stores
// its part exactly once.
//
// Each shard gets at most one part under the batch's idempotency key, and remembers its outcome.
// Unlike for a statement, the outcome at one shard says nothing about the others. So whenever an
// earlier attempt may have reached a shard, the Delivery first asks that shard for its outcome. A
// shard that has stored its part repeats its response. Any other shard refuses all earlier attempts
// from then on, so that a delayed copy cannot undo a later write, and gets its part again. Earlier
// attempts are those of a gateway that has died, those whose response was lost, and earlier calls of
// Send.
type Delivery struct {
	c       *Coordinator
	ownsKey bool

	mu sync.Mutex
	// key is above the keys of all attempts so far. Guarded by mu while Send runs.
	key wire.Idempotency
}

// NewDelivery begins a delivery under the key of a client's request, or under a key of its own if the
// request has none. Close must follow.
func (c *Coordinator) NewDelivery(key wire.Idempotency) *Delivery {
	if key.Given() {
		return &Delivery{c: c, key: key}
	}
	return &Delivery{c: c, key: c.lanes.Take(), ownsKey: true}
}

// Close ends the delivery.
func (d *Delivery) Close() {
	if d.ownsKey {
		d.c.lanes.Free(d.key)
	}
}

// Shipment is what a Delivery sends.
type Shipment struct {
	Table plan.Table
	Batch *series.Batch
	// Rows are the positions of the rows to store, in ascending order.
	Rows []int32
	// Request has the fields that all requests to shards share, such as the authority.
	Request wire.ExecuteRequest
}

// Send stores the rows at their shards in parallel, and returns the reason for each series that a shard
// refused. All other rows are durable when it returns without an error. After an error it can be
// called again with the same rows, for example for a newer version of the collection.
func (d *Delivery) Send(ctx context.Context, s *Shipment) (refused map[series.Tags]string, err error) {
	r := &sending{Delivery: d, Shipment: s, vshards: make([]uint16, len(s.Batch.Series)), refused: map[series.Tags]string{}}
	for at, tags := range s.Batch.Series {
		r.vshards[at] = catalog.SeriesVShard(s.Table.ID, tags)
	}
	return r.refused, r.sendByShard(ctx, s.Rows, d.key)
}

// sending is one call of Send.
type sending struct {
	*Delivery
	*Shipment
	vshards []uint16               // of Batch.Series
	refused map[series.Tags]string // guarded by Delivery.mu
}

// sendByShard groups rows by the shards that own them now, and sends all parts. It waits for every part
// even if one fails, because a canceled write would have an unknown outcome.
func (s *sending) sendByShard(ctx context.Context, rows []int32, key wire.Idempotency) error {
	shards := s.c.router.Snapshot().Shards()
	var owners [catalog.VShards]uint16 // position in shards plus 1
	for i := range shards {
		for v := int(shards[i].First); v <= int(shards[i].Last); v++ {
			owners[v] = uint16(i + 1)
		}
	}
	parts := make([][]int32, len(shards))
	for _, row := range rows {
		vshard := s.vshards[s.Batch.SeriesOf[row]]
		if owners[vshard] == 0 {
			return dberr.New(dberr.NoLeader, "no shard owns vshard %d", vshard)
		}
		parts[owners[vshard]-1] = append(parts[owners[vshard]-1], row)
	}
	errs := make([]error, len(shards))
	var wg panics.WaitGroup
	for i, part := range parts {
		if len(part) > 0 {
			wg.Go(func() { errs[i] = s.sendPart(ctx, shards[i], part, key) })
		}
	}
	wg.Wait()
	for _, err := range errs { // The caller retries after a schema change, which would hide other errors.
		if err != nil && dberr.CodeOf(err) != dberr.SchemaChanged {
			return err
		}
	}
	return cmp.Or(errs...)
}

// maxLostResponses is how often a part is sent again after its response was lost.
const maxLostResponses = 100

// sendPart stores rows at one shard, or at its successors if it has been split. key is above the keys
// of all earlier attempts for these rows.
func (s *sending) sendPart(ctx context.Context, shard catalog.Shard, rows []int32, key wire.Idempotency) error {
	op := &plan.Ingest{Table: s.Table, Rows: s.Batch.SelectRows(rows), Partial: true}
	part := &router.Part{Shard: shard, Op: op, VShard: s.vshards[s.Batch.SeriesOf[rows[0]]]}
	for range maxLostResponses {
		if key.Sequence > key.First() {
			settle := &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence - 1}
			reply, err := s.c.ResolveOutcomeAt(ctx, part, settle, func() func(*value.Batch) error { return s.noteRefused })
			switch {
			case err != nil:
				return err
			case s.wasSplit(part): // The response may be from one half only. Both halves inherit outcomes.
				return s.sendByShard(ctx, rows, key)
			case reply.Outcome == wire.Committed:
				return s.checkStored(op.Rows, reply)
			case ctx.Err() != nil:
				return ctx.Err()
			}
		}
		req := s.Request
		req.Idempotency = key
		key = s.advanceKey(key)
		reply, err := s.c.router.Send(ctx, part, &req, s.noteRefused)
		switch {
		case err == nil:
			return s.checkStored(op.Rows, reply)
		case dberr.CodeOf(err) == dberr.ShardMoved && s.wasSplit(part):
			return s.sendByShard(ctx, rows, key)
		case !mayHaveExecuted(err):
			return err
		}
	}
	return dberr.New(dberr.StatementCompletionUnknown, "shard %d did not respond to %d attempts to store the points", shard.ID, maxLostResponses)
}

// advanceKey records that an attempt uses key, and returns the key for the next one.
func (d *Delivery) advanceKey(key wire.Idempotency) wire.Idempotency {
	next := key.Evaluation()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.key.Sequence = max(d.key.Sequence, next.Sequence)
	return next
}

func (s *sending) wasSplit(p *router.Part) bool {
	now := s.c.router.Snapshot().ShardOf(p.VShard)
	return now != nil && (now.First != p.Shard.First || now.Last != p.Shard.Last)
}

// noteRefused records the result rows of plan.Ingest.
func (s *sending) noteRefused(b *value.Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range b.N {
		s.refused[series.Tags(strings.Clone(b.Cols[0].At(i).Str()))] = strings.Clone(b.Cols[1].At(i).Str())
	}
	return nil
}

// checkStored fails if a shard has stored fewer rows of a part than it has not refused. That happens if
// an earlier attempt sent fewer rows, because the collection or a policy was different then. A shard
// may report more rows, because the halves of a split inherit the outcome of the whole.
func (s *sending) checkStored(part *series.Batch, reply *wire.ExecuteReply) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	want := int64(part.Len())
	for row := 0; row < part.Len() && len(s.refused) > 0; row++ {
		if _, refused := s.refused[part.Series[part.SeriesOf[row]]]; refused {
			want--
		}
	}
	if reply.Affected < want {
		return dberr.New(dberr.StatementCompletionUnknown, "only some of the points were stored, because the collection changed while they were written").
			WithHint("Write the points again.")
	}
	return nil
}
