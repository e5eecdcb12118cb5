package series

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// CopyBatchBytes is large enough to spread the cost of a commit, and far below the limit of a transaction.
func (Engine) CopyBatchBytes() int { return 4 << 20 }

// PlanInsert plans INSERT, UPSERT and COPY FROM, which all overwrite existing points.
func (Engine) PlanInsert(n *physical.Insert, _ *physical.Shape, _ int) physical.Node {
	n.Overwrite = false // INSERT policies cover overwriting, so the planner need not check the old rows.
	ins := &insert{Insert: n}
	for i, col := range n.Maker.Columns {
		switch role := col.Column.SeriesRole; {
		case role == catalog.TimeRole:
			ins.time = i
		case col.Input < 0: // Tags and fields have no defaults, so the column is NULL.
		case role == catalog.TagRole:
			ins.tags = append(ins.tags, i)
		default:
			ins.fields = append(ins.fields, i)
		}
	}
	return ins
}

type insert struct {
	*physical.Insert
	// time, tags and fields are positions among the columns of Maker, which ascend by column ID.
	time         int
	tags, fields []int
}

func (n *insert) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, n.Input, func(ctx context.Context, in exec.Operator, out *[]*value.Batch) error {
		w := &batchWriter{n: n, x: x, positions: map[string]int32{}}
		var rows value.Batch
		err := exec.Drain(ctx, in, func(b *value.Batch) error {
			if err := n.Maker.Fill(x, b, &rows); err != nil {
				return err
			}
			if n.Returning { // The CHECK OPTION of a view tests the rows that the node yields.
				if err := physical.KeepRows(x, out)(&rows); err != nil {
					return err
				}
			}
			if err := w.add(&rows); err != nil || w.batch.Bytes() < physical.MaxWriteBytes {
				return err
			}
			return w.flush(ctx)
		})
		if err != nil {
			return err
		}
		return w.flush(ctx)
	})
}

// batchWriter collects the rows of one execution into batches and sends them.
type batchWriter struct {
	n         *insert
	x         *physical.Execution
	batch     *series.Batch    // nil after a flush
	positions map[string]int32 // of the tags in batch.Series
	tags      []byte           // reused for each row
}

// add appends rows that have the columns of Maker to the batch.
func (w *batchWriter) add(rows *value.Batch) error {
	m := w.n.Maker
	if w.batch == nil {
		w.batch = &series.Batch{}
		for _, at := range w.n.fields {
			w.batch.Columns = append(w.batch.Columns, m.IDs[at])
			w.batch.Fields = append(w.batch.Fields, value.NewVec(m.Types[at], rows.N))
		}
	}
	b, times := w.batch, rows.Cols[w.n.time].Fixed()
	oldest := m.Coll.OldestRetained(clock.Now())
	large := rows.Bytes() > wire.MaxIngestBytes
	for row := range rows.N {
		if large && w.textBytes(rows, row) > wire.MaxIngestBytes {
			return w.x.AtInputRow(row, dberr.New(dberr.ProgramLimitExceeded, "a row of \"%s\" is larger than %d bytes", m.Coll.Name, wire.MaxIngestBytes))
		}
		nanos, ok := series.FromSQL(times[row])
		if !ok {
			return w.x.AtInputRow(row, dberr.New(dberr.DatetimeFieldOverflow, "time is out of range for time-series collection \"%s\"", m.Coll.Name).
				WithDetail("Times must lie between 1677-09-22 and 2262-04-11."))
		}
		if nanos < oldest {
			return w.x.AtInputRow(row, m.Coll.ExpiredRowError())
		}
		position, err := w.findSeries(rows, row)
		if err != nil {
			return w.x.AtInputRow(row, err)
		}
		b.SeriesOf, b.Times = append(b.SeriesOf, position), append(b.Times, nanos)
	}
	for i, at := range w.n.fields {
		b.Fields[i].AppendVec(&rows.Cols[at])
	}
	return nil
}

// textBytes returns the size of a row's text fields. All other columns have small limits of their own.
func (w *batchWriter) textBytes(rows *value.Batch, row int) (size int) {
	for _, at := range w.n.fields {
		if col := &rows.Cols[at]; !col.Type.Kind.IsFixed() {
			size += len(col.At(row).Str())
		}
	}
	return size
}

// findSeries returns the position of a row's series in the batch, and adds the series if it is new.
func (w *batchWriter) findSeries(rows *value.Batch, row int) (int32, error) {
	w.tags = w.tags[:0]
	for _, at := range w.n.tags {
		if col := &rows.Cols[at]; !col.IsNull(row) {
			w.tags = series.AppendTag(w.tags, w.n.Maker.IDs[at], col.At(row).Str())
		}
	}
	if position, ok := w.positions[string(w.tags)]; ok {
		return position, nil
	}
	if len(w.tags) > series.MaxTagsBytes {
		return 0, dberr.New(dberr.ProgramLimitExceeded, "the tags of a row of \"%s\" take %d bytes, and the limit is %d",
			w.n.Maker.Coll.Name, len(w.tags), series.MaxTagsBytes)
	}
	tags, position := string(w.tags), int32(len(w.batch.Series))
	w.positions[tags], w.batch.Series = position, append(w.batch.Series, series.Tags(tags))
	return position, nil
}

// flush sends the batch, if it has rows.
func (w *batchWriter) flush(ctx context.Context) error {
	b := w.batch
	w.batch = nil
	clear(w.positions)
	if b == nil || b.Len() == 0 {
		return nil
	}
	op := &plan.Ingest{Table: physical.TableOf(w.n.Maker.Coll), Rows: b}
	stored, err := w.x.Remote.Write(ctx, &physical.Request{Op: op}, nil)
	w.x.AddAffected(stored)
	return err
}
