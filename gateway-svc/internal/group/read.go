package group

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/value"
)

// Log gives access to the events of a source, as the group's owner sees them.
type Log interface {
	ReadEvents(ctx context.Context, req feed.EventRequest) (*feed.Events, error)
	// Await returns when the logs may have a record above a timestamp.
	Await(ctx context.Context, logs []catalog.ID, after uint64) error
	// Now returns a timestamp above those of all committed events.
	Now(ctx context.Context) (uint64, error)
}

// Member is a session that uses a group within a transaction.
type Member struct {
	Group  *catalog.Group
	Source *Source
	// Session identifies the holder of leases.
	Session string
	Tx      event.Tx
	Log     Log
}

// Batch is the result of a read.
type Batch struct {
	// Rows are in the order of their positions within each partition.
	Rows    [][]value.Value
	Receipt Receipt
	// Logs are the logs that hold the events. Frontier is the timestamp up to which the free partitions have no
	// further events, or 0 if the limit ended the read.
	Logs     []catalog.ID
	Frontier uint64

	firstAt uint64 // the commit timestamp of the first row
}

const (
	// SkipInterval limits how long an offset stays before events that its partition skips. A read moves it
	// past them once it is that old, or they number skipRecords. That keeps a quiet partition from being lost
	// and from scanning the same records forever, at the cost of few writes.
	SkipInterval = time.Minute
	skipRecords  = 1000
	// The end of another member's lease wakes nobody, so a waiting read looks again with these delays.
	minRecheck, maxRecheck = 2 * time.Millisecond, 500 * time.Millisecond
)

// Read returns up to limit events and leases their partitions. If there are none, it waits for them until
// waiting ends. earlier is the receipt of the transaction's earlier reads, which this one continues.
func (m *Member) Read(ctx, waiting context.Context, earlier Receipt, limit int) (*Batch, error) {
	for attempt := 0; ; attempt++ {
		r := &round{Member: m, room: limit, Batch: Batch{Frontier: noFrontier}}
		r.Receipt = Receipt{Resets: earlier.Resets, Ranges: slices.Clone(earlier.Ranges)}
		if err := r.run(ctx); err != nil {
			return nil, err
		}
		if earlier = r.Receipt; len(r.Rows) > 0 || limit == 0 || waiting.Err() != nil {
			return &r.Batch, ctx.Err()
		}
		if err := cmp.Or(r.await(waiting, attempt), ctx.Err()); err != nil {
			return nil, err
		}
	}
}

// noFrontier is the Frontier of a round in which no partition has caught up yet.
const noFrontier = math.MaxUint64

// round is one attempt to find events.
type round struct {
	*Member
	Batch
	room int // the number of events that the batch can still take
	// contended is set if another member has locked or leased a partition.
	contended bool
}

// candidate is a partition that a round can read.
type candidate struct {
	offset
	next   change.Position // the position after which it reads
	locked bool            // by this transaction
	busy   bool            // another member turned out to have it
	events []feed.Event
	// scanned counts the records after next that the scan has passed, in any partition.
	scanned int
}

// await returns when another round may find events, or when ctx ends.
func (r *round) await(ctx context.Context, attempt int) error {
	if r.contended {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, backoff.Delay(attempt, minRecheck, maxRecheck))
		defer cancel()
	}
	if err := r.Log.Await(ctx, r.Logs, r.Frontier); ctx.Err() == nil {
		return err
	}
	return nil
}

// run fills the batch from the free partitions, starting with the one that is furthest behind.
//
// A partition with a backlog fills the batch alone, which leaves the others to other members. Its offset
// is then a record's position, and it is locked before it is read, so that members do not read the same
// events only to find the row locked. Once a partition turns out to have caught up, one scan serves all
// the remaining ones.
func (r *round) run(ctx context.Context) error {
	free, err := r.freePartitions()
	if err != nil {
		return err
	}
	for len(free) > 0 && r.room > 0 && r.Frontier != 0 {
		slices.SortFunc(free, func(a, b *candidate) int { return cmp.Or(cmp.Compare(a.next, b.next), a.partition-b.partition) })
		n := len(free)
		if r.Frontier == noFrontier {
			n = 1
		}
		if n == 1 && !free[0].next.IsEnd() {
			if err := r.lock(free[0]); err != nil {
				return err
			}
		}
		if !free[0].busy {
			complete, err := r.scan(ctx, free[:n])
			if err != nil {
				return err
			} else if complete {
				free = free[n:]
			}
		}
		free = slices.DeleteFunc(free, func(c *candidate) bool { return c.busy })
	}
	slices.SortFunc(r.Receipt.Ranges, func(a, b Range) int { return cmp.Compare(a.Partition, b.Partition) })
	if len(free) > 0 {
		r.Frontier = 0
	}
	if r.Logs != nil && r.Frontier != noFrontier {
		return nil
	}
	// No partition was free. An empty read still checks the owner's privileges and names the logs.
	now, err := r.Log.Now(ctx)
	if err != nil {
		return err
	}
	events, err := r.Log.ReadEvents(ctx, feed.EventRequest{Source: r.Source.ID, After: change.End(now), UpTo: now})
	if err == nil {
		r.Logs, r.Frontier = events.Logs, min(r.Frontier, now)
	}
	return err
}

// freePartitions returns the partitions that no other member has leased.
func (r *round) freePartitions() (free []*candidate, err error) {
	offsets, err := queryOffsets(r.Tx, selectOffsets, bigint(r.Group.ID))
	if err != nil {
		return nil, err
	} else if len(offsets) != r.Group.Partitions {
		return nil, errLost(r.Group, noOffsets)
	}
	for _, o := range offsets {
		c := &candidate{offset: o, next: r.Source.firstAfter(o.position)}
		if earlier := r.Receipt.rangeOf(o.partition); earlier != nil {
			if earlier.From != o.position || r.Receipt.Resets != o.resets {
				return nil, errMoved(r.Group, o.partition)
			}
			c.next, c.locked = earlier.To, true
		} else if o.holder != r.Session && o.isLeased(r.Group, clock.Now()) {
			r.contended = true
			continue
		}
		free = append(free, c)
	}
	r.Receipt.Resets = offsets[0].resets
	return free, nil
}

// lock locks the row of a partition, or marks it as busy if another member has locked or leased it.
func (r *round) lock(c *candidate) error {
	if c.locked {
		return nil
	}
	at := clock.Now()
	now, err := queryOffsets(r.Tx, lockFreeOffset, bigint(r.Group.ID), integer(c.partition),
		bytea(r.Session), bigint(at.UnixMicro()), bigint(latestLeaseEnd(r.Group, at).UnixMicro()))
	if err != nil {
		return err
	}
	if c.locked = len(now) == 1 && now[0].resets == c.resets; !c.locked {
		c.busy, r.contended = true, true
	} else if now[0].position != c.position { // Another member has committed since the row was read.
		c.position, c.next = now[0].position, r.Source.firstAfter(now[0].position)
		c.events = slices.DeleteFunc(c.events, func(e feed.Event) bool { return e.Position <= c.next })
	}
	return nil
}

// scan reads the events of some partitions, the first of which has the lowest position, and takes them. It
// reports whether it has reached the end of the log.
func (r *round) scan(ctx context.Context, partitions []*candidate) (complete bool, err error) {
	var byNumber [catalog.MaxPartitions]*candidate
	for _, c := range partitions {
		byNumber[c.partition], c.events, c.scanned = c, nil, 0
	}
	owner := func(hash uint32) *candidate { return byNumber[hash%uint32(r.Group.Partitions)] }
	events, err := r.Log.ReadEvents(ctx, feed.EventRequest{
		Source: r.Source.ID, After: partitions[0].next, Limit: r.room,
		Keep: func(p change.Position, hash uint32) bool {
			for i := 0; i < len(partitions) && partitions[i].next < p; i++ {
				partitions[i].scanned++
			}
			c := owner(hash)
			return c != nil && p > c.next
		},
	})
	if dberr.CodeOf(err) == dberr.SnapshotTooOld {
		return false, errLost(r.Group, "Events that it has not read are gone.")
	} else if err != nil {
		return false, err
	}
	for _, e := range events.List {
		if !e.Marker {
			c := owner(e.Hash)
			c.events = append(c.events, e)
			continue
		}
		for _, c := range partitions { // Every partition gets every marker.
			if e.Position > c.next {
				e.Row = slices.Clone(e.Row)
				c.events = append(c.events, e)
			}
		}
	}
	taken := len(r.Rows)
	for _, c := range partitions {
		if err := r.take(c, events.Next); err != nil {
			return false, err
		}
	}
	if r.Logs = events.Logs; events.CaughtUp {
		r.Frontier = min(r.Frontier, events.Next.Completed())
	} else if len(r.Rows) > taken { // The batch is full, perhaps by its size in bytes.
		r.Frontier = 0
	}
	return events.CaughtUp, nil
}

// take adds the events of a partition to the batch. The scan has found all of them up to end.
func (r *round) take(c *candidate, end change.Position) error {
	if len(c.events) == 0 && !c.shouldSkipTo(end) {
		return nil
	}
	if len(c.events) > 0 && r.room == 0 {
		r.Frontier = 0
		return nil
	}
	if err := r.lock(c); err != nil || c.busy || end <= c.next {
		return err
	}
	if len(c.events) > r.room {
		c.events, r.Frontier = c.events[:r.room], 0
		end = c.events[r.room-1].Position
	}
	group, partition := bigint(r.Group.ID), integer(c.partition)
	c.next = end
	switch earlier := r.Receipt.rangeOf(c.partition); {
	case earlier != nil:
		earlier.To = end
	case len(c.events) > 0:
		r.Receipt.Ranges = append(r.Receipt.Ranges, Range{Partition: c.partition, From: c.position, To: end})
	default:
		_, _, err := r.Tx.ExecInternal(moveOffset, group, partition, bytea(end), bytea(c.position), bigint(c.resets))
		c.position = end
		return err
	}
	for _, e := range c.events {
		e.Row[feed.PartitionColumn] = partition
		r.Rows, r.firstAt = append(r.Rows, e.Row), cmp.Or(r.firstAt, e.Position.Timestamp())
	}
	r.room -= len(c.events)
	_, _, err := r.Tx.ExecInternal(leaseOffset, group, partition, bytea(r.Session), bigint(clock.Now().Add(r.Group.Lease).UnixMicro()))
	return err
}

// shouldSkipTo reports whether a partition without events should move to end.
func (c *candidate) shouldSkipTo(end change.Position) bool {
	span := tso.Time(end.Timestamp()).Sub(tso.Time(c.next.Timestamp()))
	return end > c.next && (!c.next.IsEnd() || c.scanned >= skipRecords || c.scanned > 0 && span >= SkipInterval)
}
