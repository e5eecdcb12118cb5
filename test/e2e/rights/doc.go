// Package rights tests who may do what, from outside: at every door, and at storage.
//
// Its matrix has a row for each kind of statement and of operation, and fails where one is missing.
package rights
