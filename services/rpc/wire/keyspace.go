package wire

import (
	"encoding/binary"
	"time"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// KeyspaceRequest asks a gateway to execute a plan.KeyspaceRun, a plan.KeyspaceAwait or a
// plan.Feed. The gateway fills in the fields that depend on privileges and shards.
type KeyspaceRequest struct {
	Op   plan.Op
	User string // empty for a Feed
	// Catalog is the minimum catalog version that the gateway must have. Idempotency is the key of a
	// batch that writes.
	Catalog     uint64
	Idempotency Idempotency
}

// ResponseChunkBytes is the maximum size of one part of the response to a keyspace operation.
const ResponseChunkBytes = 1 << 20

type keyspaceRequestForm struct {
	Kind     uint8
	Op       []byte
	User     string
	Catalog  uint64
	Session  []byte
	Sequence uint64
}

// Append appends the request's encoding.
func (r *KeyspaceRequest) Append(dst []byte) []byte {
	return marshal(dst, &keyspaceRequestForm{
		uint8(r.Op.Kind()), AppendOp(nil, r.Op), r.User, r.Catalog, packID(r.Idempotency.Session), r.Idempotency.Sequence,
	})
}

// DecodeKeyspaceRequest decodes the output of Append.
func DecodeKeyspaceRequest(b []byte) (*KeyspaceRequest, error) {
	var w keyspaceRequestForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	op, err := DecodeOp(plan.Kind(w.Kind), w.Op)
	r := &KeyspaceRequest{keepFirstError(&f, op, err), w.User, w.Catalog, Idempotency{f.unpackID(w.Session), w.Sequence}}
	return r, f.err
}

// maxWait limits how long a blocking operation may ask to wait.
const maxWait = time.Minute

// keyspaceOps holds the codecs of the operations on keyspaces.
var keyspaceOps = map[plan.Kind]opForm{
	plan.KindKeyspaceRun: newOpForm(func(op *plan.KeyspaceRun) runForm {
		return runForm{uint32(op.Table.ID), op.Table.Version, op.Batch, uint16(op.Privileges), op.Writes, op.Unbatched, op.First, op.Last}
	}, func(w *runForm) (*plan.KeyspaceRun, error) {
		return &plan.KeyspaceRun{
			Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, Batch: w.Batch, Privileges: catalog.Privileges(w.Privileges),
			Writes: w.Writes, Unbatched: w.Unbatched, First: w.First, Last: w.Last,
		}, nil
	}),
	plan.KindKeyspaceAwait: newOpForm(func(op *plan.KeyspaceAwait) awaitForm {
		return awaitForm{uint32(op.Table.ID), op.Table.Version, op.Command, op.Since, int64(op.Wait), op.First, op.Last}
	}, func(w *awaitForm) (*plan.KeyspaceAwait, error) {
		return &plan.KeyspaceAwait{
			Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, Command: w.Command, Since: w.Since,
			Wait: time.Duration(w.Wait), First: w.First, Last: w.Last,
		}, checkWait(w.Wait)
	}),
	plan.KindKeyspaceGet: newOpForm(func(op *plan.KeyspaceGet) itemsForm { return packItems(op.Table, packKeys(op.Keys)) },
		func(w *itemsForm) (*plan.KeyspaceGet, error) {
			keys, err := unpackList(w.Items, 2, (*reader).readKey)
			return &plan.KeyspaceGet{Table: w.table(), Keys: keys}, err
		}),
	plan.KindKeyspaceLend: newOpForm(func(op *plan.KeyspaceLend) lendForm {
		return lendForm{uint32(op.Table.ID), op.Table.Version, packKeys(op.Keys), op.Limit}
	}, func(w *lendForm) (*plan.KeyspaceLend, error) {
		keys, err := unpackList(w.Keys, 2, (*reader).readKey)
		return &plan.KeyspaceLend{Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, Keys: keys, Limit: w.Limit}, err
	}),
	plan.KindKeyspaceStore: newOpForm(func(op *plan.KeyspaceStore) itemsForm { return packItems(op.Table, packList(op.Rows, appendRow)) },
		func(w *itemsForm) (*plan.KeyspaceStore, error) {
			rows, err := unpackList(w.Items, 3, (*reader).readRow)
			return &plan.KeyspaceStore{Table: w.table(), Rows: rows}, err
		}),
	plan.KindKeyspaceScan: newOpForm(func(op *plan.KeyspaceScan) itemsForm {
		return packItems(op.Table, appendBool(appendOptional(nil, op.After), op.Bare))
	}, func(w *itemsForm) (*plan.KeyspaceScan, error) {
		r := &reader{bytereader.New(w.Items)}
		op := &plan.KeyspaceScan{Table: w.table(), After: r.readOptionalBytes(), Bare: r.readBool()}
		return op, r.checkEnd()
	}),
	plan.KindFeed: newOpForm(func(op *plan.Feed) feedForm {
		return feedForm{uint8(op.Verb), op.ID, op.Data, op.Taken, int64(op.Wait), op.Number, int64(op.Age)}
	},
		func(w *feedForm) (*plan.Feed, error) {
			if plan.FeedVerb(w.Verb) > plan.FeedMissed {
				return nil, malformedError("a feed is asked for %d", w.Verb)
			}
			return &plan.Feed{
				Verb: plan.FeedVerb(w.Verb), ID: w.ID, Data: w.Data, Taken: w.Taken, Wait: time.Duration(w.Wait),
				Number: w.Number, Age: time.Duration(w.Age),
			}, checkWait(w.Wait)
		}),
}

type runForm struct {
	Table       uint32
	Version     uint32
	Batch       []byte
	Privileges  uint16
	Writes      bool
	Unbatched   bool
	First, Last uint16
}

type awaitForm struct {
	Table       uint32
	Version     uint32
	Command     []byte
	Since       int64
	Wait        int64
	First, Last uint16
}

type lendForm struct {
	Table   uint32
	Version uint32
	Keys    []byte
	Limit   int64
}

type feedForm struct {
	Verb   uint8
	ID     uint64
	Data   []byte
	Taken  uint64
	Wait   int64
	Number uint64
	Age    int64
}

// itemsForm is the form of the operations of transactions.
type itemsForm struct {
	Table   uint32
	Version uint32
	Items   []byte
}

func packItems(t plan.Table, items []byte) itemsForm {
	return itemsForm{uint32(t.ID), t.Version, items}
}

func (w *itemsForm) table() plan.Table {
	return plan.Table{ID: catalog.ID(w.Table), Version: w.Version}
}

func checkWait(ns int64) error {
	if ns < 0 || ns > int64(maxWait) {
		return malformedError("a wait of %d ns", ns)
	}
	return nil
}

func appendRow(dst []byte, r plan.Row) []byte {
	return appendBytes(appendBytes(binary.AppendUvarint(dst, uint64(r.VShard)), r.Key), r.Tuple)
}

func (r *reader) readRow() plan.Row {
	return plan.Row{VShard: r.readVShard(), Key: r.Bytes(), Tuple: r.Bytes()}
}
