package series

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// A piece ends after this many points, or once it has this many bytes.
const (
	piecePoints = 1024
	pieceBytes  = 256 << 10
)

var int8Type = value.Of(value.Int8)

// position is the place of a point in a backup. Shards scan in this order, and a series keeps its ID
// when shards split or move, so the order does not depend on the size of the cluster or on sealing.
type position struct{ slice, series, time int64 }

const positionBytes = 3 * 8

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(p.slice, q.slice), cmp.Compare(p.series, q.series), cmp.Compare(p.time, q.time))
}

func (p position) appendTo(dst []byte) []byte {
	for _, n := range [...]int64{p.slice, p.series, p.time} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n)^1<<63)
	}
	return dst
}

func decodePosition(b []byte) position {
	at := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:]) ^ 1<<63) }
	return position{at(0), at(1), at(2)}
}

// BackUp sends the points in pieces, each with consecutive points of one series and slice. A slice
// that has not changed yields the same pieces again, so an incremental backup does not store it twice.
func (Engine) BackUp(ctx context.Context, b *engine.Backup) error {
	e := newExport(b)
	selections, err := e.remainingSelections()
	for i := 0; err == nil && i < len(selections) && e.sent < engine.BackupBytes; i++ {
		err = e.sendSelection(ctx, selections[i])
	}
	return err
}

// export is one response to BACKUP ROWS.
type export struct {
	*engine.Backup
	// source reads the series ID first. It reads the time as int8, which yields nanoseconds.
	source plan.Source
	slice  int64 // in nanoseconds
	// These are positions in source.Columns. newTags were added after the backup began.
	timeAt                int
	tags, newTags, fields []int
	fieldIDs              []uint32
	sent                  int
}

func newExport(b *engine.Backup) *export {
	e := &export{
		Backup: b, slice: b.Coll.Series.Slice * int64(time.Second),
		source: plan.Source{Table: physical.TableOf(b.Coll), Columns: []uint32{catalog.RowID}, Types: []value.Type{int8Type}},
	}
	for _, col := range columnsByID(b.Coll) {
		at, typ := len(e.source.Columns), col.Type
		switch included := b.Columns == nil || slices.Contains(b.Columns, col.ID); {
		case col.SeriesRole == catalog.TimeRole:
			e.timeAt, typ = at, int8Type
		case col.SeriesRole == catalog.TagRole && included:
			e.tags = append(e.tags, at)
		case col.SeriesRole == catalog.TagRole:
			e.newTags = append(e.newTags, at)
		case included:
			e.fields, e.fieldIDs = append(e.fields, at), append(e.fieldIDs, col.ID)
		default:
			continue
		}
		e.source.Columns, e.source.Types = append(e.source.Columns, col.ID), append(e.source.Types, typ)
	}
	return e
}

func columnsByID(c *catalog.Collection) []catalog.Column {
	return slices.SortedFunc(slices.Values(c.Columns), func(a, b catalog.Column) int { return cmp.Compare(a.ID, b.ID) })
}

// sliceOf returns the number of the slice that has a time, and the range of that slice.
func (e *export) sliceOf(nanos int64) (slice, from, to int64) {
	slice, offset := nanos/e.slice, nanos%e.slice
	if offset < 0 {
		slice, offset = slice-1, offset+e.slice
	}
	if from = nanos - offset; from > nanos {
		from = math.MinInt64
	}
	if to = nanos + (e.slice - offset); to < nanos {
		to = math.MaxInt64
	}
	return slice, from, to
}

// remainingSelections returns the selections that cover the points after e.After, in order: the rest of its series
// in its slice, the later series of that slice, and all later slices.
func (e *export) remainingSelections() ([]plan.SeriesSelection, error) {
	if len(e.After) == 0 {
		return []plan.SeriesSelection{{From: math.MinInt64, To: math.MaxInt64}}, nil
	}
	if len(e.After) != positionBytes {
		return nil, dberr.New(dberr.InvalidParameterValue, "the backup position does not belong to a time-series collection")
	}
	last := decodePosition(e.After)
	same, err := compareSeriesID("=", last.series)
	if err != nil {
		return nil, err
	}
	later, err := compareSeriesID(">", last.series)
	_, from, to := e.sliceOf(last.time)
	all := []plan.SeriesSelection{{Tags: same, From: last.time + 1, To: to}, {Tags: later, From: from, To: to}, {From: to, To: math.MaxInt64}}
	return slices.DeleteFunc(all, func(s plan.SeriesSelection) bool { return s.From >= s.To }), err
}

func compareSeriesID(operator string, id int64) (expr.Expr, error) {
	r, err := expr.ResolveOperator(operator, int8Type, int8Type)
	if err != nil {
		return nil, err
	}
	args := []expr.Expr{&expr.Column{Index: 0, Typ: int8Type}, &expr.Const{Value: value.NewInt(value.Int8, id), Typ: int8Type}}
	return &expr.Call{Func: r.Func.ID, Args: args, Typ: r.Ret}, nil
}

// sendSelection merges the pieces of all shards, until the selection or the response is complete.
func (e *export) sendSelection(ctx context.Context, selection plan.SeriesSelection) error {
	streams, err := e.Remote.ReadEach(ctx, &physical.Request{Op: &plan.SeriesScan{Source: e.source, SeriesSelection: selection}, Many: true})
	if err != nil {
		return err
	}
	readers := make([]*pieceReader, len(streams))
	for i, in := range streams {
		readers[i] = &pieceReader{export: e, in: in, last: position{slice: math.MinInt64}}
		if err := readers[i].next(ctx); err != nil {
			return err
		}
	}
	var out value.Batch
	for e.sent < engine.BackupBytes {
		if readers = slices.DeleteFunc(readers, func(r *pieceReader) bool { return len(r.piece) == 0 }); len(readers) == 0 {
			break
		}
		r := slices.MinFunc(readers, func(a, b *pieceReader) int { return a.last.compare(b.last) })
		out.Reset(engine.BackupTypes)
		out.AppendRow([]value.Value{value.NewString(value.Bytea, string(r.last.appendTo(nil))), value.NewString(value.Bytea, string(r.piece))})
		e.sent += positionBytes + len(r.piece)
		if err := e.Send(&out); err != nil {
			return err
		}
		if err := r.next(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pieceReader cuts the rows of one shard into pieces.
type pieceReader struct {
	*export
	in    exec.Operator
	rows  value.Batch
	row   int // the next one of rows
	ended bool

	piece []byte   // empty at the end
	last  position // of the piece's last point

	values []value.Value
	buf    []byte
}

// next reads the next piece. It leaves out the series that have a new tag.
func (r *pieceReader) next(ctx context.Context) error {
	r.piece = r.piece[:0]
	for points := 0; points < piecePoints && len(r.piece) < pieceBytes; r.row++ {
		if more, err := r.ensureRow(ctx); !more {
			return err
		}
		if slices.ContainsFunc(r.newTags, func(at int) bool { return !r.rows.Cols[at].IsNull(r.row) }) {
			continue
		}
		at := position{series: r.rows.Cols[0].At(r.row).Int(), time: r.rows.Cols[r.timeAt].At(r.row).Int()}
		at.slice, _, _ = r.sliceOf(at.time)
		previous := r.last.time
		switch {
		case at.compare(r.last) <= 0: // A later response would skip points.
			return dberr.New(dberr.Internal, "a shard has sent the points of \"%s\" out of order", r.Coll.Name)
		case points == 0:
			r.piece, previous = backup.AppendRow(append(r.piece, backup.PieceVersion), r.encodeTags()), 0
		case at.slice != r.last.slice || at.series != r.last.series:
			return nil
		}
		r.piece = backup.AppendRow(binary.AppendVarint(r.piece, at.time-previous), r.encodeFields())
		r.last = at
		points++
	}
	return nil
}

// ensureRow reports whether there is another row, and reads the next batch if necessary.
func (r *pieceReader) ensureRow(ctx context.Context) (more bool, err error) {
	for !r.ended && r.row >= r.rows.N {
		r.row, err = 0, r.in.Next(ctx, &r.rows)
		if r.ended = err != nil; r.ended && !errors.Is(err, io.EOF) {
			return false, err
		}
	}
	return !r.ended, nil
}

func (r *pieceReader) encodeTags() []byte {
	r.buf = r.buf[:0]
	for _, at := range r.tags {
		if v := r.rows.Cols[at].At(r.row); !v.IsNull() {
			r.buf = series.AppendTag(r.buf, r.source.Columns[at], v.Str())
		}
	}
	return r.buf
}

func (r *pieceReader) encodeFields() []byte {
	r.values = r.values[:0]
	for _, at := range r.fields {
		r.values = append(r.values, r.rows.Cols[at].At(r.row))
	}
	r.buf = value.AppendTuple(r.buf[:0], r.fieldIDs, r.values)
	return r.buf
}
