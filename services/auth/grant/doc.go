// Package grant works out what statements about roles and privileges do to a catalog, and who may
// run them: as PostgreSQL 15 does, with its errors and notices.
//
// Everything here is a function of its arguments. A gateway calls Apply for the notices, and to
// refuse early; the leader of the metadata group calls it again over what is newest, and keeps the
// records. Along has ACLs follow what other changes do to their objects.
//
// What a role may do with rows is not decided here, but by package security.
package grant
