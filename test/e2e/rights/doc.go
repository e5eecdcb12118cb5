// Package rights tests authentication and privileges end to end, on every protocol and at the
// storage service.
//
// Its privilege matrix has a row for each kind of statement and operation, and a test fails if a
// row is missing.
package rights
