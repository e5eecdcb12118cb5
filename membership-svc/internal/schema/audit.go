package schema

import (
	"fmt"
	"strconv"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func (b *changeBuilder) auditTable(x *catalog.AuditTable) error {
	if err := checkAuditLevel(string(x.Level)); err != nil {
		return dberr.Wrap(err, dberr.InvalidParameterValue, "invalid audit level %q", x.Level)
	}
	c, err := b.idleCollection(x.Collection)
	if err == nil && x.Level != catalog.AuditNone {
		err = c.CheckFeature(catalog.FeatureAudit)
	}
	if err == nil {
		b.putRecord(catalog.Collections.Put(nextVersion(c, func(n *catalog.Collection) { n.Audit = x.Level })))
	}
	return err
}

func checkAuditLevel(v string) error {
	if l := catalog.AuditLevel(v); l != catalog.AuditNone && !l.Covers(true) {
		return fmt.Errorf("the level must be empty, %q or %q", catalog.AuditWrites, catalog.AuditAll)
	}
	return nil
}

func checkAuditKeep(v string) error {
	if n, err := strconv.ParseUint(v, 10, 64); err != nil || n < audit.MinKeep || n > audit.MaxKeep {
		return fmt.Errorf("the number of entries must be from %d to %d", audit.MinKeep, audit.MaxKeep)
	}
	return nil
}

// Undoable returns the jobs of a change if all of them can still be rolled back.
func (st *Started) Undoable() []uint64 {
	for _, r := range st.Records {
		if j, ok := r.Value.(*metagroup.Job); ok {
			if steps, _ := Steps(j); len(steps) > 0 && steps[0].Final {
				return nil
			}
		}
	}
	return st.Jobs
}
