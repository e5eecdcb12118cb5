package sequence

import (
	"context"

	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
)

// read returns the state of a sequence, as plan.ReadSequence describes.
type read struct {
	key   [1][]byte
	start int64
	done  bool
}

func (r *read) Keys() [][]byte { return r.key[:] }
func (r *read) Close() error   { return nil }

func (r *read) Next(_ context.Context, s engine.Shard) (*value.Batch, error) {
	if r.done {
		return nil, nil
	}
	r.done = true
	v, err := s.View.Get(r.key[0])
	if err != nil {
		return nil, err
	}
	at, err := stateOf(v)
	if err != nil {
		return nil, err
	}
	last := at.Last
	if at.Stamp == 0 {
		last = r.start
	}
	b := value.NewBatch([]value.Type{int8, value.Of(value.Bool), int8, int8}, 1)
	b.AppendRow([]value.Value{int8Value(last), value.NewBool(at.Called), int8Value(int64(at.Epoch)), int8Value(int64(at.Stamp))})
	return b, nil
}
