package series

import (
	"context"
	"encoding/binary"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// restoreBytes is the size at which a shard's batch is written. It is below the size at which the
// router would cut the batch into a transaction of several requests.
const restoreBytes = 512 << 10

var errPiece = dberr.New(dberr.DataCorrupted, "the backup has a malformed piece of a time series")

// Restore ingests the points of each piece, whatever their age.
func (Engine) Restore(_ context.Context, r *engine.Restore) error {
	w := &restorer{Restore: r, batches: map[uint32]*shardBatch{}}
	for _, col := range columnsByID(r.Coll) {
		if col.SeriesRole == catalog.FieldRole {
			w.fields, w.types = append(w.fields, col.ID), append(w.types, col.Type)
		}
	}
	w.values = make([]value.Value, len(w.fields))
	for rest := r.Rows; len(rest) > 0; {
		piece, next, err := backup.NextRow(rest)
		if err == nil {
			err = w.addPiece(piece)
		}
		if err != nil {
			return err
		}
		rest = next
	}
	for _, b := range w.batches {
		w.flush(b)
	}
	return nil
}

// restorer collects the points of one RESTORE ROWS by shard.
type restorer struct {
	*engine.Restore
	fields  []uint32
	types   []value.Type
	values  []value.Value
	batches map[uint32]*shardBatch
}

// shardBatch is the points for one shard that have not been written yet. Its zero value is empty.
type shardBatch struct {
	rows      *series.Batch
	positions map[series.Tags]int32 // in rows.Series
	bytes     int
}

func (w *restorer) addPiece(piece []byte) error {
	if len(piece) == 0 || piece[0] != backup.PieceVersion {
		return errPiece
	}
	encoded, rest, err := backup.NextRow(piece[1:])
	tags := series.Tags(encoded)
	if err != nil || !tags.Valid() {
		return errPiece
	}
	shard, err := w.ShardOf(catalog.SeriesVShard(w.Coll.ID, tags))
	if err != nil {
		return err
	}
	b := w.batches[shard]
	if b == nil {
		b = &shardBatch{}
		w.batches[shard] = b
	}
	for nanos := int64(0); len(rest) > 0; {
		delta, width := binary.Varint(rest)
		if nanos += delta; width <= 0 || nanos < series.MinTime || nanos > series.MaxTime {
			return errPiece
		}
		var tuple []byte
		if tuple, rest, err = backup.NextRow(rest[width:]); err != nil {
			return err
		}
		clear(w.values)
		if err := value.DecodeTuple(tuple, w.fields, w.types, w.values); err != nil {
			return err
		}
		size := 12 + 8*len(w.fields) + len(tuple)
		if b.bytes+size > restoreBytes {
			w.flush(b)
		}
		w.addPoint(b, tags, nanos)
		b.bytes += size
	}
	return nil
}

// addPoint appends a point whose fields are in w.values.
func (w *restorer) addPoint(b *shardBatch, tags series.Tags, nanos int64) {
	if b.rows == nil {
		b.rows, b.positions = &series.Batch{Columns: w.fields, Fields: value.NewBatch(w.types, 0).Cols}, map[series.Tags]int32{}
	}
	at, listed := b.positions[tags]
	if !listed {
		at = int32(len(b.rows.Series))
		b.positions[tags], b.rows.Series = at, append(b.rows.Series, tags)
		b.bytes += 16 + len(tags)
	}
	b.rows.SeriesOf, b.rows.Times = append(b.rows.SeriesOf, at), append(b.rows.Times, nanos)
	for i, v := range w.values {
		b.rows.Fields[i].Append(v)
	}
}

func (w *restorer) flush(b *shardBatch) {
	if b.rows != nil {
		w.Write(&plan.Ingest{Table: physical.TableOf(w.Coll), Rows: b.rows})
	}
	*b = shardBatch{}
}
