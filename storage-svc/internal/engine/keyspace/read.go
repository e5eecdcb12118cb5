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

// Own holds a transaction's uncommitted writes, newest layer first.
type Own []*mvcc.Layer

// pieceBytes is the target size of dump pieces and of row batches.
const pieceBytes = 1 << 20

var rowTypes = []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Int8)}

// rows collects result rows in the format that plan.KeyspaceGet describes.
type rows struct {
	batches     []*value.Batch
	last, bytes int // size of the last batch, and of all batches
}

// add appends the rows for an object. A nil object produces one row without a piece.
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

// addOwn appends a key as the transaction has written it, and reports whether the transaction wrote
// it. A key that it deleted gets a row only if always is set.
func (r *rows) addOwn(t *table, own Own, key []byte, mark int64, bare, always bool) bool {
	for _, l := range own {
		v, ok := l.Get(t.appendHeadPrefix(nil, key))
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

// addCommitted appends the committed value of a key, if it exists. It does not wait for locks.
func (r *rows) addCommitted(t *table, key []byte, marked bool) {
	s := t.recordRead(t.lookup(key))
	if s == nil {
		return
	}
	if s.hasFlag(huge) && !t.st.patient {
		t.fail(t.loadInBackground(s))
	} else if o := t.loadObject(s); o != nil && (o.Expires == 0 || o.Expires >= t.Now()) {
		mark := s.version
		if !marked {
			mark = 0
		}
		r.add(t, key, o, mark, false)
	}
}

// Yield receives the rows of one step, possibly none, before the next step begins.
type Yield func([]*value.Batch) error

// readKeys calls read for each key, in steps that are short enough not to delay other requests. If
// read fails with notYet, it is called again for the same key.
func (st *Store) readKeys(ctx context.Context, c *catalog.Collection, keys plan.Keys, propose Propose, yield Yield, read func(*table, []byte, *rows)) error {
	var wait notYet
	for len(keys) > 0 {
		var out rows
		patient := wait != nil
		wait = nil
		err := st.runStep(ctx, c, propose, func(t *table) error {
			st.patient = patient
			for n := 0; len(keys) > 0 && n < scanKeys && st.volume < batchVolume && out.bytes < pieceBytes; n++ {
				if read(t, keys[0].Key, &out); errors.As(st.err, &wait) {
					return nil
				} else if st.err != nil {
					return toSQLError(st.err)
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

// toSQLError converts an error that ends a unit to a SQL error.
func toSQLError(err error) error {
	if err == errVolume {
		return dberr.New(dberr.OutOfMemory, "the keys need more memory than the shard has for them").WithHint("Raise --kv-memory.")
	}
	return err
}

// Get executes a plan.KeyspaceGet. Each key is returned as of the moment when it is read.
func (st *Store) Get(ctx context.Context, c *catalog.Collection, keys plan.Keys, own Own, propose Propose, yield Yield) error {
	if err := st.host.AwaitPrepared(ctx, c.ID); err != nil {
		return err
	}
	return st.readKeys(ctx, c, keys, propose, yield, func(t *table, key []byte, out *rows) {
		if s := t.lookup(key); s != nil && s.hasFlag(lent) {
			if _, err := t.reloadLent(s, true); err != nil {
				t.fail(err)
				return
			}
		}
		if !out.addOwn(t, own, key, 0, false, false) {
			out.addCommitted(t, key, true)
		}
	})
}

// scanKeys is the number of keys that one step reads.
const scanKeys = 512

// Scan is the state of a running plan.KeyspaceScan.
type Scan struct {
	st    *Store
	desc  *catalog.Collection
	bare  bool
	own   Own
	mine  []listed // the remaining keys of own, in order
	from  uint64   // the hash at which the scan continues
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

// Done reports whether all keys were read.
func (sc *Scan) Done() bool { return sc.from >= hashes }

// Next returns the next rows, possibly none.
func (sc *Scan) Next(ctx context.Context, propose Propose) ([]*value.Batch, error) {
	patient := sc.wait != nil
	if patient {
		if err := sc.wait.await(ctx); err != nil {
			return nil, err
		}
		sc.wait = nil
	}
	var out rows
	err := sc.st.runStep(ctx, sc.desc, propose, func(t *table) error {
		t.st.patient = patient
		return sc.readPortion(t, &out)
	})
	return out.batches, err
}

func (sc *Scan) readPortion(t *table, out *rows) error {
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
		case !t.deleteIfExpired(k):
			out.addPiece(t, key, object.AppendHead(nil, k.kind, k.expires), 0, 0)
		}
		if errors.As(t.st.err, &sc.wait) {
			return nil
		} else if t.st.err != nil {
			return toSQLError(t.st.err)
		}
		sc.after, t.st.patient = &keys[i], false
	}
	sc.from = end
	return nil
}
