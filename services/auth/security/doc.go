// Package security makes authentication and authorization decisions.
//
// A process that makes such decisions has Registries, which hold the catalog's access information
// in a form that is fast to query. A Snapshot is an immutable copy of them, and answers privilege
// checks without locks or allocations. The package never changes the catalog and is independent of
// any protocol.
package security
