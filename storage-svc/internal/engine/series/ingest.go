package series

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// ingest stores the rows of a request as one batch per slice.
func (c *collection) ingest(ctx context.Context, r engine.Request, op *plan.Ingest) (*wire.ExecuteReply, error) {
	writes, result, err := c.prepareIngest(ctx, r, op)
	if err != nil {
		return nil, r.Confirm(ctx, err)
	}
	reply, err := c.commit(ctx, r, writes, result)
	if err != nil {
		return nil, err
	}
	c.leader.rows.Add(float64(result.Affected))
	if c.backlog.add(writes) {
		c.leader.requestMaintenance()
	}
	return reply, nil
}

// prepareIngest registers the series of a request, and returns its batches and its response.
func (c *collection) prepareIngest(ctx context.Context, r engine.Request, op *plan.Ingest) (writes []engine.Write, result engine.Result, err error) {
	l, desc, rows := c.leader, r.Collection(), op.Rows
	if err := checkFields(desc, rows); err != nil {
		return nil, result, err
	}
	if err := l.Host.Space(); err != nil {
		return nil, result, err
	}
	if c.backlog.bytes.Load() > maxBacklog {
		l.requestMaintenance()
		return nil, result, dberr.New(dberr.Overloaded, "shard %d has more than %d MB of rows of %q waiting to be compressed", l.Shard, maxBacklog>>20, desc.Name)
	}
	if err := r.ResolveCommitted(ctx); err != nil {
		return nil, result, err
	}
	reg, err := c.registerSeries(desc, rows, op.Partial)
	if err != nil {
		return nil, result, err
	}
	if reg.wrote && inTransaction(r) { // The transaction's next read may take its series from the store.
		if err := l.Host.AwaitApplied(ctx); err != nil {
			return nil, result, err
		}
	}
	ids := reg.ids
	if len(reg.refused) > 0 {
		result.Rows = refusalRows(rows, &reg)
		rows, ids = selectAccepted(rows, ids)
	}
	result.Affected = int64(rows.Len())
	for _, batch := range c.layout.EncodeBatches(rows, ids) {
		writes = append(writes, c.stampedWrite(c.layout.BatchKey(nil, batch.Slice, 0), batch.Payload))
	}
	return c.appendIngestChanges(writes, desc, rows.Times), result, nil
}

// stampedWrite returns the write of a batch or a marker. All of them name the same vshard, so
// that one prepare record holds those of a transaction and keeps their order.
func (c *collection) stampedWrite(prefix, payload []byte) engine.Write {
	val := mvcc.AppendShared(make([]byte, 0, 3+len(payload)), c.leader.FirstVShard)
	return engine.Write{Prefix: prefix, Value: append(val, payload...), Stamped: true}
}

// checkFields refuses fields that do not match the descriptor, which could not be read or sealed later.
func checkFields(desc *catalog.Collection, rows *series.Batch) error {
	for i, id := range rows.Columns {
		column, field := desc.Column(id), &rows.Fields[i]
		if column == nil || column.SeriesRole != catalog.FieldRole || column.Type.Kind != field.Type.Kind || field.Len() != rows.Len() {
			return dberr.New(dberr.ProtocolViolation, "the values for column %d do not match a field of %q", id, desc.Name)
		}
	}
	return nil
}

// refusalRows returns the tags and the reason for each refused series.
func refusalRows(rows *series.Batch, reg *registration) *value.Batch {
	out := value.NewBatch([]value.Type{value.Of(value.Bytea), value.Of(value.Text)}, len(reg.refused))
	for _, at := range reg.refused {
		out.AppendRow([]value.Value{value.NewString(value.Bytea, string(rows.Series[at])), value.NewText(reg.reason.Message)})
	}
	return out
}

// selectAccepted returns the rows of the series that have an ID, and the IDs for the new batch.
func selectAccepted(rows *series.Batch, ids []store.SeriesID) (*series.Batch, []store.SeriesID) {
	var positions []int
	byTags := map[series.Tags]store.SeriesID{}
	for at, id := range ids {
		if id != 0 {
			positions, byTags[rows.Series[at]] = append(positions, at), id
		}
	}
	accepted := rows.SelectSeries(positions)
	ids = make([]store.SeriesID, len(accepted.Series))
	for at, tags := range accepted.Series {
		ids[at] = byTags[tags]
	}
	return accepted, ids
}
