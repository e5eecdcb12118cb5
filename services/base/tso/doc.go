// Package tso defines the cluster's timestamps and fetches them from the timestamp oracle. A
// timestamp is the number of wall-clock microseconds since 2000-01-01 UTC, multiplied by Step. The
// 52 bits of microseconds last until 2142.
//
// Only the order of timestamps matters for transactions. AS OF SYSTEM TIME and the garbage
// collection of old versions use the wall-clock time that a timestamp contains.
package tso
