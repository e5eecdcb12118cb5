package api

import (
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Malformed operations, which no planner produces, are rejected. They neither crash the process nor
// modify unrelated data.
func TestOddOperations(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	if err := n.insert(1, 1); err != nil {
		t.Fatal(err)
	}
	k := key(1)
	int8 := value.Of(value.Int8)
	beyond := &expr.Column{Index: 99, Typ: int8}
	isBeyond := func() plan.Source {
		s := source(nil)
		s.Project = []expr.Expr{beyond}
		return s
	}
	unordered := source(nil)
	unordered.Columns = []uint32{2, 1, 3}
	shorter := source(nil)
	shorter.Types = shorter.Types[:1]
	unknown := source(nil)
	unknown.Columns = []uint32{1, 2, 7}
	write := plan.Write{Table: table, Rows: []plan.Row{row(2, 2, "x")}}
	returning := write
	returning.Returning = &plan.Returning{Columns: []uint32{9}, Project: []expr.Expr{beyond}}
	conflict := write
	conflict.Rows = []plan.Row{row(1, 1, "x")}
	conflict.Conflict = &plan.Conflict{Columns: []uint32{9}, Set: plus(1)}
	garbage := write
	garbage.Rows = []plan.Row{{VShard: k.VShard, Key: []byte{1}, Tuple: []byte{0xff}}}
	for name, c := range map[string]struct {
		op   plan.Op
		code dberr.Code
	}{
		"projection beyond the columns":     {&plan.Scan{Source: isBeyond()}, dberr.Internal},
		"locking read beyond the columns":   {&plan.PointGet{Source: func() plan.Source { s := isBeyond(); s.Lock = plan.ForUpdate; return s }(), Keys: []plan.Key{k}}, dberr.Internal},
		"assignment beyond the columns":     {&plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: []plan.Assign{{Column: 2, Value: beyond}}}, Keys: []plan.Key{k}}, dberr.Internal},
		"bulk assignment beyond":            {&plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: []plan.Assign{{Column: 2, Value: beyond}}}}, dberr.Internal},
		"columns out of order":              {&plan.Scan{Source: unordered}, dberr.Internal},
		"fewer types than columns":          {&plan.Scan{Source: shorter}, dberr.Internal},
		"unknown column":                    {&plan.Scan{Source: unknown}, dberr.SchemaChanged},
		"returning an unknown column":       {&plan.PointInsert{Write: returning}, dberr.SchemaChanged},
		"conflict over an unknown column":   {&plan.PointInsert{Write: conflict}, dberr.SchemaChanged},
		"a tuple that is none":              {&plan.PointInsert{Write: garbage}, dberr.DataCorrupted},
		"bulk write by an unknown index":    {&plan.BulkDelete{Source: source(nil), Access: plan.Access{Index: 5}}, dberr.SchemaChanged},
		"read by an unknown index":          {&plan.IndexLookup{Source: source(nil), Index: 5}, dberr.SchemaChanged},
		"value into a table":                {&plan.KVPut{Table: table, Key: k, Value: []byte("x")}, dberr.WrongObjectType},
		"delete of a value in a table":      {&plan.KVDelete{Table: table, Key: k}, dberr.WrongObjectType},
		"keys of a table":                   {&plan.KVScan{Table: table}, dberr.WrongObjectType},
		"value of a table":                  {&plan.KVGet{Table: table, Key: k}, dberr.WrongObjectType},
		"removal of what the shard applied": {&plan.DropIndex{Collection: 0, Index: 1}, dberr.Internal},
		"removal of rows as an index":       {&plan.DropIndex{Collection: table.ID, Index: 0}, dberr.Internal},
		"removal of the last index":         {&plan.DropIndex{Collection: table.ID, Index: math.MaxUint32}, dberr.Internal},
		"removal of an index in use":        {&plan.DropIndex{Collection: table.ID, Index: 20001}, dberr.ObjectInUse},
		"truncation of the shard's own":     {&plan.Truncate{Table: plan.Table{}}, dberr.SchemaChanged},
		"truncation of an unknown table":    {&plan.Truncate{Table: plan.Table{ID: table.ID, Version: 9}}, dberr.SchemaChanged},
		"no operation":                      {&plan.Cancel{}, dberr.FeatureNotSupported},
	} {
		_, _, err := n.do(k.VShard, c.op)
		if code := dberr.CodeOf(err); err == nil || code != c.code {
			t.Errorf("%s: %v (%v), want %v", name, err, code, c.code)
		}
	}
	if t.Failed() {
		return
	}
	if err := n.add(1, 1); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1); v != 2 {
		t.Fatalf("got %d, want 2", v)
	}
	d := n.catalog.Current().ShardOf(k.VShard)
	if b, err := mvcc.GetSystem(n.state.DB, mvcc.AppendSystem(nil, d.ID, mvcc.SysApplied)); err != nil || b == nil {
		t.Fatalf("the applied position is gone: %v", err)
	}
}
