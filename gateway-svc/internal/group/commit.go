package group

import (
	"context"
	"encoding/hex"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

const readAgain = "Roll back and read the events again."

func errMoved(g *catalog.Group, partition int) error {
	return dberr.New(dberr.SerializationFailure, "the offset of partition %d of consumer group \"%s\" has moved since the events were read", partition, g.Name).
		WithDetail("Another member has committed the partition, or the group was reset.").WithHint(readAgain)
}

// ErrNoReceipt returns the error for a session that has to commit or continue a read and has no receipt for it.
func ErrNoReceipt(g *catalog.Group) error {
	return dberr.New(dberr.SerializationFailure, "the session has no receipt for consumer group \"%s\"", g.Name).
		WithDetail("A read gives a receipt once all its rows are fetched. Errors, rollbacks and COMMIT OFFSETS remove it.").WithHint(readAgain)
}

// Commit moves the offsets past the events of a receipt and releases their leases. It fails with
// SerializationFailure unless all offsets are still where the read began.
func (m *Member) Commit(r Receipt) error {
	for _, part := range r.Ranges {
		_, moved, err := m.Tx.ExecInternal(moveOffset, bigint(m.Group.ID), integer(part.Partition), bytea(part.To), bytea(part.From), bigint(r.Resets))
		if err != nil {
			return err
		} else if moved == 0 {
			return errMoved(m.Group, part.Partition)
		}
	}
	return nil
}

// CommitToken is like Commit for a receipt that a client has presented.
func (m *Member) CommitToken(ctx context.Context, t Token) error {
	r, found, err := t.Receipt(m.Group.ID)
	if err != nil || !found {
		return errBadToken
	}
	newest := change.Beginning
	for _, part := range r.Ranges {
		newest = max(newest, part.To)
	}
	if err := CheckPast(ctx, m.Log, newest); err != nil {
		return err
	}
	for _, part := range r.Ranges {
		if err := m.checkLength(ctx, part.To); err != nil {
			return err
		}
	}
	return m.Commit(r)
}

// MaxPositionText limits the text form of a position that a client asks to store.
const MaxPositionText = 64 << 10

// checkLength fails if a position that a client has given is too long to store. A position contains the key of
// its row, which can be longer than the limit, so the position of an actual event is always accepted.
func (m *Member) checkLength(ctx context.Context, p change.Position) error {
	if hex.EncodedLen(len(p)) <= MaxPositionText {
		return nil
	}
	// A prefix of p sorts before p, so the read starts just before the event.
	events, err := m.Log.ReadEvents(ctx, feed.EventRequest{
		Source: m.Source.ID, After: p[:len(p)-1], UpTo: p.Timestamp(), Limit: 1,
		Keep: func(at change.Position, _ uint32) bool { return at == p },
	})
	if err != nil || len(events.List) > 0 && events.List[0].Position == p {
		return err
	}
	return dberr.New(dberr.ProgramLimitExceeded, "the position is longer than %d bytes and is not that of an event of consumer group \"%s\"", MaxPositionText, m.Group.Name).
		WithHint("Read the events again, and commit a position or a receipt that the read has returned.")
}

// CheckPast fails if a position that a client has given is in the future. An offset there would skip
// events that do not exist yet.
func CheckPast(ctx context.Context, log Log, p change.Position) error {
	now, err := log.Now(ctx)
	if err != nil {
		return err
	}
	return feed.CheckPast(p, now)
}

// CommitPartition moves the offset of a partition forward to a position and releases its lease. If to is
// nil, the offset stays.
func (m *Member) CommitPartition(ctx context.Context, partition int, to *change.Position) error {
	if partition < 0 || partition >= m.Group.Partitions {
		return dberr.New(dberr.InvalidParameterValue, "consumer group \"%s\" has no partition %d", m.Group.Name, partition).
			WithDetail("Its partitions are numbered from 0 to %d.", m.Group.Partitions-1)
	}
	if to != nil {
		if err := CheckPast(ctx, m.Log, *to); err != nil {
			return err
		}
	}
	rows, err := queryOffsets(m.Tx, lockOffset, bigint(m.Group.ID), integer(partition))
	if err != nil {
		return err
	} else if len(rows) == 0 {
		return errLost(m.Group, noOffsets)
	}
	o := rows[0]
	if to == nil {
		to = &o.position
	} else if *to < o.position {
		return dberr.New(dberr.InvalidParameterValue, "the offset of partition %d of consumer group \"%s\" cannot go back", partition, m.Group.Name).
			WithHint("Use ALTER CONSUMER GROUP ... RESET to read events again.")
	} else if *to > o.position {
		if err := m.checkLength(ctx, *to); err != nil {
			return err
		}
	}
	return m.Commit(Receipt{Resets: o.resets, Ranges: []Range{{Partition: partition, From: o.position, To: *to}}})
}
