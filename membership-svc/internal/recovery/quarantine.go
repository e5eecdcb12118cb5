package recovery

import (
	"encoding/json"
	"fmt"
	"time"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// maxQuarantined and quarantinedBytes limit the records that one entry quarantines. The size limit
// is approximate.
const (
	maxQuarantined   = 256
	quarantinedBytes = metagroup.MaxEntry / 4
)

// Quarantine returns the records that quarantine one batch of the dangling records in s,
// together with the quarantine items. It returns no records if nothing dangles. A record that
// uncommitted DDL has locked is skipped until that transaction ends.
func Quarantine(s *metagroup.State, now time.Time) (records []metagroup.Record, aside []*rpcclient.Quarantined, err error) {
	committed := s.Catalog.Committed()
	there, size := committed.Targets(), 0
	number := uint64(len(metagroup.Quarantine.All(s.Kept)))
	var e audit.Event
	for _, r := range catalog.Changes(nil, committed) {
		dangling := r.Dangling(there)
		if len(dangling) == 0 || !r.MayBeQuarantined() || catalog.RecordLocks.Get(s.Catalog, r.Place()) != nil {
			continue
		}
		value, err := json.Marshal(r.Displayed().Value)
		if err != nil {
			return nil, nil, fmt.Errorf("encode record %s: %w", r.Place(), err)
		}
		number++
		q := &rpcclient.Quarantined{Number: number, Time: now.UTC(), Subject: r.Place(), Problem: describeMissing(dangling[0]), Value: value}
		records = append(records, metagroup.Quarantine.Put(q), r.WithoutDangling(there))
		aside, e.Actions = append(aside, q), append(e.Actions, "quarantine "+r.Place())
		if size += len(value); len(aside) == maxQuarantined || size > quarantinedBytes {
			break
		}
	}
	if len(aside) > 0 {
		records = append(records, auditlog.Append(s, now, e)...)
	}
	return records, aside, nil
}

// describeMissing says which target of a dangling dependency does not exist.
func describeMissing(d catalog.Dependency) string {
	if d.On.Class == catalog.RoleTarget {
		return fmt.Sprintf("role %d does not exist", d.On.ID)
	}
	return "its " + d.As + " does not exist"
}
