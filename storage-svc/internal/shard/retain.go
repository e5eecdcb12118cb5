package shard

import (
	"encoding/binary"

	"nodedb.internal/services/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// record is the outcome of a transaction that is old.
type record struct {
	key  []byte
	tell []plan.Outcome // what its participants must be told first
}

// oldRecords lists records from below limit.
func (s *Shard) oldRecords(limit uint64) (rs []record, err error) {
	err = s.eachSystem(mvcc.SysRecord, func(key, val []byte) error {
		commit, at, participants, err := decodeRecord(val)
		if err != nil || at >= limit || s.drafted(plan.TxnID(key[2:])) {
			return err
		}
		anchor, id := binary.BigEndian.Uint16(key), plan.TxnID(key[2:])
		r := record{key: recordKey(s.id, anchor, id)}
		for _, p := range participants {
			r.tell = append(r.tell, plan.Outcome{Txn: id, Anchor: anchor, Commit: commit, Marks: []uint16{p}})
		}
		rs = append(rs, r)
		return nil
	})
	return rs, err
}
