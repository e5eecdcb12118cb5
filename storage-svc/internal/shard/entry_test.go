package shard

import (
	"bytes"
	"testing"

	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// An oversized entry is split into parts that reassemble into the same operations. If a part is
// missing or out of order, the entry is discarded.
func TestPartsOfAnEntry(t *testing.T) {
	h := entry.Header{Run: state.LeaderEpoch{Term: 3, ID: 1}, Number: 7, Epoch: 1, MaxTS: 9}
	ops := bytes.Repeat([]byte("0123456789"), 100)
	data := append(h.Append(nil), ops...)
	if whole := h.Proposals(data, len(data)); len(whole) != 1 || !bytes.Equal(whole[0], data) {
		t.Fatalf("an entry that fits goes out as %d proposals", len(whole))
	}
	proposed := h.Proposals(data, 300)
	if len(proposed) < 4 {
		t.Fatalf("%d parts of an entry of %d bytes, at most 300 each", len(proposed), len(data))
	}
	feed := func(p *parts, which ...int) (ok, whole bool) {
		for _, i := range which {
			if len(proposed[i]) > 300 {
				t.Fatalf("part %d has %d bytes", i, len(proposed[i]))
			}
			got, piece, err := entry.DecodeHeader(proposed[i])
			if err != nil {
				t.Fatal(err)
			}
			if got.Run != h.Run || got.Number != h.Number || got.MaxTS != h.MaxTS {
				t.Fatalf("part %d says %+v", i, got)
			}
			ok, whole = p.add(got, piece, 0)
		}
		return ok, whole
	}
	all := make([]int, len(proposed))
	for i := range all {
		all[i] = i
	}
	var p parts
	if ok, whole := feed(&p, all...); !ok || !whole || !bytes.Equal(p.ops, ops) {
		t.Fatalf("all parts: %v, %v, %d bytes", ok, whole, len(p.ops))
	}
	p = parts{}
	if ok, _ := feed(&p, 1, 2); ok || p.hasPending() {
		t.Fatal("parts without the first were taken")
	}
	if ok, _ := feed(&p, 0, 2); ok || p.hasPending() {
		t.Fatal("a missing part was not detected")
	}
	if ok, whole := feed(&p, append([]int{0, 1}, all...)...); !ok || !whole || !bytes.Equal(p.ops, ops) {
		t.Fatal("an entry that restarts at part 0 is incomplete")
	}
}
