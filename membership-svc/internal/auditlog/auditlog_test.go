package auditlog

import (
	"errors"
	"slices"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func logOf(entries int, keep string) *metagroup.State {
	s := &metagroup.State{Catalog: catalog.Edit(nil).PutSetting(audit.KeepSetting, keep).Snapshot(1), Kept: new(catalog.Snapshot)}
	for range entries {
		s = s.After(Append(s, time.Unix(0, 0), audit.Event{User: "ada"}))
	}
	return s
}

func TestRetentionKeepsTheChainVerifiable(t *testing.T) {
	s := logOf(250, "100")
	all, x := Newest(s, 0), s.AuditExtent()
	if len(all) != 100 || all[0].Number != 250 || x.First != 151 || x.Bytes != 100*len(all[0].Text) {
		t.Errorf("%d entries are kept: %+v", len(all), x)
	}
	if err := Verify(s); err != nil {
		t.Error(err)
	}
	if s.Catalog.Version != 1 || s.Catalog.Len() != 1 {
		t.Error("the audit log leaks into the followers' catalog")
	}
	x.Bytes += audit.MaxBytes - 50*len(all[0].Text)
	s = s.After([]metagroup.Record{metagroup.AuditExtents.Put(&x)})
	if s = s.After(Append(s, time.Unix(0, 0), audit.Event{User: "ada"})); len(Newest(s, 0)) != 50 || Verify(s) != nil {
		t.Errorf("with space for 50 entries, the log keeps %d: %v", len(Newest(s, 0)), Verify(s))
	}
}

// A forged record is detectable from the log's own output, without a separately saved head.
func TestAForgedRecordBreaksTheChain(t *testing.T) {
	sound := logOf(110, "100")
	for _, n := range []uint64{5, 11, 60, 110, 111} {
		forged := []metagroup.Record{metagroup.AuditEntries.Put(&audit.Entry{Number: n, Text: "{}"})}
		if key := metagroup.NumberKey(n); metagroup.AuditEntries.Get(sound.Kept, key) != nil {
			forged = append(forged, metagroup.AuditEntries.Drop(key))
		}
		for _, r := range forged {
			s := sound.After([]metagroup.Record{r})
			all := Newest(s, 0)
			slices.Reverse(all)
			if _, err := audit.Verify(all, audit.Head{}); !errors.Is(err, dberr.DataCorrupted) || Verify(s) == nil {
				t.Errorf("%v: got %v", r, err)
			}
		}
	}
}
