// Package sequence holds the logic that gateways share with the shard that stores a sequence: how
// one value follows another (Options), the sequence's position (State), a block of values allocated
// to a gateway (Range), and how long the gateway may use it (Leases).
//
// Values are allocated in ranges, outside of transactions. Each range is allocated only once, so a
// lost response leaves a gap. Only the newest range can be returned, which the State's Stamp
// verifies.
//
// setval, RESTART and ALTER SEQUENCE increment the Epoch, which invalidates all earlier ranges. A
// gateway does not learn of this at once, so it may use a range only for the length of a Lease and
// must then check the epoch again. The statement that starts a new epoch returns only after the
// leases of all other gateways have expired.
//
// Except for Leases, everything here is a pure function of its arguments, including the time.
//
// # Format of a State
//
// A State is encoded as a version byte (1), a byte that is 1 if Called is set and 0 otherwise, Last
// as a zigzag varint, and Epoch and Stamp as unsigned varints.
package sequence
