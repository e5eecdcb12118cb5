// Package sequence is what gateways and the shard that keeps a sequence agree on:
// which value follows which (Options), where the sequence stands (State), what a
// gateway takes of it at once (Range), and how long it may use that (Leases).
//
// Values are drawn in ranges, outside of transactions, and each range is drawn once:
// what is lost on its way leaves a gap. Only the newest range can be given back, as the
// State's Stamp proves. setval, RESTART and ALTER SEQUENCE raise the Epoch. Ranges of
// an older one are worth nothing, which their holders may not know: so a range is good
// for a Lease, then its holder asks for the epoch again, and a new epoch is made known
// when the leases of the others are over.
//
// Everything here is a pure function of its arguments, time included, but for Leases.
//
// # Format of a State
//
// A byte for the version, 1; a byte that is 1 if Last was drawn, else 0; Last as a
// zigzag varint; Epoch and Stamp as varints.
package sequence
