package raftlog

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/length"
)

// fill writes n entries of size bytes to group id, from index first on.
func fill(t testing.TB, l *Log, id, first uint64, n, size int) {
	t.Helper()
	for i := range uint64(n) {
		e := &raft.Log{Index: first + i, Term: 1, Type: raft.LogCommand, Data: make([]byte, size)}
		for k := range e.Data {
			e.Data[k] = byte(first + i + uint64(k))
		}
		if err := l.Group(id).StoreLog(e); err != nil {
			t.Fatal(err)
		}
	}
}

func open(t testing.TB, fs vfs.FS, size int64) *Log {
	t.Helper()
	l, err := Open("/log", Options{FS: fs, SegmentSize: size})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// recycledLog creates a closed log of small recycled segments, so that stale batches follow the
// current ones.
func recycledLog(t testing.TB, fs vfs.FS) {
	t.Helper()
	l := open(t, fs, minSegment)
	next := uint64(1)
	for l.Stats().Recycled < 2 {
		fill(t, l, 1, next, 40, 900)
		next += 40
		if err := l.Group(1).DeleteRange(1, next-10); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Group(2).Set([]byte("CurrentTerm"), []byte("7")); err != nil {
		t.Fatal(err)
	}
	fill(t, l, 2, 1, 3, 100)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// damaged is a file in which the test temporarily corrupts one byte.
type damaged struct {
	t    testing.TB
	fs   vfs.FS
	path string
	data []byte
}

func load(t testing.TB, fs vfs.FS, path string) *damaged {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return &damaged{t, fs, path, b}
}

func (d *damaged) set(off int, b byte) {
	d.t.Helper()
	f, err := d.fs.OpenReadWrite(d.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{b}, int64(off)); err != nil {
		d.t.Fatal(err)
	}
}

// check flips a byte, scans the log, and restores the byte. The scan must report corruption in that
// file, near the flipped byte.
func (d *damaged) check(off int, flip byte) {
	d.t.Helper()
	d.set(off, d.data[off]^flip)
	defer d.set(off, d.data[off])
	s := &scan{fs: d.fs, dir: "/log"}
	s.run(false)
	s.close()
	if s.err != nil {
		d.t.Fatalf("%s, byte %d: %v", d.path, off, s.err)
	}
	if len(s.damage) == 0 {
		d.t.Fatalf("%s: byte %d was changed by %#x, and the log is sound", d.path, off, flip)
	}
	e := s.damage[0]
	if e.File != d.path {
		d.t.Fatalf("%s, byte %d: got damage in another file: %v", d.path, off, e)
	}
	if e.Offset > int64(off) || e.Offset < int64(off)-16*block {
		d.t.Fatalf("%s, byte %d: got another place: %v", d.path, off, e)
	}
}

// sample returns random file offsets that are on average step bytes apart, plus every offset in
// [from, to).
func (d *damaged) sample(rng *rand.Rand, step, from, to int) []int {
	var offs []int
	for off := rng.IntN(step); off < len(d.data); off += 1 + rng.IntN(2*step-1) {
		if off < from || off >= to {
			offs = append(offs, off)
		}
	}
	for off := from; off < min(to, len(d.data)); off++ {
		offs = append(offs, off)
	}
	return offs
}

func segments(t testing.TB, fs vfs.FS) []string {
	t.Helper()
	names, err := fs.List("/log")
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, n := range names {
		if strings.HasSuffix(n, ".seg") {
			paths = append(paths, fs.PathJoin("/log", n))
		}
	}
	return paths
}

func TestEveryByteOfClosedLogIsCovered(t *testing.T) {
	length.Long(t)
	fs := vfs.NewMem()
	recycledLog(t, fs)
	paths := append(segments(t, fs), "/log/state")
	rng := rand.New(rand.NewPCG(1, 2))
	for _, p := range paths {
		d := load(t, fs, p)
		for _, off := range d.sample(rng, sparse(5, 50), 0, headerSize) {
			d.check(off, byte(1+rng.IntN(255)))
		}
		t.Logf("%s: %d bytes", p, len(d.data))
	}
	open(t, fs, minSegment).Close() // the log opens again, so the flips caused the failures
}

func TestOpenNamesTheDamagedEntry(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 1<<20)
	fill(t, l, 5, 1, 20, 100)
	at := *l.groups[5].content.index.get(9)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	d := load(t, fs, at.seg.path)
	d.set(int(at.pos)+70, d.data[at.pos+70]^4)
	_, err := Open("/log", Options{FS: fs})
	var e *CorruptionError
	if !errors.As(err, &e) {
		t.Fatalf("got %v, want a CorruptionError", err)
	}
	if e.File != at.seg.path || e.Offset != int64(at.pos) || e.Group != 5 || e.Index != 9 {
		t.Errorf("got %+v, want %s, offset %d, group 5, index 9", e, at.seg.path, at.pos)
	}
	if dberr.CodeOf(err) != dberr.DataCorrupted || !errors.Is(err, dberr.DataCorrupted) {
		t.Errorf("got code %v, want %v", dberr.CodeOf(err), dberr.DataCorrupted)
	}
	if d, ok := dberr.As(fmt.Errorf("start: %w", err)); !ok || d.Hint == "" {
		t.Errorf("got %+v, want an error with advice", d)
	}
}

func TestFullSegmentsRefuseChangedBytes(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 256<<10)
	fill(t, l, 1, 1, 1500, 700)
	fill(t, l, 2, 1, 100, 10)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(3, 4))
	var files []*damaged
	for _, p := range segments(t, fs) {
		files = append(files, load(t, fs, p))
	}
	n := 1000
	if testing.Short() {
		n = 100
	}
	for range n {
		d := files[rng.IntN(len(files))]
		d.check(rng.IntN(len(d.data)), byte(1+rng.IntN(255)))
	}
}

// After a crash, only the bytes of the last write may differ. A change anywhere else is still
// corruption.
func TestUnfinishedWriteIsCutAndNothingElse(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 256<<10)
	fill(t, l, 1, 1, 30, 300)
	fill(t, l, 1, 31, 1, 9000) // the last batch, which spans several blocks
	end, last := l.commit.pos, l.groups[1].content.index.get(31).pos-batchHeader
	path := l.commit.active.path
	size := int(l.commit.active.size)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := writeState(fs, "/log", state{active: 1}); err != nil { // as after a crash
		t.Fatal(err)
	}
	d := load(t, fs, path)
	for _, off := range []int{int(last), int(last) + 10, int(last) + 20, int(last) + 31, int(last) + 5000, int(end) - 1} {
		d.set(off, d.data[off]^0x55)
		s := &scan{fs: fs, dir: "/log"}
		s.run(false)
		s.close()
		d.set(off, d.data[off])
		if len(s.damage) > 0 || s.torn == nil || s.torn.Offset != int64(last) {
			t.Errorf("byte %d in the last batch: got damage %v, torn %+v, want it cut at %d", off, s.damage, s.torn, last)
		}
	}
	for _, off := range []int{0, 80, block, int(dataStart(int64(size))), int(last) - 1} {
		d.check(off, 0x55)
	}
	// No write can have reached this far past the last batch.
	d.check(size-1, 0x55)
	// Recovery clears and reports a torn batch, and the batch never reappears.
	d.set(int(last)+5000, d.data[int(last)+5000]^1)
	l = open(t, fs, 256<<10)
	if r := l.Recovered(); r == nil || r.File != path || r.Offset != int64(last) {
		t.Errorf("got recovery %+v, want one at %d of %s", r, last, path)
	}
	if got, _ := l.Group(1).LastIndex(); got != 30 {
		t.Errorf("last index after the cut: got %d, want 30", got)
	}
	fill(t, l, 1, 31, 5, 100)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, fs, 256<<10)
	if r := l.Recovered(); r != nil {
		t.Errorf("second open: got recovery %+v, want none", r)
	}
	if got, _ := l.Group(1).LastIndex(); got != 35 {
		t.Errorf("last index: got %d, want 35", got)
	}
	l.Close()
}

func TestMissingFilesAreNoticed(t *testing.T) {
	for name, remove := range map[string]func(paths []string) string{
		"the newest segment": func(p []string) string { return p[len(p)-1] },
		"the oldest segment": func(p []string) string { return p[0] },
		"one between":        func(p []string) string { return p[1] },
		"the state file":     func([]string) string { return "/log/state" },
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			l := open(t, fs, minSegment)
			fill(t, l, 1, 1, 200, 900)
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			paths := segments(t, fs)
			slices.Sort(paths)
			gone := remove(paths)
			if err := fs.Remove(gone); err != nil {
				t.Fatal(err)
			}
			_, err := Open("/log", Options{FS: fs, SegmentSize: minSegment})
			var e *CorruptionError
			if !errors.As(err, &e) || e.File != gone {
				t.Errorf("got %v, want damage that names %s", err, gone)
			}
			r, err := Check(fs, "/log")
			if err != nil || len(r.Damage) == 0 {
				t.Errorf("check: got %+v, %v, want damage", r, err)
			}
		})
	}
}

func TestNewerFormatIsRefusedClearly(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 256<<10)
	fill(t, l, 1, 1, 3, 10)
	path := l.commit.active.path
	l.Close()
	d := load(t, fs, path)
	b := append([]byte(nil), d.data[:block]...)
	le.PutUint32(b[8:], 9)
	le.PutUint32(b[72:], checksum(b[:72]))
	for i, c := range b {
		d.set(i, c)
	}
	_, err := Open("/log", Options{FS: fs})
	if dberr.CodeOf(err) != dberr.FeatureNotSupported || !strings.Contains(err.Error(), "version 9") {
		t.Errorf("got %v, want a refusal of format version 9", err)
	}
}

// After a crash, each changed byte is either reported as corruption or lies within reach of the
// last write. In the second case exactly that write is discarded.
func TestEveryByteOfCrashedLogIsCovered(t *testing.T) {
	length.Long(t)
	fs := vfs.NewMem()
	recycledLog(t, fs)
	l := open(t, fs, minSegment)
	fill(t, l, 1, 10_000, 1, 50)
	last := int64(l.groups[1].content.index.get(10_000).pos) - batchHeader
	end, path, id := l.commit.pos, l.commit.active.path, l.commit.active.id
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := writeState(fs, "/log", state{active: id}); err != nil {
		t.Fatal(err)
	}
	d := load(t, fs, path)
	rng := rand.New(rand.NewPCG(5, 6))
	cut := 0
	for _, off := range d.sample(rng, sparse(3, 20), int(last), int(end)) {
		d.set(off, d.data[off]^byte(1+rng.IntN(255)))
		s := &scan{fs: fs, dir: "/log"}
		s.run(false)
		s.close()
		d.set(off, d.data[off])
		switch {
		case len(s.damage) > 0:
			if e := s.damage[0]; e.File != path || e.Offset > int64(off) {
				t.Fatalf("byte %d: got another place: %v", off, e)
			}
		case s.torn == nil:
			t.Fatalf("byte %d was changed, and the log is sound", off)
		case int64(off) < last || int64(off) < end && s.torn.Offset != last || int64(off) >= end && s.torn.Offset != end:
			t.Fatalf("byte %d was changed, and the log was cut at %d; the last batch is [%d, %d)", off, s.torn.Offset, last, end)
		default:
			cut++
		}
	}
	if cut == 0 {
		t.Error("nothing was cut, not even in the last batch")
	}
}
