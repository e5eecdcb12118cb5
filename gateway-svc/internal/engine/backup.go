package engine

import (
	"context"
	"errors"
	"io"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Archiver copies the rows of a collection to and from a backup. The row formats are specified in
// package services/schema/backup.
type Archiver interface {
	// BackUp sends the rows after b.After, in an order that is the same for every cluster size. It
	// stops after about BackupBytes, and the client asks again for the rest.
	BackUp(ctx context.Context, b *Backup) error
	// Restore writes rows that BackUp sent, replacing existing rows. It must be idempotent, because
	// a client repeats a request whose outcome it does not know.
	Restore(ctx context.Context, r *Restore) error
}

const (
	// BackupBytes is the size after which a response to BACKUP ROWS ends.
	BackupBytes = 8 << 20
	// RestoreWrites is the number of concurrent writes of one RESTORE ROWS.
	RestoreWrites = 32
)

// BackupTypes are the columns of the batches that BackUp sends: the position from which a backup can
// resume after this row (NULL if it cannot), and the encoded row.
var BackupTypes = []value.Type{value.Of(value.Bytea), value.Of(value.Bytea)}

// Backup is a request for the next rows of a collection.
type Backup struct {
	Coll *catalog.Collection
	// Columns is backup.Part.Columns. If it is not nil, Coll may have further columns, in any state.
	Columns []uint32
	// After is the last position that the client received. It is empty in the first request.
	After []byte
	// Remote reads at the backup's timestamp if the engine keeps versions.
	Remote physical.Remote
	Expr   *expr.Ctx
	// Send passes a batch of BackupTypes to the client. It does not retain the batch.
	Send func(*value.Batch) error
	// Time is the backup's timestamp.
	Time uint64
	Logs Logs
}

// Logs gives access to collections that are stored as logs.
type Logs interface {
	// Earliest returns the position before the oldest record of a log.
	Earliest(ctx context.Context, log catalog.ID) (change.Position, error)
	// Read returns the next records after a position and up to a timestamp. It returns none only at the end.
	Read(ctx context.Context, log catalog.ID, after change.Position, upTo uint64) ([]*change.Record, error)
	// AwaitWrites returns when the records of all finished writes are in the log.
	AwaitWrites(ctx context.Context, log catalog.ID) error
	// Trim removes the records up to a timestamp.
	Trim(ctx context.Context, log catalog.ID, upTo uint64) error
}

// Restore is a request to write rows of a backup.
type Restore struct {
	Coll *catalog.Collection
	// Rows is read with backup.NextRow.
	Rows     []byte
	Snapshot *catalog.Snapshot
	// Now is the current time in microseconds since 2000.
	Now int64
	// Write starts a single-shard write in autocommit mode. The caller of Restore waits for all
	// writes and reports their errors.
	Write func(plan.Op)
	// WriteNow is like Write, but waits for the write.
	WriteNow func(plan.Op) error
	Logs     Logs
	// RunCommands executes a batch of Redis commands and returns the encoded outcomes.
	RunCommands func(context.Context, *plan.KeyspaceRun) ([]byte, error)
}

// ShardOf returns the ID of the shard that owns a vshard.
func (r *Restore) ShardOf(vshard uint16) (uint32, error) {
	d := r.Snapshot.ShardOf(vshard)
	if d == nil {
		return 0, dberr.New(dberr.NoLeader, "no shard owns vshard %d", vshard)
	}
	return d.ID, nil
}

// Layout describes the columns of the rows in a backup.
type Layout struct {
	IDs   []uint32 // ascending
	Types []value.Type
	// Key has the positions of the columns by which rows are ordered.
	Key []int
}

// Decode calls f with the values and the encoded size of each row. The slice of values is reused.
func (l *Layout) Decode(rows []byte, f func(vals []value.Value, size int) error) error {
	vals := make([]value.Value, len(l.IDs))
	for len(rows) > 0 {
		row, rest, err := backup.NextRow(rows)
		if err != nil {
			return err
		}
		rows = rest
		clear(vals)
		if err := value.DecodeTuple(row, l.IDs, l.Types, vals); err != nil {
			return err
		}
		if err := f(vals, len(row)); err != nil {
			return err
		}
	}
	return nil
}

// SendOrdered implements BackUp for an engine whose shards return rows of layout l in key order. It
// runs scan on every shard and merges the results. encodeKey returns the position of a row.
func (b *Backup) SendOrdered(ctx context.Context, scan plan.Op, l *Layout, encodeKey func([]value.Value) []byte) error {
	streams, err := b.Remote.ReadEach(ctx, &physical.Request{Op: scan})
	if err != nil {
		return err
	}
	order := make([]expr.SortKey, len(l.Key))
	for i, at := range l.Key {
		order[i] = expr.SortKey{X: &expr.Column{Index: at, Typ: l.Types[at]}}
	}
	keys, err := exec.CompileKeys(order)
	if err != nil {
		return err
	}
	rows := &exec.Merge{Inputs: streams, Keys: keys, C: b.Expr}
	var in, out value.Batch
	var vals []value.Value
	for sent := 0; sent < BackupBytes; {
		if err := rows.Next(ctx, &in); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		out.Reset(BackupTypes)
		for i := range in.N {
			vals = in.Row(vals[:0], i)
			key, row := encodeKey(vals), value.AppendTuple(nil, l.IDs, vals)
			out.AppendRow([]value.Value{value.NewString(value.Bytea, string(key)), value.NewString(value.Bytea, string(row))})
			sent += len(key) + len(row)
		}
		if err := b.Send(&out); err != nil {
			return err
		}
	}
	return nil
}
