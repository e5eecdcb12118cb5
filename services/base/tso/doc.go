// Package tso says what a timestamp of the cluster is: microseconds of the wall
// clock since 2000-01-01 UTC, times Step. 52 bits of microseconds last until
// 2142.
//
// Only the order of timestamps matters; nothing but AS OF SYSTEM TIME and the
// removal of old versions looks at the time inside.
package tso
