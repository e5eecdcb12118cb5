// Package protocol encodes and decodes the frames of NodeDB's native protocol, for clients and for
// the server. docs/reference/native.md specifies their meaning.
//
// A frame consists of a one-byte opcode, a four-byte big-endian length that counts itself and the
// body, and a MessagePack body. The body of Row is an array of values, and every other body is a
// map with string keys. Fields with zero values are omitted. Existing opcodes and fields never
// change, but new ones may be added. Clients skip unknown opcodes and fields, and servers reject
// them.
package protocol

import "encoding/binary"

// Version is the protocol version that Hello requests.
const Version = 1

// ALPN is the protocol's name in a TLS handshake.
const ALPN = "nodedb"

// Op is the opcode of a frame. 0x16 is reserved because a TLS handshake begins with that byte.
type Op byte

// These are the opcodes of requests.
const (
	Hello  Op = 0x01
	Proof  Op = 0x02
	Status Op = 0x03
	Ping   Op = 0x04
	// Cancel stops the request directly before it, if that request is still running. Both
	// requests get a Done.
	Cancel Op = 0x05

	Query   Op = 0x10
	Prepare Op = 0x11
	Execute Op = 0x12
	Forget  Op = 0x13

	Begin    Op = 0x20
	Commit   Op = 0x21
	Rollback Op = 0x22

	Get    Op = 0x30
	Put    Op = 0x31
	Insert Op = 0x32
	Patch  Op = 0x33
	Delete Op = 0x34
	List   Op = 0x35
	Batch  Op = 0x36
	Search Op = 0x37

	// These operations search a property graph. Like those above, they may be part of a Batch.
	Neighbors Op = 0x38
	Path      Op = 0x39

	// Ingest writes time-series points, outside any transaction.
	Ingest Op = 0x40

	// These requests manage subscriptions, whose events arrive in Events frames between requests.
	Subscribe   Op = 0x50
	Ack         Op = 0x51
	Unsubscribe Op = 0x52
)

// These are the opcodes of replies. The last reply to each request is exactly one Done.
const (
	Done     Op = 0x80
	Columns  Op = 0x81
	Row      Op = 0x82
	Complete Op = 0x83
	Notice   Op = 0x84
	Notify   Op = 0x85
	Events   Op = 0x86
)

// HeaderSize is the size of a frame header in bytes.
const HeaderSize = 5

// Open appends the header of a frame; Seal completes it.
func Open(dst []byte, op Op) []byte { return append(dst, byte(op), 0, 0, 0, 0) }

// Seal writes the length of a frame into its header.
func Seal(frame []byte) { binary.BigEndian.PutUint32(frame[1:], uint32(len(frame)-1)) }

// Header parses a frame header. The size is that of the body, and is negative if the header is
// invalid.
func Header(b []byte) (op Op, size int) {
	return Op(b[0]), int(int32(binary.BigEndian.Uint32(b[1:]))) - 4
}
