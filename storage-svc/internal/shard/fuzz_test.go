package shard

import (
	"bytes"
	"testing"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// Arbitrary bytes are either rejected or decoded into an entry that can be encoded again.
func FuzzEntry(f *testing.F) {
	e := entry.Header{Run: state.LeaderEpoch{Term: 3, ID: 1}, Number: 7, Epoch: 1, MaxTS: 99}.Append(nil)
	f.Add(entry.AppendDelete(entry.AppendSet(e, []byte("key"), []byte("value")), []byte("gone")))
	f.Add(entry.AppendOutcome(e, [16]byte{1}, []byte("value")))
	f.Add(entry.AppendDeleteRange(e, []byte("a"), []byte("b")))
	area := mvcc.SpillArea{Shard: 1, Number: 2}
	lower, upper := area.Bounds()
	f.Add(entry.AppendMove(e, lower, upper, 2, 77, []uint32{3, 4}))
	f.Fuzz(func(t *testing.T, data []byte) {
		h, ops, err := entry.DecodeHeader(data)
		if err != nil {
			return
		}
		again := h.Append(nil)
		for len(ops) > 0 {
			kind, key, val, rest, err := entry.NextOp(ops)
			if err != nil {
				return
			}
			switch kind {
			case entry.OpSet:
				again = entry.AppendSet(again, key, val)
			case entry.OpDelete:
				again = entry.AppendDelete(again, key)
			case entry.OpDeleteRange:
				again = entry.AppendDeleteRange(again, key, val)
			case entry.OpMove:
				at := len(again)
				again = entry.AppendSet(again, key, val)
				again[at] = entry.OpMove
			case entry.OpOutcome:
				again = entry.AppendOutcome(again, [16]byte(key), val)
			}
			if len(rest) >= len(ops) {
				t.Fatal("no progress")
			}
			ops = rest
		}
		if h2, _, err := entry.DecodeHeader(again); err != nil || h2 != h {
			t.Fatalf("header %+v becomes %+v, %v", h, h2, err)
		}
	})
}

func FuzzMark(f *testing.F) {
	f.Add(appendMark(nil, 5, 77, []intent{
		{prefix: []byte("row"), val: mvcc.AppendValue(nil, 5, []byte("tuple")), versioned: true},
		{prefix: []byte("locked")},
	}))
	f.Fuzz(func(t *testing.T, data []byte) {
		anchor, minCommit, ws, err := decodeMark(data)
		if err != nil {
			return
		}
		a2, m2, ws2, err := decodeMark(appendMark(nil, anchor, minCommit, ws))
		if err != nil || a2 != anchor || m2 != minCommit || len(ws2) != len(ws) {
			t.Fatalf("a prepare record does not survive a round trip: %v", err)
		}
		for i := range ws {
			if !bytes.Equal(ws[i].prefix, ws2[i].prefix) || !bytes.Equal(ws[i].val, ws2[i].val) || ws[i].versioned != ws2[i].versioned {
				t.Fatalf("intent %d does not survive a round trip", i)
			}
		}
	})
}

// Arbitrary bytes are either rejected or decoded into a move that stays within the area that it
// names.
func FuzzMove(f *testing.F) {
	area := mvcc.SpillArea{Shard: 1, Number: 2}
	lower, upper := area.Bounds()
	_, key, val, _, err := entry.NextOp(entry.AppendMove(nil, lower, upper, 2, 77, []uint32{3, 4}))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(key, val)
	f.Fuzz(func(t *testing.T, key, val []byte) {
		a, upper, err := entry.DecodeMove(1, key, val)
		if err != nil {
			return
		}
		_, k2, v2, _, err := entry.NextOp(entry.AppendMove(nil, key, upper, a.Number, a.Commit, a.Limits))
		if err != nil || !bytes.Equal(key, k2) {
			t.Fatalf("a move of %x becomes one of %x: %v", key, k2, err)
		}
		if _, _, err := entry.DecodeMove(1, k2, v2); err != nil {
			t.Fatalf("a move does not survive a round trip: %v", err)
		}
	})
}

func FuzzArea(f *testing.F) {
	f.Add(appendArea(nil, areaCommitted, plan.TxnID{1}, 77, []uint32{3, 4}))
	f.Fuzz(func(t *testing.T, data []byte) {
		state, id, commit, limits, err := decodeArea(data)
		if err == nil && !bytes.Equal(appendArea(nil, state, id, commit, limits), data) {
			t.Fatal("the state of an area does not survive a round trip")
		}
	})
}

func FuzzRecord(f *testing.F) {
	f.Add(appendRecord(nil, 9, 10, []uint16{1, 2}))
	f.Fuzz(func(t *testing.T, data []byte) {
		commit, at, parts, err := decodeRecord(data)
		if err == nil && !bytes.Equal(appendRecord(nil, commit, at, parts), data) {
			t.Fatal("a commit record does not survive a round trip")
		}
	})
}

// An entry is applied only directly after the state that it was evaluated against.
func TestEntriesFollow(t *testing.T) {
	at := state.Applied{Run: state.LeaderEpoch{Term: 5, ID: 2}, Number: 3, Epoch: 1}
	for name, c := range map[string]struct {
		h       entry.Header
		logTerm uint64
		want    bool
	}{
		"the next of the run":                    {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 2}, Number: 4, Epoch: 1}, 5, true},
		"one that was applied":                   {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 2}, Number: 3, Epoch: 1}, 5, false},
		"one after a gap":                        {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 2}, Number: 5, Epoch: 1}, 5, false},
		"the first of the next run":              {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 3}, Number: 1, Epoch: 1}, 5, true},
		"the second of the next run":             {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 3}, Number: 2, Epoch: 1}, 5, false},
		"the first of an earlier run":            {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 1}, Number: 1, Epoch: 1}, 5, false},
		"the first of the next term":             {entry.Header{Run: state.LeaderEpoch{Term: 6, ID: 1}, Number: 1, Epoch: 1}, 6, true},
		"evaluated in a term, appended in later": {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 2}, Number: 4, Epoch: 1}, 6, false},
		"of another epoch":                       {entry.Header{Run: state.LeaderEpoch{Term: 5, ID: 2}, Number: 4, Epoch: 2}, 5, false},
	} {
		if got := c.h.Follows(at, c.logTerm); got != c.want {
			t.Errorf("%s: follows = %v, want %v", name, got, c.want)
		}
	}
}

// Arbitrary bytes are either rejected or decoded into an outcome that survives a round trip.
func FuzzOutcome(f *testing.F) {
	rows := value.NewBatch([]value.Type{value.Of(value.Int8)}, 1)
	rows.AppendRow([]value.Value{value.NewInt(value.Int8, 7)})
	for _, o := range []saved{
		{sequence: 1 << 32, affected: 3},
		{sequence: 2<<32 + 1, aborted: true},
		{sequence: 5, affected: 1, rows: rows},
	} {
		f.Add(o.appendEncoded(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		o, err := decodeOutcome(data)
		if err != nil {
			return
		}
		again, err := decodeOutcome(o.appendEncoded(nil))
		if err != nil || again.sequence != o.sequence || again.aborted != o.aborted || again.affected != o.affected || (again.rows == nil) != (o.rows == nil) {
			t.Fatalf("%+v becomes %+v, %v", o, again, err)
		}
	})
}
