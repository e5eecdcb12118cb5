package shard

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
)

// A write stamp orders the writes of an engine that appends values instead of replacing them. It is
// a counter rather than a time, so that no clock can put a later write before an earlier one. The
// entry that uses a stamp also stores it at mvcc.SysStamp, as eight big-endian bytes. A new leader
// continues from there, and so do both halves of a split.

const writeStampLen = 8

// appliedWriteStamp returns the last write stamp in the state, or 0 if there is none.
func (s *Shard) appliedWriteStamp() (uint64, error) {
	b, err := mvcc.GetSystem(s.db, mvcc.AppendSystem(nil, s.id, mvcc.SysStamp))
	if err != nil || b == nil {
		return 0, err
	}
	if len(b) != writeStampLen {
		return 0, dberr.New(dberr.DataCorrupted, "the write stamp of shard %d has an unknown format", s.id)
	}
	return binary.BigEndian.Uint64(b), nil
}

// setStamped adds a write to e, with the next write stamp in place of the end of its prefix. The
// write is not among the pending ones, because nobody can know its key. Caller holds Shard.mu.
func (pr *proposer) setStamped(e *proposal, prefix, val []byte) {
	pr.writeStamp++
	stamped := binary.BigEndian.AppendUint64(append(make([]byte, 0, 64), prefix[:len(prefix)-writeStampLen]...), pr.writeStamp)
	pr.addWrite(e, &engine.Write{Prefix: stamped, Value: val})
	pr.setQuiet(e, mvcc.AppendSystem(make([]byte, 0, 16), pr.s.id, mvcc.SysStamp), stamped[len(stamped)-writeStampLen:])
}

// addWrite adds the write of a stateful engine to e. Caller holds Shard.mu.
func (pr *proposer) addWrite(e *proposal, w *engine.Write) {
	switch {
	case w.Stamped:
		pr.setStamped(e, w.Prefix, w.Value)
	case w.End != nil:
		pr.deleteRange(e, mvcc.AppendBare(nil, w.Prefix), mvcc.AppendBare(nil, w.End))
	default:
		before := len(e.data)
		pr.key = mvcc.AppendVersion(pr.key[:0], w.Prefix, unversionedT)
		if w.Value == nil {
			e.data = entry.AppendDelete(e.data, pr.key)
		} else {
			e.data = entry.AppendSet(e.data, pr.key, w.Value)
		}
		pr.countGrowth(e, before)
	}
}
