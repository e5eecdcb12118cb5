package topic

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// A message's ID consists of a random number for this process and a counter. A transaction stays in one
// process, so the IDs of its messages rise in the order in which it publishes them.
var (
	processID    = rand.Uint64()
	messageCount atomic.Uint64
)

const idBytes = 16

func newMessageID() []byte {
	id := binary.BigEndian.AppendUint64(make([]byte, 0, idBytes), processID)
	return binary.BigEndian.AppendUint64(id, messageCount.Add(1))
}

// PlanInsert plans PUBLISH, INSERT and COPY FROM.
func (Engine) PlanInsert(n *physical.Insert, shape *physical.Shape, rows int) physical.Node {
	if rows != 1 { // Large messages need several requests, which must commit together.
		shape.Writes = physical.Many
	}
	n.Overwrite = false
	return &publish{n}
}

type publish struct{ *physical.Insert }

func (n *publish) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	return x.OpenWrite(ctx, n.Input, func(ctx context.Context, in exec.Operator, _ *[]*value.Batch) error {
		w := &messageWriter{x: x, maker: n.Maker}
		var rows value.Batch
		err := exec.Drain(ctx, in, func(b *value.Batch) error {
			if err := n.Maker.Fill(x, b, &rows); err != nil {
				return err
			}
			return w.add(ctx, &rows)
		})
		if err != nil {
			return err
		}
		return w.flush(ctx)
	})
}

// messageWriter collects the messages of one execution and sends them.
type messageWriter struct {
	x        *physical.Execution
	maker    *physical.RowMaker
	messages []plan.Message
	bytes    int
}

// add appends rows, whose columns are the key and the payload.
func (w *messageWriter) add(ctx context.Context, rows *value.Batch) error {
	var row []value.Value
	for i := range rows.N {
		row = rows.Row(row[:0], i)
		key, size := row[0], len(row[0].Str())+len(row[1].Str())
		if size > catalog.MaxMessageBytes {
			return w.x.AtInputRow(i, dberr.New(dberr.ProgramLimitExceeded, "a message for topic \"%s\" has %d bytes, and the limit is %d",
				w.maker.Coll.Name, size, catalog.MaxMessageBytes))
		}
		if w.bytes >= physical.MaxWriteBytes {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
		m := plan.Message{ID: newMessageID(), Tuple: value.AppendTuple(nil, w.maker.IDs, row)}
		if key.IsNull() { // Messages without a key are spread over all partitions.
			m.Hash = change.HashKey(m.ID)
		} else {
			m.Hash = change.HashKey([]byte(key.Str()))
		}
		w.messages, w.bytes = append(w.messages, m), w.bytes+idBytes+len(m.Tuple)
	}
	return nil
}

func (w *messageWriter) flush(ctx context.Context) error {
	if len(w.messages) == 0 {
		return nil
	}
	op := &plan.Publish{Table: physical.TableOf(w.maker.Coll), VShard: w.x.Remote.NearbyVShard(), Messages: w.messages}
	w.messages, w.bytes = nil, 0
	published, err := w.x.Remote.Write(ctx, &physical.Request{Op: op}, nil)
	w.x.AddAffected(published)
	return err
}
