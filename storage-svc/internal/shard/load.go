package shard

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// loaded is the state that a new leader reads from the store.
type loaded struct {
	prepared map[plan.TxnID]*prepared
	floors   map[catalog.ID]uint32
	horizon  uint64
	stamp    uint64 // the last write stamp
	areas    map[uint32]*area
	open     []uint32 // open spill areas, whose write buffers are lost
	outcomes map[[16]byte]lastOutcome
	claims   []lock.Request
}

// loadState reads the spill areas, prepare records, minimum schema versions, horizon, granted table
// locks and the last outcome of each idempotency session.
func (ld *leaderState) loadState() (*loaded, error) {
	s := ld.s
	l := &loaded{
		prepared: map[plan.TxnID]*prepared{}, floors: map[catalog.ID]uint32{}, outcomes: map[[16]byte]lastOutcome{},
		areas: map[uint32]*area{},
	}
	err := s.eachSystem(mvcc.SysSpillArea, func(key, val []byte) error {
		if len(key) != 4 {
			return dberr.New(dberr.DataCorrupted, "spill area has the invalid key %x", key)
		}
		number := binary.BigEndian.Uint32(key)
		state, id, commit, limits, err := decodeArea(val)
		if err != nil {
			return err
		}
		if state == areaOpen {
			l.open = append(l.open, number)
			return nil
		}
		l.areas[number] = &area{number: number, id: id, commit: commit, limits: limits, removed: make(chan struct{})}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = s.eachSystem(mvcc.SysPrepare, func(key, val []byte) error {
		if len(key) != 18 {
			return dberr.New(dberr.DataCorrupted, "prepare record has the invalid key %x", key)
		}
		id := plan.TxnID(key[2:])
		anchor, minCommit, ws, err := decodeMark(val)
		if err != nil {
			return err
		}
		p := l.prepared[id]
		if p == nil {
			p = &prepared{id: id, anchor: anchor, since: now(), applied: true}
			l.prepared[id] = p
		}
		p.minCommit = max(p.minCommit, minCommit)
		p.vshards = append(p.vshards, binary.BigEndian.Uint16(key))
		p.writes = append(p.writes, ws...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = s.eachSystem(mvcc.SysMinVersion, func(key, val []byte) error {
		if len(key) != 4 || len(val) != 4 {
			return dberr.New(dberr.DataCorrupted, "minimum schema version has an unknown form")
		}
		l.floors[catalog.ID(binary.BigEndian.Uint32(key))] = binary.BigEndian.Uint32(val)
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = s.eachSystem(mvcc.SysHorizon, func(key, val []byte) error {
		if len(val) != 8 {
			return dberr.New(dberr.DataCorrupted, "version horizon has an unknown form")
		}
		l.horizon = binary.BigEndian.Uint64(val)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if l.stamp, err = s.appliedWriteStamp(); err != nil {
		return nil, err
	}
	if l.claims, err = ld.loadClaims(); err != nil {
		return nil, err
	}
	t := now()
	err = s.eachSystem(mvcc.SysOutcome, func(key, val []byte) error {
		if len(key) != 16 {
			return dberr.New(dberr.DataCorrupted, "stored outcome has the invalid key %x", key)
		}
		o, err := decodeOutcome(val)
		if err != nil {
			return err
		}
		l.outcomes[[16]byte(key)] = lastOutcome{sequence: o.sequence, aborted: o.aborted, used: t}
		return nil
	})
	return l, err
}

// eachSystem calls f for every system key of a kind, without the key's header. f may keep the
// slices.
func (s *Shard) eachSystem(kind mvcc.System, f func(key, val []byte) error) error {
	lower := mvcc.AppendSystem(nil, s.id, kind)
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: mvcc.AppendBare(nil, lower), UpperBound: mvcc.AppendBare(nil, mvcc.AppendSystem(nil, s.id, kind+1)),
	})
	if err != nil {
		return err
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		val, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		k := it.Key()
		k = append([]byte(nil), k[:len(k)-1]...) // Strip the suffix length.
		if err := f(mvcc.UserKey(k), append([]byte(nil), val...)); err != nil {
			return err
		}
	}
	return it.Error()
}

// adopt installs the loaded state in the components. Caller holds Shard.mu.
func (ld *leaderState) adopt(l *loaded) {
	s := ld.s
	s.floors.of, s.cleaner.horizon, s.outcomes.last = l.floors, l.horizon, l.outcomes
	s.proposer.writeStamp = l.stamp
	s.engines.endRun()
	s.lockManager.close()
	s.lockManager = newLockManager(s, l.claims)
	s.prepared.adopt(l)
	s.areas.adopt(l)
}

// loadClaims reads the locks that the lock manager has granted.
func (ld *leaderState) loadClaims() (all []lock.Request, err error) {
	err = ld.s.eachSystem(mvcc.SysLock, func(key, val []byte) error {
		claims, err := wire.UnpackLockRequests(val)
		if err != nil {
			return dberr.Wrap(err, dberr.DataCorrupted, "lock %x has an unknown form", key)
		}
		all = append(all, claims...)
		return nil
	})
	return all, err
}
