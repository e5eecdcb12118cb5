package txn

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// readSet records what a SERIALIZABLE transaction has read. It includes reads that were rolled back
// to a savepoint, because the client has seen their results. It is guarded by Txn.mu.
type readSet struct {
	tables map[catalog.ID]*tableReads
	bytes  int
	writes bool // the transaction has attempted a write
}

// Above these limits, the whole table counts as read.
const (
	readSetBytes = 1 << 20 // across all tables
	tableScans   = 64
)

type tableReads struct {
	version uint32
	whole   bool
	// inserted is set after an insert. A row that is changed later may then differ from the row that
	// was read under its key.
	inserted bool
	keys     map[string]uint16 // maps each key to its vshard
	scans    []pastRead
	bytes    int
}

// pastRead is a request that finds the rows that an earlier read depended on.
type pastRead struct {
	op      plan.Op
	vshards []uint16
	params  []value.Value
	zone    string
}

// recordRead adds what a request reads to the read set. Lookups for unique keys and foreign keys are not
// recorded, because locks protect them. Neither are text statistics, which gateways also cache.
func (x *Stmt) recordRead(r *physical.Request) error {
	if x.t.level != Serializable || x.s.AsOf != 0 || r.Op.Kind() == plan.KindSearchCounts {
		return nil
	}
	a := r.Op.About()
	if a.Class == plan.Reads && a.Engine.Lacks(catalog.Versions) {
		return dberr.New(dberr.FeatureNotSupported, "a SERIALIZABLE transaction cannot read a %s collection", a.Engine.Noun()).
			WithDetail("Such collections keep no versions.")
	}
	x.t.mu.Lock()
	defer x.t.mu.Unlock()
	s := &x.t.reads
	s.writes = s.writes || a.Class == plan.Writes || a.Class == plan.Removes
	// After a savepoint, the client can continue with the knowledge that a key exists, so an insert
	// counts as a read.
	if a.Write != nil && (a.Write.Conflict != nil || x.t.savepoints > 0) {
		for _, row := range a.Write.Rows {
			a.Keys = append(a.Keys, plan.Key{VShard: row.VShard, Key: row.Key})
		}
	}
	if !x.t.readOnly && a.Engine == "" && (a.Scans || len(a.Keys) > 0) && !x.t.createdByUncommittedDDL(a.Table.ID) {
		s.add(&a, r, x.s.TimeZone)
	}
	if t := s.tables[a.Table.ID]; t != nil && a.Write != nil {
		t.inserted = true
	}
	return nil
}

// createdByUncommittedDDL reports whether a table was created by uncommitted DDL and so is invisible to other
// transactions. The caller holds t.mu.
func (t *Txn) createdByUncommittedDDL(id catalog.ID) bool {
	all := t.c.catalog.Current()
	return t.changes > 0 && all.Collection(id) != nil && all.Committed().Collection(id) == nil
}

func (s *readSet) add(a *plan.About, r *physical.Request, zone string) {
	if s.tables == nil {
		s.tables = map[catalog.ID]*tableReads{}
	}
	t := s.tables[a.Table.ID]
	if t == nil {
		t = &tableReads{version: a.Table.Version, keys: map[string]uint16{}}
		s.tables[a.Table.ID] = t
	}
	if t.whole {
		return
	}
	s.bytes -= t.bytes
	for _, k := range a.Keys {
		if _, ok := t.keys[string(k.Key)]; !ok {
			t.keys[string(k.Key)] = k.VShard
			t.bytes += len(k.Key) + 48
		}
	}
	if a.Scans {
		op := &plan.Expand{Source: plan.Source{Table: a.Table}, Index: a.Access.Index, Spans: a.Access.Spans, Groups: a.Access.Groups}
		if len(op.Spans) == 0 {
			op.Spans = []plan.Span{a.Access.Span}
		}
		read := pastRead{op: op, vshards: r.VShards, zone: zone}
		if src := a.Source; src.Filter != nil {
			op.Source.Columns, op.Source.Types, op.Source.Filter = src.Columns, src.Types, src.Filter
			read.params = slices.Clone(r.Params)
		}
		t.scans = append(t.scans, read)
		t.bytes += len(wire.AppendOp(nil, op))
		for _, v := range read.params {
			t.bytes += v.Size()
		}
	}
	if s.bytes+t.bytes > readSetBytes || len(t.scans) > tableScans {
		*t = tableReads{version: t.version, whole: true}
	}
	s.bytes += t.bytes
}

// forgetOverwrittenReads removes a statement's keys from the read set if it changed all of them. Those rows were
// unchanged since the snapshot, and stay locked until the transaction ends.
func (t *Txn) forgetOverwrittenReads(a *plan.About, affected int64) {
	if t.level != Serializable || affected != int64(len(a.Keys)) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if reads := t.reads.tables[a.Table.ID]; reads != nil && !reads.inserted && t.savepoints == 0 {
		for _, k := range a.Keys {
			delete(reads.keys, string(k.Key))
		}
	}
}

// toValidate returns the reads that a commit has to check.
func (t *Txn) toValidate() (reads []pastRead) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.reads.writes {
		return nil
	}
	for id, r := range t.reads.tables {
		src := plan.Source{Table: plan.Table{ID: id, Version: r.version}}
		if c := t.c.catalog.Current().Collection(id); c != nil {
			src.Table.Version = c.Version
		}
		// If the table's version has changed, the columns and indexes that were scanned may no longer
		// exist, so the whole table is validated.
		if r.whole || len(r.scans) > 0 && src.Table.Version != r.version {
			reads = append(reads, pastRead{op: &plan.Scan{Source: src}})
			continue
		}
		if reads = append(reads, r.scans...); len(r.keys) > 0 {
			op := &plan.PointGet{Source: src}
			for key, vshard := range r.keys {
				op.Keys = append(op.Keys, plan.Key{VShard: vshard, Key: []byte(key)})
			}
			reads = append(reads, pastRead{op: op})
		}
	}
	return reads
}
