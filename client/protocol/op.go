// Package protocol has the frames of NodeDB's native protocol, for clients and for the
// server. docs/reference/native.md says what they mean.
//
// A frame is one byte of opcode, four bytes of length (big-endian, of themselves and the
// body), and a body of MessagePack: an array of values for Row, else a map whose keys are
// strings. A field that has its zero value is left out. Opcodes and fields never change;
// new ones may come. Clients skip those that they do not know, and servers refuse them.
package protocol

import "encoding/binary"

// Version is what Hello asks for.
const Version = 1

// ALPN names the protocol in a handshake of TLS.
const ALPN = "nodedb"

// Op says what a frame is. 0x16 is none: TLS begins with it.
type Op byte

// Requests.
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

	// Ingest writes time-series points, outside any transaction.
	Ingest Op = 0x40
)

// Replies. Each request gets one Done, behind all else that it yields.
const (
	Done     Op = 0x80
	Columns  Op = 0x81
	Row      Op = 0x82
	Complete Op = 0x83
	Notice   Op = 0x84
	Notify   Op = 0x85
)

// HeaderSize is what a frame has before its body.
const HeaderSize = 5

// Open appends the header of a frame; Seal completes it.
func Open(dst []byte, op Op) []byte { return append(dst, byte(op), 0, 0, 0, 0) }

// Seal writes the length of a frame into its header.
func Seal(frame []byte) { binary.BigEndian.PutUint32(frame[1:], uint32(len(frame)-1)) }

// Header reads a header; size is that of the body, negative if the header is none.
func Header(b []byte) (op Op, size int) {
	return Op(b[0]), int(int32(binary.BigEndian.Uint32(b[1:]))) - 4
}
