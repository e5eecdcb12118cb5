package series

import (
	"context"
	"encoding/binary"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/scan"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const counterIndex catalog.ID = 4

const (
	lastNumberKey = 1

	recordVersion = 1
	recordLen     = 1 + 3*4
	counterLen    = 1 + 4
)

// record describes a series. All its rows are within the minutes [from, to).
type record struct {
	scan.Series
	from, to int32
}

// minuteOf returns the minute since the Unix epoch that contains a time in nanoseconds.
func minuteOf(nanos int64) int32 {
	const minute = 60e9
	m := nanos / minute
	if nanos%minute < 0 {
		m--
	}
	return int32(m)
}

// widenRange widens the record to the minutes from first to last, and reports whether it had to. It adds 3
// to 6 hours, so that few rows cause a write of their record and series do not all do so at once.
func (r *record) widenRange(first, last int32) (widened bool) {
	slack := 180 + int32(r.ID.Number()%180)
	if first < r.from {
		r.from, widened = first-slack, true
	}
	if last >= r.to {
		r.to, widened = last+1+slack, true
	}
	return widened
}

func recordKey(l store.Layout, tags series.Tags) []byte {
	return append(mvcc.AppendHeader(make([]byte, 0, 12+len(tags)), l.Shard, l.Collection, store.SeriesIndex), tags...)
}

// toWrite returns the write that stores the record.
func (r *record) toWrite(l store.Layout) engine.Write {
	val := append(mvcc.AppendValue(make([]byte, 0, 3+recordLen), r.ID.VShard(), nil), recordVersion)
	for _, n := range [...]uint32{r.ID.Number(), uint32(r.from), uint32(r.to)} {
		val = binary.BigEndian.AppendUint32(val, n)
	}
	return engine.Write{Prefix: recordKey(l, r.Tags), Value: val}
}

func decodeRecord(prefix []byte, v mvcc.Version) (record, error) {
	p := v.Payload()
	if len(p) != recordLen || p[0] != recordVersion {
		return record{}, dberr.New(dberr.DataCorrupted, "a stored series record has an unknown format")
	}
	return record{
		Series: scan.Series{ID: store.NewSeriesID(v.VShard(), binary.BigEndian.Uint32(p[1:])), Tags: series.Tags(mvcc.UserKey(prefix))},
		from:   int32(binary.BigEndian.Uint32(p[5:])), to: int32(binary.BigEndian.Uint32(p[9:])),
	}, nil
}

// readRecord returns the stored record of a series, and false if there is none.
func readRecord(l store.Layout, view *mvcc.View, tags series.Tags) (record, bool, error) {
	prefix := recordKey(l, tags)
	v, err := view.Get(prefix)
	if err != nil || !v.Exists() {
		return record{}, false, err
	}
	r, err := decodeRecord(prefix, v)
	return r, err == nil, err
}

// eachRecord calls f for the stored records of a collection until f returns false.
func eachRecord(ctx context.Context, l store.Layout, view *mvcc.View, f func(record) bool) (err error) {
	lower, upper := mvcc.IndexSpan(l.Shard, l.Collection, store.SeriesIndex, nil, nil)
	cursor, err := view.Scan(lower, upper, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cursor.Close()) }()
	for n := 1; cursor.Next(); n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		r, err := decodeRecord(cursor.Prefix(), cursor.Version())
		if err != nil || !f(r) {
			return err
		}
	}
	return cursor.Err()
}

func counterKey(l store.Layout) []byte {
	return append(mvcc.AppendHeader(nil, l.Shard, l.Collection, counterIndex), lastNumberKey)
}

// writeLastNumber returns the write that stores the last series number.
func writeLastNumber(l store.Layout, number uint32) engine.Write {
	val := append(mvcc.AppendShared(nil, 0), recordVersion)
	return engine.Write{Prefix: counterKey(l), Value: binary.BigEndian.AppendUint32(val, number)}
}

func readLastNumber(l store.Layout, view *mvcc.View) (uint32, error) {
	v, err := view.Get(counterKey(l))
	if err != nil || !v.Exists() {
		return 0, err
	}
	p := v.Payload()
	if len(p) != counterLen || p[0] != recordVersion {
		return 0, dberr.New(dberr.DataCorrupted, "the stored series counter has an unknown format")
	}
	return binary.BigEndian.Uint32(p[1:]), nil
}
