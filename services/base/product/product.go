// Package product holds the version of NodeDB.
package product

// Version is the version of this release. Raise the minor number whenever a stored format
// or the protocol between processes changes; TestFormatsBelongToTheVersion in test/rules checks that.
const Version = "0.3.0"
