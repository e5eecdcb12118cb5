package wire

import (
	"encoding/binary"
	"time"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// Short returns the 64-bit session ID that lock managers use.
func (id SessionID) Short() uint64 {
	return binary.BigEndian.Uint64(id[:8]) ^ binary.BigEndian.Uint64(id[8:])
}

// lockOps holds the codecs of the operations on locks.
var lockOps = map[plan.Kind]opForm{
	plan.KindLocking: newOpForm(func(op *plan.Locking) lockingForm {
		return lockingForm{uint8(op.Verb), PackLockRequests(op.Requests), packList(op.IDs, binary.AppendUvarint), int64(op.Wait), packID(op.Txn), op.StartTime}
	}, func(w *lockingForm) (*plan.Locking, error) {
		var f fields
		ids, err := unpackList(w.IDs, 1, (*reader).Uvarint)
		op := &plan.Locking{
			Verb: lock.Verb(w.Verb), Requests: f.unpackLockRequests(w.Claims), IDs: keepFirstError(&f, ids, err),
			Wait: time.Duration(w.Wait), Txn: f.unpackID(w.Txn), StartTime: w.StartTime,
		}
		one := op.Verb == lock.Acquire || op.Verb == lock.Try || op.Verb == lock.Watch
		if f.err == nil && (op.Verb < lock.Acquire || op.Verb > lock.List || one && len(op.Requests) != 1) {
			return nil, malformedError("verb %d with %d claims", op.Verb, len(op.Requests))
		}
		return op, f.err
	}),
}

type lockingForm struct {
	Verb      uint8
	Claims    []byte
	IDs       []byte
	Wait      int64
	Txn       []byte
	StartTime int64
}

// PackLockRequests encodes lock requests for transmission and storage.
func PackLockRequests(claims []lock.Request) []byte {
	return packList(claims, func(dst []byte, c lock.Request) []byte {
		for _, n := range [...]uint64{c.ID, uint64(c.Key.Space), c.Key.Number, uint64(c.Mode), c.Session, uint64(uint32(c.PID)), c.Count} {
			dst = binary.AppendUvarint(dst, n)
		}
		return binary.AppendVarint(appendBool(appendBool(dst, c.Implicit), c.Volatile), c.Waits)
	})
}

// UnpackLockRequests decodes the output of PackLockRequests.
func UnpackLockRequests(p []byte) ([]lock.Request, error) {
	return unpackList(p, 10, func(r *reader) lock.Request {
		return lock.Request{
			ID: r.Uvarint(), Key: lock.Key{Space: lock.Space(r.UpTo(uint64(lock.Task))), Number: r.Uvarint()},
			Mode: lock.Mode(r.UpTo(uint64(lock.AccessExclusive))), Session: r.Uvarint(), PID: int32(r.UpTo(1<<32 - 1)),
			Count: r.Uvarint(), Implicit: r.readBool(), Volatile: r.readBool(), Waits: r.Varint(),
		}
	})
}

func (f *fields) unpackLockRequests(p []byte) []lock.Request {
	claims, err := UnpackLockRequests(p)
	return keepFirstError(f, claims, err)
}
