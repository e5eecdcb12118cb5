package shard

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
)

// markerStatement returns the statement for a plan.WriteMarkers, which has no table and so no engine.
func (s *Shard) markerStatement(req *wire.ExecuteRequest, op *plan.WriteMarkers) (*statement, error) {
	if s.opts.First != change.SchemaVShard {
		return nil, dberr.New(dberr.ProtocolViolation, "shard %d does not have the schema log", s.id)
	}
	w := &markerWriter{markers: op.Markers, shard: s.id}
	return &statement{s: s, req: req, op: op, about: op.About(), w: w, result: &w.result, versioned: true}, nil
}

// markerWriter adds markers to a transaction. It takes no locks, because their keys name the transaction.
type markerWriter struct {
	result  engine.Result
	markers []change.Marker
	shard   uint32
}

func (w *markerWriter) Targets() int           { return len(w.markers) }
func (w *markerWriter) Result() *engine.Result { return &w.result }

func (w *markerWriter) Do(tx engine.Tx, i int) error {
	body := w.markers[i].Body()
	record := engine.NewChange(w.shard, change.SchemaLog, 0, change.SchemaVShard, w.markers[i].Key(), &body)
	tx.Put(record.Prefix, record.Value)
	w.result.Affected++
	return nil
}
