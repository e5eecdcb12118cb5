package raftlog

import (
	"slices"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Exists reports whether dir, on the default file system, contains a log or part of one. If it does
// not, Open creates a new log.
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

// Report holds the findings of Check.
type Report struct {
	Segments []SegmentReport
	Groups   []GroupReport
	// Torn is set if the log ends with a torn write, which the next Open would discard. A torn write
	// is not corruption.
	Torn *Recovery
	// Clean is true if the log was closed cleanly and has not been opened since.
	Clean bool
	// Damage lists all corruption that was found. It is empty if the log is intact.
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
	LiveBytes int64 // bytes of entries that have not been truncated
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

// Stable returns the value of a key in the group's stable store, or nil if the key is not set.
func (g *GroupReport) Stable(key string) []byte { return g.stable[key] }

// Check reads the log in dir without modifying it, and continues past corruption. It reports the
// groups as far as they could be replayed. The log must not be open. Check returns an error only if
// it cannot read the log. Corruption is listed in the Report.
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
