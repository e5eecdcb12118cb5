// Package wire defines the messages between processes and their encoding, which is a
// header followed by a MessagePack array. Each file covers one category of messages.
//
// Messages are immutable once sent, because the direct mode of the loopback transport passes the
// sender's pointers to the receiver. Decoding checks every length, count and depth before it
// allocates, so a decoded message is safe to use without further checks.
//
// # Form
//
// A frame is a Header and a body. The body is one MessagePack array that holds the
// fields of the message's form in order. A form is an unexported struct that is
// declared next to its conversion functions. New fields are added only at the end. An
// older reader skips unknown fields, and a newer reader sees zero values for fields
// that an older writer omitted. The testdata directory holds every message as each
// released version wrote it.
//
// Repeated and nested values are packed into byte strings within that array, because
// reflection over many small elements is slow. Integers are uvarints, lists start with
// their count, types, values and batches use the encodings of package value, and
// expressions use that of package expr. MessagePack therefore never nests deeper than
// one level. A count is accepted only if the remaining bytes could hold that many
// elements.
//
// An operation travels as its Kind and its own body.
package wire
