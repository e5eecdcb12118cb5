package raftlog

import (
	"slices"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Exists tells whether there is a log in dir, whole or not, on the machine's own
// filesystem. Where there is none Open makes one.
func Exists(dir string) (bool, error) {
	ids, err := segmentIDs(vfs.Default, dir)
	if oserror.IsNotExist(err) {
		return false, nil
	}
	if err != nil || len(ids) > 0 {
		return err == nil, err
	}
	info, err := vfs.Default.Stat(vfs.Default.PathJoin(dir, stateName))
	if oserror.IsNotExist(err) {
		return false, nil
	}
	return err == nil && !info.IsDir(), err
}

// Report is what Check found.
type Report struct {
	Segments []SegmentReport
	Groups   []GroupReport
	// Torn is set if the log ends with an unfinished batch, which the next Open
	// would cut off. That is no damage.
	Torn *Recovery
	// Clean tells that the log was closed, and not used since.
	Clean bool
	// Damage lists every damage; empty means that the log is sound.
	Damage []*CorruptionError
}

// SegmentReport describes one segment file.
type SegmentReport struct {
	File      string
	ID        uint64
	Size      int64
	Used      int64 // bytes of header, table and batches
	Batches   int
	Records   int
	FirstSeq  uint64
	LastSeq   uint64
	LiveBytes int64 // of entries that are not truncated
}

// GroupReport describes one group.
type GroupReport struct {
	ID          uint64
	First, Last uint64
	Entries     int
	Bytes       int64
	StableKeys  int

	stable map[string][]byte
}

// Stable returns the value of a stable key, nil if there is none.
func (g *GroupReport) Stable(key string) []byte { return g.stable[key] }

// Check reads the log in dir without changing it, and goes on behind damage.
// Groups are reported as far as they are known. The log must not be open. The
// error is for what keeps it from reading; what is wrong with the log is in the
// Report.
func Check(fs vfs.FS, dir string) (*Report, error) {
	s := &scan{fs: fs, dir: dir, all: true}
	s.run(false)
	defer s.close()
	if s.err != nil {
		return nil, s.err
	}
	r := &Report{Segments: s.reports, Torn: s.torn, Damage: s.damage, Clean: s.state != nil && s.state.clean}
	for i := range r.Segments {
		for _, seg := range s.segs {
			if seg.id == r.Segments[i].ID {
				r.Segments[i].LiveBytes = seg.live.Load()
			}
		}
	}
	for id, c := range s.groups {
		r.Groups = append(r.Groups, GroupReport{
			ID: id, First: c.index.first(), Last: c.index.last(),
			Entries: c.index.count, Bytes: c.index.bytes, StableKeys: len(c.stable), stable: c.stable,
		})
	}
	slices.SortFunc(r.Groups, func(a, b GroupReport) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return r, nil
}
