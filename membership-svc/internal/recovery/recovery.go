// Package recovery checks the catalog's consistency, both against its Raft log and between its
// records.
//
// A problem that makes the catalog unusable is returned as an error. A record that refers to a
// missing object is quarantined if it only grants access, or is a consumer group. Other dangling
// references are reported and left in place.
package recovery

import (
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Position checks that the catalog file is not ahead of the last entry of the log. last is 0 for an
// empty log. Package raftgroup detects a gap between the two, because it knows what was truncated.
func Position(applied, last uint64) error {
	if last != 0 && applied > last {
		return dberr.New(dberr.DataCorrupted, "the catalog has applied entry %d, but its log ends at %d", applied, last)
	}
	return nil
}

// CheckNode compares a process's name and start count with its catalog record. It describes the
// contradiction, or returns "" if there is none.
func CheckNode(s *metagroup.State, name string, starts uint64) string {
	nodes := s.Catalog.Nodes()
	switch known := s.Catalog.Node(name); {
	case known == nil && len(nodes) == 1 && nodes[0].Key == "": // a standalone server
		return fmt.Sprintf("it belongs to node %s, but the catalog belongs to node %s", name, nodes[0].Name)
	case known != nil && known.Epoch > starts:
		return fmt.Sprintf("it counts %d starts of %s, but the catalog counts %d", starts, name, known.Epoch)
	}
	return ""
}

// Report holds the findings of a check.
type Report struct {
	// Fatal lists the problems that make the catalog unusable. Dangling lists references to missing
	// objects.
	Fatal, Dangling []string
}

// Err combines the fatal findings into one error. It returns nil if there are none.
func (r *Report) Err() error {
	if len(r.Fatal) == 0 {
		return nil
	}
	return dberr.New(dberr.DataCorrupted, "the catalog contradicts itself: %s", strings.Join(r.Fatal, "; "))
}

func (r *Report) addFatal(format string, args ...any) {
	r.Fatal = append(r.Fatal, fmt.Sprintf(format, args...))
}

func (r *Report) addDangling(format string, args ...any) {
	r.Dangling = append(r.Dangling, fmt.Sprintf(format, args...))
}

// Check checks the records of the catalog against each other.
func Check(s *metagroup.State) *Report {
	r := &Report{}
	if err := catalog.CheckShards(s.Catalog.Shards()); err != nil {
		r.addFatal("%v", err)
	}
	for _, sh := range s.Catalog.Shards() {
		for _, n := range sh.Replicas {
			if s.Catalog.Node(n) == nil {
				r.addDangling("shard %d has a replica on node %q, which is not registered", sh.ID, n)
			}
		}
	}
	ids := map[catalog.ID]string{}
	names := map[[2]string]string{}
	existing := s.Catalog.Targets()
	for _, x := range catalog.Changes(nil, s.Catalog) {
		if id := x.ID(); id != 0 {
			r.checkID(s, ids, id, x.Kind+" "+x.Key)
		}
		r.checkReferences(s.Catalog, existing, x)
	}
	for _, c := range s.Catalog.AllCollections() {
		r.checkCollection(s, c, ids, names)
	}
	r.checkCapture(s.Catalog.Committed())
	for _, j := range s.JobList() {
		if s.Catalog.Collection(j.Collection) == nil {
			r.addDangling("schema change %d refers to collection %d, which no longer exists", j.ID, j.Collection)
		}
		if j.ID >= s.Counters.NextJob {
			r.addFatal("schema change %d has an ID that was never allocated", j.ID)
		}
	}
	return r
}

// checkReferences reports the missing owner and the missing targets of a record. It skips the targets
// that Quarantine repairs.
func (r *Report) checkReferences(s *catalog.Snapshot, existing catalog.Targets, x catalog.Record) {
	subject := x.Place()
	if e, ok := x.Entity(); ok {
		subject = fmt.Sprintf("%s %q", e.Type, e.Name)
		if e.Owner != "" && s.User(e.Owner) == nil {
			r.addDangling("%s (%d) belongs to %q, which does not exist", subject, e.ID, e.Owner)
		}
	}
	if x.MayBeQuarantined() {
		return
	}
	for _, d := range x.Dangling(existing) {
		if d.Part != "" {
			r.addDangling("%s %q of %s: %s", d.Part, d.PartName, subject, describeMissing(d))
		} else {
			r.addDangling("%s: %s", subject, describeMissing(d))
		}
	}
}

// checkID records an ID, and checks that it is unique and has been allocated.
func (r *Report) checkID(s *metagroup.State, ids map[catalog.ID]string, id catalog.ID, who string) {
	if other, ok := ids[id]; ok {
		r.addFatal("%s and %s have the same ID %d", other, who, id)
	}
	ids[id] = who
	if id >= s.Counters.NextID {
		r.addFatal("%s has ID %d, which was never allocated", who, id)
	}
}

func (r *Report) checkCollection(s *metagroup.State, c *catalog.Collection, ids map[catalog.ID]string, names map[[2]string]string) {
	who := fmt.Sprintf("collection %q (%d)", c.Name, c.ID)
	if c.Life == catalog.InUse {
		key := [2]string{c.Schema, c.Name}
		if other, ok := names[key]; ok {
			r.addFatal("%s and %s have the same name", other, who)
		}
		names[key] = who
	}
	if p := s.Catalog.Previous(c.ID); p != nil && p.Version >= c.Version {
		r.addFatal("%s has version %d after version %d", who, c.Version, p.Version)
	}
	var columns []uint32
	for _, col := range c.Columns {
		if slices.Contains(columns, col.ID) || col.ID == catalog.RowID || col.ID >= c.NextColumn {
			r.addFatal("%s: column %q has ID %d, which is duplicate or unallocated", who, col.Name, col.ID)
		}
		columns = append(columns, col.ID)
	}
	has := func(id uint32) bool { return id == catalog.RowID && c.HiddenKey || slices.Contains(columns, id) }
	if len(c.PrimaryKey) == 0 && !c.IsSequence() {
		r.addFatal("%s has no key", who)
	}
	for _, id := range c.PrimaryKey {
		if !has(id) {
			r.addFatal("%s: its key names column %d, which it does not have", who, id)
		}
	}
	for _, id := range c.PartitionBy {
		if !c.IsKey(id) {
			r.addFatal("%s is partitioned by column %d, which is not in its key", who, id)
		}
	}
	if !c.HiddenKey {
		// A table copy in progress shares only index IDs with its original.
		r.checkID(s, ids, c.PrimaryKeyID, "key of "+who)
	}
	for _, ix := range c.Indexes {
		for _, p := range ix.Parts {
			if p.Column != 0 && !has(p.Column) {
				r.addFatal("%s: index %q names column %d, which it does not have", who, ix.Name, p.Column)
			}
		}
		if ix.ID >= s.Counters.NextID {
			r.addFatal("%s: index %q has ID %d, which was never allocated", who, ix.Name, ix.ID)
		}
	}
}
