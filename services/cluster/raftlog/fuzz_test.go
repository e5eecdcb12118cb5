package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// FuzzRecord decodes arbitrary bytes and checks that valid entries survive a round trip.
func FuzzRecord(f *testing.F) {
	f.Add(appendEntry(nil, 7, &raft.Log{Index: 3, Term: 2, Data: []byte("data"), Extensions: []byte("x")}))
	f.Add(appendCopy(nil, 7, &raft.Log{Index: 3, Term: 2, Type: raft.LogNoop}, 99))
	f.Add(appendStable(nil, 7, "CurrentTerm", []byte{1}))
	f.Add(appendDelete(nil, 7, 1, 9))
	f.Add(appendGroup(nil, 7, []span{{1, 4}, {9, 9}}))
	f.Add(appendDrop(nil, 7))
	f.Add(appendMark(nil, kindBegin))
	f.Fuzz(func(t *testing.T, b []byte) {
		if body, size, ok := frame(b); ok {
			if size > len(b) || len(body) > size {
				t.Fatalf("got a record of %d bytes with a body of %d in %d", size, len(body), len(b))
			}
		}
		r, reason := decode(b)
		if reason != "" || r.kind != kindEntry && r.kind != kindCopy {
			return
		}
		var l raft.Log
		r.fill(&l)
		again := appendEntryKind(nil, r.kind, r.group, &l, r.original)
		body, _, ok := frame(again)
		if !ok {
			t.Fatal("an encoded record cannot be decoded")
		}
		back, reason := decode(body)
		if reason != "" || back.index != r.index || back.term != r.term || string(back.data) != string(r.data) || string(back.ext) != string(r.ext) {
			t.Fatalf("got %+v (%s), want %+v", back, reason, r)
		}
	})
}

// FuzzSegment opens a log whose only segment has arbitrary bytes after a valid header. It fixes up
// the batch checksum so that the records are decoded.
func FuzzSegment(f *testing.F) {
	f.Add([]byte{}, uint16(0))
	ck, n := appendCheckpoint(nil, nil)
	f.Add(ck, uint16(n))
	f.Add(appendEntry(ck, 1, &raft.Log{Index: 1, Term: 1, Data: []byte("x")}), uint16(n+1))
	f.Add(appendDelete(appendEntry(ck, 1, &raft.Log{Index: 1, Term: 1}), 1, 0, 1<<60), uint16(n+2))
	f.Fuzz(func(t *testing.T, records []byte, count uint16) {
		fs := vfs.NewMem()
		size := int64(minSegment)
		b := append(make([]byte, batchHeader), records...)
		for len(b)%8 != 0 {
			b = append(b, 0)
		}
		if int64(len(b)) > size-dataStart(size) {
			return
		}
		s := &segment{table: zeroTable(size)}
		s.header = header{id: 1, salt: 5, first: 1, size: size, unit: int(size), tableCRC: checksum(s.table)}
		file := append(s.header.encode(), s.table...)
		sealBatch(b, int(count), 5, 1)
		file = append(file, b...)
		file = append(file, make([]byte, size-int64(len(file)))...)
		if err := fs.MkdirAll("/log", 0o755); err != nil {
			t.Fatal(err)
		}
		w, err := fs.Create("/log/"+segmentName(1), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(file); err != nil {
			t.Fatal(err)
		}
		w.Close()
		if err := writeState(fs, "/log", state{active: 1}); err != nil {
			t.Fatal(err)
		}
		report, err := Check(fs, "/log")
		if err != nil {
			t.Fatal(err)
		}
		l, err := Open("/log", Options{FS: fs, SegmentSize: minSegment})
		if (err == nil) != (len(report.Damage) == 0) {
			t.Fatalf("open: %v; check: %v", err, report.Damage)
		}
		if err == nil {
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
