// Package wire holds the messages between processes and their codec: a header
// and a MessagePack array, one file a category.
//
// Messages are immutable once sent, since the loopback's direct mode hands over
// the sender's pointers. Decoding checks every length, count and depth before it
// allocates; what it returns is safe to use without further checks.
//
// # Form
//
// A frame is a Header and a body. A body is one MessagePack array: the fields of
// the message's form, an unexported struct beside its conversion, in order.
// Fields are only ever added at the end: an older reader skips what it does not
// know, and finds the zero value for what an older writer left out. testdata
// holds every message as each released version wrote it.
//
// Repeated and nested things travel as byte strings within that array, since
// reflection over many small elements is what costs: integers of a list as
// uvarints, types, values and batches in the forms of package value, expressions
// in that of package expr, lists with their count first. So MessagePack never
// nests deeper than one level, and a count is believed only as far as the bytes
// that came could fill it.
//
// An operation travels as its Kind and its own body.
package wire
