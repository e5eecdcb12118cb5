package topic

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// BackUp sends the messages in the order of their positions. If older messages have been trimmed, the first
// row says up to which timestamp, so that a restored consumer that needs them is lost instead of skipping them.
func (Engine) BackUp(ctx context.Context, b *engine.Backup) error {
	var out value.Batch
	out.Reset(engine.BackupTypes)
	add := func(at change.Position, row []byte) int {
		out.AppendRow([]value.Value{value.NewString(value.Bytea, string(at)), value.NewString(value.Bytea, string(row))})
		return len(at) + len(row)
	}
	after := change.Position(b.After)
	if after == change.Beginning {
		earliest, err := b.Logs.Earliest(ctx, b.Coll.ID)
		if err != nil {
			return err
		}
		trimmed := min(earliest.Timestamp(), b.Time)
		if after = change.End(trimmed); trimmed > 0 {
			add(after, binary.BigEndian.AppendUint64(nil, trimmed))
		}
	}
	for sent := 0; sent < engine.BackupBytes; out.Reset(engine.BackupTypes) {
		var records []*change.Record
		if after < change.End(b.Time) {
			var err error
			if records, err = b.Logs.Read(ctx, b.Coll.ID, after, b.Time); err != nil {
				return err
			}
		}
		for _, r := range records {
			after, sent = r.Position, sent+add(r.Position, appendMessage(nil, r))
		}
		if out.N == 0 {
			return nil
		}
		if err := b.Send(&out); err != nil {
			return err
		}
	}
	return nil
}

func appendMessage(dst []byte, r *change.Record) []byte {
	id := r.Position.Key()
	dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(dst, r.Position.Timestamp()), r.Hash)
	return append(append(binary.AppendUvarint(dst, uint64(len(id))), id...), r.After...)
}

// Restore stores the messages at their original positions, so the offsets of consumers stay valid and a
// repeated request only overwrites. A message's timestamp chooses its vshard for the same reason.
func (Engine) Restore(ctx context.Context, r *engine.Restore) error {
	ops := map[uint16]*plan.Publish{}
	for rows := r.Rows; len(rows) > 0; {
		row, rest, err := backup.NextRow(rows)
		if err != nil {
			return err
		}
		rows = rest
		in := bytereader.New(row)
		m := plan.Message{At: in.Uint64()}
		isTrim := in.Len() == 0
		if !isTrim {
			m.Hash, m.ID, m.Tuple = in.Uint32(), in.Bytes(), in.Rest()
		}
		if in.Err() != nil || m.At == 0 {
			return dberr.New(dberr.DataCorrupted, "a message of topic \"%s\" in the backup is malformed", r.Coll.Name)
		}
		if isTrim {
			if err := restoreTrim(ctx, r, m.At); err != nil {
				return err
			}
			continue
		}
		vshard := restoredVShard(m.At)
		if ops[vshard] == nil {
			ops[vshard] = &plan.Publish{Table: physical.TableOf(r.Coll), VShard: vshard}
		}
		ops[vshard].Messages = append(ops[vshard].Messages, m)
	}
	return store(ctx, r, slices.Collect(maps.Values(ops))...)
}

// store executes writes and waits until their messages are in the log. Readers and trims wait only for commits up
// to the timestamp that they ask for, so they could miss a recent write of old messages.
func store(ctx context.Context, r *engine.Restore, ops ...*plan.Publish) error {
	var writes errgroup.Group
	for _, op := range ops {
		writes.Go(func() error { return r.WriteNow(op) })
	}
	if err := writes.Wait(); err != nil {
		return err
	}
	return r.Logs.AwaitWrites(ctx, r.Coll.ID)
}

// restoredVShard spreads the messages over a few vshards, which keeps the number of requests small.
func restoredVShard(ts uint64) uint16 {
	const bits, multiplier = 5, 0x9e3779b97f4a7c15
	return uint16(ts*multiplier>>(64-bits)) * (catalog.VShards >> bits)
}

// restoreTrim records that the messages up to a timestamp are gone. A shard remembers the newest message
// that it has trimmed, so one is stored for it to trim.
func restoreTrim(ctx context.Context, r *engine.Restore, ts uint64) error {
	placeholder := plan.Message{ID: make([]byte, idBytes), At: ts, Tuple: value.AppendTuple(nil, nil, nil)}
	if err := store(ctx, r, &plan.Publish{Table: physical.TableOf(r.Coll), Messages: []plan.Message{placeholder}}); err != nil {
		return err
	}
	return r.Logs.Trim(ctx, r.Coll.ID, ts)
}
