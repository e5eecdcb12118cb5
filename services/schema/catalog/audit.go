package catalog

// AuditLevel says which statements over a table's rows go into the audit log.
type AuditLevel string

// The levels. Of a table's own and the cluster's the wider one counts.
const (
	AuditNone   AuditLevel = ""
	AuditWrites AuditLevel = "writes"
	AuditAll    AuditLevel = "all"
)

// Covers tells whether a statement that writes, or only reads, is logged.
func (l AuditLevel) Covers(writes bool) bool { return l == AuditAll || writes && l == AuditWrites }

// AuditTable sets the level of a collection.
type AuditTable struct {
	Collection ID         `json:"collection"`
	Level      AuditLevel `json:"level,omitempty"`
}
