// Package grant authorizes statements about roles and privileges, and computes their effect on a
// catalog. It follows PostgreSQL 15, including its errors and notices.
//
// Everything here is a function of its arguments. A gateway calls Apply to get the notices and to
// fail early. The leader of the metadata group calls it again on the newest catalog and commits the
// records. ImpliedChanges updates ACLs when other changes create, alter or drop their objects.
//
// Package security decides what a role may do with rows.
package grant
