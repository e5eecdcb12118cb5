package jsonb

import (
	"context"
	"testing"

	"nodedb.internal/services/sql/value"
)

// This check would take minutes if it compared all pairs of elements.
func TestLongDocumentsAreComparedAsSets(t *testing.T) {
	const n = 1 << 18
	flat, nested := longJSON(t, n, false), longJSON(t, n, true)
	for _, j := range []value.Node{flat, nested} {
		if ok, err := Contains(t.Context(), j, j); !ok || err != nil {
			t.Errorf("JSONContains: %t, %v", ok, err)
		}
	}
}

// longJSON returns the array [0, 1, ...], or [[0], [1], ...] if nested is set.
func longJSON(t *testing.T, n int64, nested bool) value.Node {
	t.Helper()
	var x value.JSONBuilder
	x.BeginArray()
	for i := range n {
		if nested {
			x.BeginArray()
		}
		x.Int(i)
		if nested {
			x.End()
		}
	}
	x.End()
	j, err := x.Done()
	if err != nil {
		t.Fatal(err)
	}
	return value.JSONRoot(j)
}

// A containment check that cannot use a set compares all pairs, but stops when its context is
// canceled.
func TestNestedArraysEndWithTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var x value.JSONBuilder
	x.BeginArray()
	for i := range int64(1 << 16) {
		x.BeginArray()
		x.Int(i)
		x.Int(-i - 1)
		x.End()
	}
	x.End()
	pairs, err := x.Done()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Contains(ctx, value.JSONRoot(pairs), longJSON(t, 1<<16, true)); err == nil {
		t.Error("the search ignored its canceled context")
	}
}
