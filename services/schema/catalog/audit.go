package catalog

// AuditLevel determines which statements that access a table's rows are written to the audit log.
type AuditLevel string

// These are the audit levels. The broader of the table's level and the cluster's applies.
const (
	AuditNone   AuditLevel = ""
	AuditWrites AuditLevel = "writes"
	AuditAll    AuditLevel = "all"
)

// Covers reports whether a writing or read-only statement is logged at this level.
func (l AuditLevel) Covers(writes bool) bool { return l == AuditAll || writes && l == AuditWrites }

// AuditTable sets the audit level of a collection.
type AuditTable struct {
	Collection ID         `json:"collection"`
	Level      AuditLevel `json:"level,omitempty"`
}
