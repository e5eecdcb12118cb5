package keyspace

import (
	"context"
	"errors"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Own is what a transaction has written, the latest first.
type Own []*mvcc.Layer

// pieceBytes is the size of the pieces of a dump, and of batches.
const pieceBytes = 1 << 20

var rowTypes = []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Int8)}

// rows are those that plan.KeyspaceGet describes.
type rows struct {
	batches     []*value.Batch
	last, bytes int // of the last batch, and of all
}

// add adds an object; nil as a row without a piece.
func (r *rows) add(t *table, key []byte, o *object.Object, mark int64, bare bool) {
	switch {
	case o == nil:
		r.addPiece(t, key, nil, 0, mark)
	case bare:
		r.addPiece(t, key, object.AppendHead(nil, o.Kind(), o.Expires), 0, mark)
	default:
		for i, piece := range o.Pieces(pieceBytes) {
			r.addPiece(t, key, piece, i, mark)
		}
	}
}

func (r *rows) addPiece(t *table, key, piece []byte, number int, mark int64) {
	if len(r.batches) == 0 || r.last >= pieceBytes {
		r.batches, r.last = append(r.batches, value.NewBatch(rowTypes, 1)), 0
	}
	row := [...]value.Value{
		value.NewString(value.Bytea, string(key)), {},
		value.NewInt(value.Int8, int64(number)), value.NewInt(value.Int8, mark), value.NewInt(value.Int8, t.Now()),
	}
	if piece != nil {
		row[1] = value.NewString(value.Bytea, string(piece))
	}
	r.batches[len(r.batches)-1].AppendRow(row[:])
	size := len(key) + len(piece) + 64
	r.last, r.bytes = r.last+size, r.bytes+size
}

// addOwn adds a key as the transaction has written it, and tells whether it has. One that it has removed
// gets a row only if always.
func (r *rows) addOwn(t *table, own Own, key []byte, mark int64, bare, always bool) bool {
	for _, l := range own {
		v, ok := l.Get(t.head(nil, key))
		if !ok {
			continue
		}
		var o *object.Object
		if v.Exists() {
			if written, err := object.Decode(v.Payload()); err != nil {
				t.fail(err)
			} else if written.Expires == 0 || written.Expires >= t.Now() {
				o = &written
			}
		}
		if o != nil || always {
			r.add(t, key, o, mark, bare)
		}
		return true
	}
	return false
}

// addCommitted adds a key, if it is there. It waits for no lock.
func (r *rows) addCommitted(t *table, key []byte, marked bool) {
	s := t.see(t.lookup(key))
	if s == nil {
		return
	}
	if s.is(huge) && !t.st.patient {
		t.fail(t.loadAside(s))
	} else if o := t.object(s); o != nil && (o.Expires == 0 || o.Expires >= t.Now()) {
		mark := s.version
		if !marked {
			mark = 0
		}
		r.add(t, key, o, mark, false)
	}
}

// Yield takes the rows of a step, perhaps none, before the next one begins.
type Yield func([]*value.Batch) error

// readKeys calls read for each key, in as few steps as others can bear. A key for which it fails with notYet
// it gets again.
func (st *Store) readKeys(ctx context.Context, c *catalog.Collection, keys plan.Keys, propose Propose, yield Yield, read func(*table, []byte, *rows)) error {
	var wait notYet
	for len(keys) > 0 {
		var out rows
		patient := wait != nil
		wait = nil
		err := st.step(ctx, c, propose, func(t *table) error {
			st.patient = patient
			for n := 0; len(keys) > 0 && n < scanKeys && st.volume < batchVolume && out.bytes < pieceBytes; n++ {
				if read(t, keys[0].Key, &out); errors.As(st.err, &wait) {
					return nil
				} else if st.err != nil {
					return typed(st.err)
				}
				keys, st.patient = keys[1:], false
			}
			return nil
		})
		if err == nil {
			err = yield(out.batches)
		}
		if err == nil && wait != nil {
			err = wait.await(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// typed makes an error for SQL of what ends a unit.
func typed(err error) error {
	if err == errVolume {
		return dberr.New(dberr.OutOfMemory, "the keys need more memory than the shard has for them").WithHint("Raise --kv-memory.")
	}
	return err
}

// Get carries out a plan.KeyspaceGet. Each key is as it is when it is read.
func (st *Store) Get(ctx context.Context, c *catalog.Collection, keys plan.Keys, own Own, propose Propose, yield Yield) error {
	if err := st.host.AwaitPrepared(ctx, c.ID); err != nil {
		return err
	}
	return st.readKeys(ctx, c, keys, propose, yield, func(t *table, key []byte, out *rows) {
		if s := t.lookup(key); s != nil && s.is(lent) {
			if _, err := t.recall(s, true); err != nil {
				t.fail(err)
				return
			}
		}
		if !out.addOwn(t, own, key, 0, false, false) {
			out.addCommitted(t, key, true)
		}
	})
}

// scanKeys is how many keys a step reads.
const scanKeys = 512

// Scan is a plan.KeyspaceScan under way.
type Scan struct {
	st    *Store
	desc  *catalog.Collection
	bare  bool
	own   Own
	mine  []listed // the keys of own that are still to come, in order
	from  uint64   // the hash from which on keys are
	after *listed  // the last key that was read
	wait  notYet
}

// Scan begins a scan.
func (st *Store) Scan(ctx context.Context, c *catalog.Collection, op *plan.KeyspaceScan, own Own) (*Scan, error) {
	sc := &Scan{st: st, desc: c, bare: op.Bare, own: own}
	if op.After != nil {
		sc.after = &listed{hash: keyspace.Hash(c, op.After), key: string(op.After)}
		sc.from = uint64(sc.after.hash)
	}
	for _, l := range own {
		l.Each(func(at string, _ mvcc.Version) {
			if prefix := []byte(at); mvcc.CollectionOf(prefix) == c.ID {
				hash, key, _ := keyOf(prefix)
				sc.mine = append(sc.mine, listed{hash: hash, key: string(key)})
			}
		})
	}
	slices.SortFunc(sc.mine, listed.compare)
	return sc, st.host.AwaitPrepared(ctx, c.ID)
}

// Done tells that all keys were read.
func (sc *Scan) Done() bool { return sc.from >= hashes }

// Next returns further rows, perhaps none.
func (sc *Scan) Next(ctx context.Context, propose Propose) ([]*value.Batch, error) {
	patient := sc.wait != nil
	if patient {
		if err := sc.wait.await(ctx); err != nil {
			return nil, err
		}
		sc.wait = nil
	}
	var out rows
	err := sc.st.step(ctx, sc.desc, propose, func(t *table) error {
		t.st.patient = patient
		return sc.portion(t, &out)
	})
	return out.batches, err
}

func (sc *Scan) portion(t *table, out *rows) error {
	keys, end, err := t.list(uint32(sc.from), scanKeys)
	if errors.As(err, &sc.wait) {
		return nil
	} else if err != nil {
		return err
	}
	for len(sc.mine) > 0 && uint64(sc.mine[0].hash) < sc.from {
		sc.mine = sc.mine[1:]
	}
	for i := 0; i < len(sc.mine) && uint64(sc.mine[i].hash) < end; i++ {
		keys = append(keys, sc.mine[i])
	}
	slices.SortFunc(keys, listed.compare)
	for i, k := range keys {
		if sc.after != nil && k.compare(*sc.after) <= 0 {
			continue
		}
		if sc.from = uint64(k.hash); out.bytes >= pieceBytes {
			return nil
		}
		switch key := []byte(k.key); {
		case out.addOwn(t, sc.own, key, 0, sc.bare, false):
		case !sc.bare:
			out.addCommitted(t, key, false)
		case !t.expired(k):
			out.addPiece(t, key, object.AppendHead(nil, k.kind, k.expires), 0, 0)
		}
		if errors.As(t.st.err, &sc.wait) {
			return nil
		} else if t.st.err != nil {
			return typed(t.st.err)
		}
		sc.after, t.st.patient = &keys[i], false
	}
	sc.from = end
	return nil
}
