// Package mux carries many calls at once over the byte streams of one connection.
//
// A Session is one end: it sends requests (Call) and answers those of the other
// end with its Handler. It opens no connections and knows no peers: package
// transport does, over QUIC.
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
//	                            <-         Waits: it takes no capacity from now on
//	                            <-         Response or Failure: the end
//
// The next part is not sent before Credit or Cancel: rpcclient.Conn promises that
// a sink's error reaches the very call that sent the part. Cancel without FlagMore
// asks the server to give up; every request that began is answered by exactly one
// Response without FlagMore or Failure, so that both ends know when a slot is free.
//
// # Streams
//
// Small carries what fits one frame, Bulk what does not, Snapshot all of the class
// of that name. A message stays on the stream that it began on, and once anything
// of a request went over Bulk the rest of its answer does too, so that nothing of
// it overtakes. Up to 16 messages alternate on a stream, chunk by chunk.
//
// # Limits
//
// The slots are the limit of requests in flight, by class: 1,024 ordinary, 128
// reserved, 256 raft, 4 snapshot. Callers wait for a free one as long as their
// context allows. An ordinary request that waits for others, or for a part of its answer to
// be taken, does not count for long, here and in the Gate (package capacity): its server
// says so with Waits, on Small, once, and it keeps its slot, of which there are 15,360 more
// for that. Waits may come behind the answer, and says nothing then. Each running request has a goroutine (idle ones are kept for
// reuse), so one that waits holds up nobody; all sessions of a process share a
// Gate on ordinary requests. Who is over a limit is answered Busy. Messages of
// several frames may take wire.MaxPart each and BufferLimit together, counted as
// bytes arrive.
//
// The goroutine that reads a stream never waits for anything but bytes. Whoever
// breaks these rules loses the connection.
//
// # The end
//
// GoAway says that its sender takes no more requests here. Each end then answers
// with its own GoAway and begins nothing either; FlagMore is absent from the one
// that follows the answer to its last request. With FlagDrain it concerns ordinary
// requests only, and its sender may still begin its own.
package mux
