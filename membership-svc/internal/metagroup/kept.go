package metagroup

import (
	"fmt"

	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// These are the record kinds stored in State.Kept.
var (
	AuditEntries = catalog.NewKind("audit", func(e *audit.Entry) string { return NumberKey(e.Number) })
	AuditExtents = catalog.NewKind("audit extent", func(*AuditExtent) string { return "log" })
	Quarantine   = catalog.NewKind("quarantine", func(q *rpcclient.Quarantined) string { return NumberKey(q.Number) })
)

// NumberKey formats n as a key whose lexical order matches numeric order.
func NumberKey(n uint64) string { return fmt.Sprintf("%020d", n) }

// AuditExtent describes the range of entries that the audit log contains.
type AuditExtent struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Hash  string `json:"hash"`  // hash of the last entry
	Bytes int    `json:"bytes"` // total size of the entries' texts
}

// AuditExtent returns the extent of the audit log. Last is 0 while the log is empty.
func (s *State) AuditExtent() AuditExtent {
	if x := AuditExtents.Get(s.Kept, "log"); x != nil {
		return *x
	}
	return AuditExtent{First: 1}
}
