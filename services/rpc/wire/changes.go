package wire

import (
	"encoding/binary"
	"math"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
)

// changeOps holds the codecs of the operations on change logs and topics.
var changeOps = map[plan.Kind]opForm{
	plan.KindReadChanges:  newOpForm(packReadChanges, (*readChangesForm).unpack),
	plan.KindAwaitChanges: newOpForm(packAwaitChanges, (*awaitChangesForm).unpack),
	plan.KindTrimChanges: newOpForm(func(op *plan.TrimChanges) trimChangesForm { return trimChangesForm{uint32(op.Log), op.UpTo} },
		func(w *trimChangesForm) (*plan.TrimChanges, error) {
			return &plan.TrimChanges{Log: catalog.ID(w.Log), UpTo: w.UpTo}, nil
		}),
	plan.KindWriteMarkers: newOpForm(func(op *plan.WriteMarkers) markersForm { return markersForm{packList(op.Markers, appendMarker)} },
		func(w *markersForm) (*plan.WriteMarkers, error) {
			markers, err := unpackList(w.Markers, 18, (*reader).readMarker)
			return &plan.WriteMarkers{Markers: markers}, err
		}),
	plan.KindPublish: newOpForm(packPublish, (*publishForm).unpack),
}

type readChangesForm struct {
	Logs     []byte
	After    []byte
	UpTo     uint64
	Tables   []byte
	MaxBytes uint32
}

func packReadChanges(op *plan.ReadChanges) readChangesForm {
	return readChangesForm{
		Logs: packList(op.Logs, appendCatalogID), After: []byte(op.After), UpTo: op.UpTo, MaxBytes: op.MaxBytes,
		Tables: packList(op.Tables, func(dst []byte, t plan.Table) []byte {
			return binary.AppendUvarint(appendCatalogID(dst, t.ID), uint64(t.Version))
		}),
	}
}

func (w *readChangesForm) unpack() (*plan.ReadChanges, error) {
	var f fields
	op := &plan.ReadChanges{After: change.Position(w.After), UpTo: w.UpTo, MaxBytes: w.MaxBytes}
	logs, err := unpackList(w.Logs, 1, (*reader).readCatalogID)
	op.Logs = keepFirstError(&f, logs, err)
	tables, err := unpackList(w.Tables, 2, func(r *reader) plan.Table {
		return plan.Table{ID: r.readCatalogID(), Version: uint32(r.UpTo(math.MaxUint32))}
	})
	op.Tables = keepFirstError(&f, tables, err)
	if f.err == nil && !op.After.Valid() {
		return nil, malformedError("a position of an unknown form")
	}
	return op, f.err
}

func appendCatalogID(dst []byte, id catalog.ID) []byte { return binary.AppendUvarint(dst, uint64(id)) }

func (r *reader) readCatalogID() catalog.ID { return catalog.ID(r.UpTo(math.MaxUint32)) }

type awaitChangesForm struct {
	Watches []byte
	Wait    int64
}

func packAwaitChanges(op *plan.AwaitChanges) awaitChangesForm {
	return awaitChangesForm{change.AppendWatches(nil, op.Watches), int64(op.Wait)}
}

func (w *awaitChangesForm) unpack() (*plan.AwaitChanges, error) {
	watches, err := change.DecodeWatches(w.Watches)
	if err != nil {
		return nil, malformedError("%v", err)
	}
	if len(watches) == 0 {
		watches = nil
	}
	return &plan.AwaitChanges{Watches: watches, Wait: time.Duration(w.Wait)}, nil
}

type trimChangesForm struct {
	Log  uint32
	UpTo uint64
}

type markersForm struct{ Markers []byte }

func appendMarker(dst []byte, m change.Marker) []byte {
	return binary.AppendUvarint(appendCatalogID(append(dst, m.Draft[:]...), m.Log), m.Catalog)
}

func (r *reader) readMarker() (m change.Marker) {
	copy(m.Draft[:], r.Take(len(m.Draft)))
	m.Log, m.Catalog = r.readCatalogID(), r.Uvarint()
	return m
}

type publishForm struct {
	Table    uint32
	Version  uint32
	VShard   uint16
	Messages []byte
}

func packPublish(op *plan.Publish) publishForm {
	return publishForm{uint32(op.Table.ID), op.Table.Version, op.VShard, packList(op.Messages, func(dst []byte, m plan.Message) []byte {
		dst = binary.BigEndian.AppendUint32(appendBytes(dst, m.ID), m.Hash)
		return binary.AppendUvarint(appendBytes(dst, m.Tuple), m.At)
	})}
}

func (w *publishForm) unpack() (*plan.Publish, error) {
	if w.VShard >= catalog.VShards {
		return nil, malformedError("vshard %d", w.VShard)
	}
	messages, err := unpackList(w.Messages, 7, func(r *reader) plan.Message {
		return plan.Message{ID: r.Bytes(), Hash: r.Uint32(), Tuple: r.Bytes(), At: r.Uvarint()}
	})
	return &plan.Publish{Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, VShard: w.VShard, Messages: messages}, err
}
