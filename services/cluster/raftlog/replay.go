package raftlog

import (
	"bytes"
	"fmt"
	"slices"
)

// replay rebuilds groups from records, in the order of the log.
type replay struct {
	groups map[uint64]*content
	// checkpoint is the progress of the current segment's checkpoint.
	checkpoint checkpoint
	// known is false until the first checkpoint is complete. That checkpoint initializes the groups,
	// and later checkpoints must agree with them.
	known bool
	seen  map[uint64]bool // groups in the current checkpoint
}

type checkpoint int

const (
	checkpointNone checkpoint = iota // no checkpoint has begun in this segment
	checkpointRuns
	checkpointDone
)

// content holds the entries and stable keys of one group.
type content struct {
	index  index
	stable map[string][]byte
}

func (c *content) empty() bool { return len(c.index.runs) == 0 && len(c.stable) == 0 }

func newReplay() *replay { return &replay{groups: make(map[uint64]*content)} }

// segment begins the replay of the next segment.
func (p *replay) segment() { p.checkpoint = checkpointNone }

func (p *replay) group(id uint64) *content {
	c := p.groups[id]
	if c == nil {
		c = &content{stable: make(map[string][]byte)}
		p.groups[id] = c
	}
	return c
}

// record applies one record. It returns a reason if the record is inconsistent with the log.
func (p *replay) record(s *segment, pos int64, size int, seq uint64, r *record) (reason string) {
	if p.checkpoint != checkpointDone {
		return p.checkpointRecord(r)
	}
	switch r.kind {
	case kindEntry:
		p.group(r.group).index.put(r.index, ref{seq: seq, term: r.term, seg: s, pos: uint32(pos), size: uint32(size)})
	case kindCopy:
		x := &p.group(r.group).index
		// A placeholder from a checkpoint has no segment and accepts any copy, because only live
		// entries are copied.
		if old := x.get(r.index); old != nil && (old.seg == nil || old.seq == r.original) {
			x.put(r.index, ref{seq: r.original, term: r.term, seg: s, pos: uint32(pos), size: uint32(size)})
		}
	case kindStable:
		p.group(r.group).stable[string(r.key)] = bytes.Clone(r.val)
	case kindDelete:
		p.group(r.group).index.remove(r.index, r.last)
	case kindDrop:
		p.group(r.group).index.remove(0, ^uint64(0))
		delete(p.groups, r.group)
	case kindBegin:
		p.checkpoint = checkpointRuns
		p.seen = make(map[uint64]bool)
	default:
		return "a checkpoint record appears outside a checkpoint"
	}
	return ""
}

// checkpointRecord handles the records from the beginning of a segment to the
// end of its checkpoint.
func (p *replay) checkpointRecord(r *record) (reason string) {
	if p.checkpoint == checkpointNone && r.kind != kindBegin {
		return "a segment does not begin with a checkpoint"
	}
	switch r.kind {
	case kindBegin:
		// Start over, because a crash may have interrupted an earlier checkpoint.
		p.checkpoint = checkpointRuns
		p.seen = make(map[uint64]bool)
		if !p.known {
			p.groups = make(map[uint64]*content)
		}
	case kindGroup:
		p.seen[r.group] = true
		if p.known {
			if c := p.groups[r.group]; c == nil || !slices.Equal(c.index.spans(), r.spans) {
				return "a checkpoint lists different entries than the preceding records"
			}
			return ""
		}
		x := &p.group(r.group).index
		for _, s := range r.spans {
			x.runs = append(x.runs, run{first: s.first, refs: make([]ref, s.last-s.first+1)})
			x.count += int(s.last - s.first + 1)
		}
	case kindStable:
		if p.known {
			if c := p.groups[r.group]; c == nil || !bytes.Equal(c.stable[string(r.key)], r.val) {
				return "a checkpoint has a different value for a stable key than the preceding records"
			}
			return ""
		}
		p.group(r.group).stable[string(r.key)] = bytes.Clone(r.val)
	case kindEnd:
		return p.checkpointEnd()
	default:
		return "a checkpoint contains a record that does not belong in a checkpoint"
	}
	return ""
}

func (p *replay) checkpointEnd() (reason string) {
	if p.known {
		for id, c := range p.groups {
			if !c.empty() && !p.seen[id] {
				return fmt.Sprintf("a checkpoint lacks group %d", id)
			}
		}
	}
	p.known, p.checkpoint, p.seen = true, checkpointDone, nil
	return ""
}

// missing returns the first entry that a checkpoint lists as live but that no segment contains.
func (p *replay) missing() (group, index uint64, found bool) {
	for id, c := range p.groups {
		for _, r := range c.index.runs {
			for i := range r.refs {
				if r.refs[i].seg == nil && (!found || id < group) {
					group, index, found = id, r.first+uint64(i), true
					break
				}
			}
		}
	}
	return group, index, found
}

// appendCheckpoint appends the records of a checkpoint of groups.
func appendCheckpoint(dst []byte, groups map[uint64]*content) (b []byte, records int) {
	dst = appendMark(dst, kindBegin)
	records = 1
	ids := make([]uint64, 0, len(groups))
	for id, c := range groups {
		if !c.empty() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for _, id := range ids {
		c := groups[id]
		dst = appendGroup(dst, id, c.index.spans())
		records++
		keys := make([]string, 0, len(c.stable))
		for k := range c.stable {
			keys = append(keys, k)
		}
		slices.Sort(keys)
		for _, k := range keys {
			dst = appendStable(dst, id, k, c.stable[k])
			records++
		}
	}
	return appendMark(dst, kindEnd), records + 1
}
