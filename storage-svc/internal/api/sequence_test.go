package api

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

var numbers = plan.Table{ID: 20200, Version: 1}

// sequenceNode starts a node with a sequence that counts from 1.
func sequenceNode(t *testing.T, disk vfs.FS) *node {
	n := start(t, disk, &oracle{}, patient)
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(&catalog.Collection{
		ID: numbers.ID, Version: 1, Schema: "public", Name: "numbers", Engine: catalog.Sequence,
		Sequence: &sequence.Options{Type: value.Int8, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1},
	}).Snapshot(3))
	return n
}

// ask returns the row that an operation on the sequence produces, with booleans as 0 and 1.
func (n *node) ask(op plan.Op) []int64 {
	n.t.Helper()
	_, rows, err := n.do(plan.SequenceVShard(numbers.ID), op)
	if err != nil {
		n.t.Fatalf("%T: %v", op, err)
	}
	var out []int64
	for _, row := range rows {
		for _, v := range row {
			switch {
			case v.Kind() != value.Bool:
				out = append(out, v.Int())
			case v.Bool():
				out = append(out, 1)
			default:
				out = append(out, 0)
			}
		}
	}
	return out
}

func TestSequences(t *testing.T) {
	disk := vfs.NewMem()
	n := sequenceNode(t, disk)
	for _, c := range []struct {
		name string
		op   plan.Op
		want []int64
	}{
		{"before the first value", &plan.ReadSequence{Table: numbers}, []int64{1, 0, 0, 0}},
		{"a range", &plan.DrawValues{Table: numbers, Gateway: "a", Count: 32}, []int64{1, 1, 32, 0, 1}},
		{"the next one", &plan.DrawValues{Table: numbers, Gateway: "a", Count: 8}, []int64{33, 1, 8, 0, 2}},
		{"its rest comes back", &plan.ReturnValues{Table: numbers, Unused: sequence.Unused{Stamp: 2, Last: 34, Called: true}}, nil},
		{"once", &plan.ReturnValues{Table: numbers, Unused: sequence.Unused{Stamp: 2, Last: 1, Called: true}}, nil},
		{"and is drawn again", &plan.DrawValues{Table: numbers, Gateway: "a", Count: 1}, []int64{35, 1, 1, 0, 4}},
		{"setval", &plan.SetSequence{Table: numbers, Gateway: "a", Last: 1000, Called: true}, nil},
		{"the current state", &plan.ReadSequence{Table: numbers, Gateway: "a"}, []int64{1000, 1, 1, 5}},
	} {
		if got := n.ask(c.op); !slices.Equal(got, c.want) {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
	_, _, err := n.do(cacheKey("k").VShard, &plan.KVGet{Table: numbers, Key: cacheKey("k")})
	if dberr.CodeOf(err) != dberr.WrongObjectType {
		t.Errorf("a sequence as keys and values: %v", err)
	}
	n.stop()

	n = sequenceNode(t, disk)
	defer n.stop()
	if got := n.ask(&plan.DrawValues{Table: numbers, Gateway: "a", Count: 1}); got[0] != 1001 {
		t.Errorf("after a restart %d comes next", got[0])
	}
}

// setval returns only after other gateways' leases on previously allocated values have expired.
func TestSetSequenceWaitsForLeases(t *testing.T) {
	n := sequenceNode(t, vfs.NewMem())
	defer n.stop()
	for _, c := range []struct {
		name string
		op   plan.Op
	}{
		{"what another has drawn", &plan.DrawValues{Table: numbers, Gateway: "b", Count: 32}},
		{"what another goes on with", &plan.ReadSequence{Table: numbers, Gateway: "b"}},
	} {
		began := time.Now()
		n.ask(c.op)
		n.ask(&plan.SetSequence{Table: numbers, Gateway: "a", Last: 10, Called: true})
		if took := time.Since(began); took < sequence.Lease {
			t.Errorf("%s: it took %v only", c.name, took)
		}
	}
}
