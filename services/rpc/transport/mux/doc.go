// Package mux carries many calls at once over the byte streams of one connection.
//
// A Session is one end of a connection. It sends requests with Call, and handles the requests of the
// other end with its Handler. Package transport opens the connections, over QUIC, and keeps track of
// the peers.
//
// # Frames
//
// All integers are little endian. A frame is a wire.Header of 16 bytes and a body:
//
//	u32 length of the body, at most wire.MaxChunk + 4
//	u8  type
//	u8  flags
//	u16 method
//	u64 request: slot in the low 16 bits, above it a count of the slot's uses
//
// A body above wire.MaxChunk travels in several frames, all but the last with
// FlagChunk. The body of a request with FlagDeadline begins with the milliseconds
// that are left for it.
//
//	caller                                 server
//	Request                     ->
//	                            <-         Response with FlagMore: a part
//	Credit                      ->         the part was taken, or
//	Cancel with FlagMore        ->         the part was refused: body says why
//	                            <-         Waits: the request released its capacity
//	                            <-         Response or Failure: the end
//
// The server does not send the next part until it receives Credit or Cancel, because
// rpcclient.Conn guarantees that a sink's error is returned by the call that sent that
// part. Cancel without FlagMore cancels the whole request. Every request that was
// started gets exactly one final frame, either a Response without FlagMore or a
// Failure, so both ends know when its slot is free.
//
// # Streams
//
// The Small stream carries messages that fit into one frame, Bulk carries larger ones,
// and Snapshot carries all requests of the snapshot class. A message stays on the
// stream that it began on. Once any part of a request has used Bulk, the rest of its
// response does too, so that its frames stay in order. Up to 16 chunked messages are
// interleaved on a stream.
//
// # Limits
//
// Slots limit the in-flight requests of each class: 1,024 ordinary, 128 reserved, 256
// raft and 4 snapshot. A caller waits for a free slot until its context ends. All
// sessions of a process also share a Gate that limits ordinary requests. A request that
// exceeds a limit fails with Busy. A chunked message may use up to wire.MaxPart, and
// all of them together up to BufferLimit, counted as the bytes arrive.
//
// Each running request has its own goroutine, so a blocked request delays no other.
// Idle goroutines are reused. An ordinary request that is blocked by other requests, or
// by a caller that is slow to accept a part, soon stops counting against these limits
// (see package capacity). The server announces this once, with a Waits frame on Small.
// The request keeps its slot, and there are 15,360 extra slots for this purpose. A
// Waits frame that arrives after the response is ignored.
//
// The goroutine that reads a stream blocks only on that read. A peer that violates the
// protocol is disconnected.
//
// # Shutdown
//
// GoAway means that its sender accepts no more requests on this connection. The other
// end responds with its own GoAway, and neither end starts new requests. Each end sends
// a final GoAway without FlagMore once its last request has been answered. A GoAway
// with FlagDrain applies only to ordinary requests, and its sender may still start its
// own.
package mux
