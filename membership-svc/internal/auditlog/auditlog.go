// Package auditlog builds the records that append to the metadata group's audit log, and reads that
// log.
//
// Its functions are pure. Their records go into the same Raft entry as the change that they
// describe, so both become durable together. Package services/auth/audit defines the format of
// audit entries.
package auditlog

import (
	"slices"
	"strconv"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/schema/catalog"
)

// maxTrimmed is the maximum number of old entries that one append removes.
const maxTrimmed = 1000

// Append returns the records that add an event to the log of s and remove the entries that exceed
// the retention limits.
func Append(s *metagroup.State, now time.Time, e audit.Event) (records []metagroup.Record) {
	e.Time = now
	x, text, keep := s.AuditExtent(), e.Text(), maxEntries(s)
	x.Last++
	x.Bytes += len(text)
	for ; x.First < x.Last && (x.Last-x.First >= keep || x.Bytes > audit.MaxBytes) && len(records) < maxTrimmed; x.First++ {
		key := metagroup.NumberKey(x.First)
		if old := metagroup.AuditEntries.Get(s.Kept, key); old != nil {
			x.Bytes -= len(old.Text)
		}
		records = append(records, metagroup.AuditEntries.Drop(key))
	}
	entry := &audit.Entry{Number: x.Last, First: x.First, Text: text, Previous: x.Hash}
	entry.Hash = entry.Sum()
	x.Hash = entry.Hash
	return append(records, metagroup.AuditEntries.Put(entry), metagroup.AuditExtents.Put(&x))
}

func maxEntries(s *metagroup.State) uint64 {
	v, _ := s.Catalog.Committed().Setting(audit.KeepSetting)
	if n, err := strconv.ParseUint(v, 10, 64); err == nil {
		return n
	}
	return audit.DefaultKeep
}

// Began returns the records that log the start of a change. course holds the records that the
// change will put in the catalog unless its jobs are rolled back.
func Began(s *metagroup.State, now time.Time, c *catalog.Change, course []metagroup.Record, jobs []uint64) []metagroup.Record {
	e := audit.Event{Actions: describeActions(s.Catalog, course), Jobs: jobs}
	if d := c.Drafted; d != nil {
		e.Statement = d.Text
		if d.By != nil {
			e.User, e.SessionUser, e.Address = d.By.User, d.By.SessionUser, d.By.Address
		}
		if d.Draft.ID != (catalog.DraftID{}) {
			e.Txn, e.Step = d.Draft.ID.Key(), d.Number
		}
	}
	return Append(s, now, e)
}

// JobEnded returns the records which log that a job has passed its point of no return or is being
// rolled back.
func JobEnded(s *metagroup.State, now time.Time, job uint64, how audit.Outcome) []metagroup.Record {
	return Append(s, now, audit.Event{Jobs: []uint64{job}, Ends: how})
}

// DraftEnded returns the records which log that a transaction's DDL after the savepoint mark was
// committed or rolled back.
func DraftEnded(s *metagroup.State, now time.Time, id catalog.DraftID, mark int, committed bool) []metagroup.Record {
	if catalog.Drafts.Get(s.Catalog, id.Key()) == nil {
		return nil
	}
	e := audit.Event{Txn: id.Key(), Step: mark, Ends: audit.RolledBack}
	if committed {
		e.Ends = audit.Done
	}
	return Append(s, now, e)
}

// Newest returns audit entries, the newest first. It implements rpcclient.SecurityAdmin.AuditLog.
func Newest(s *metagroup.State, limit int) []*audit.Entry {
	x := s.AuditExtent()
	if limit <= 0 { // Return every stored entry, even those outside the extent.
		all := metagroup.AuditEntries.All(s.Kept)
		if x.Last > 0 && (len(all) == 0 || all[len(all)-1].Number < x.Last) {
			all = append(all, &audit.Entry{Number: x.Last})
		}
		slices.Reverse(all)
		return all
	}
	var some []*audit.Entry
	for n := x.Last; n >= max(x.First, 1) && limit > 0; n-- {
		if e := metagroup.AuditEntries.Get(s.Kept, metagroup.NumberKey(n)); e != nil {
			if some = append(some, e); e.Event().Ends == "" {
				limit--
			}
		}
	}
	return some
}

// Verify checks the hash chain, and checks that it ends at the head that the group has recorded.
func Verify(s *metagroup.State) error {
	all, x := Newest(s, 0), s.AuditExtent()
	slices.Reverse(all)
	_, err := audit.Verify(all, audit.Head{Number: x.Last, Hash: x.Hash})
	return err
}
