package wire

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// HeaderSize is the size of a frame header. The header holds, in little-endian order, the body
// length (u32), type (u8), flags (u8), method (u16) and request (u64).
const HeaderSize = 16

const (
	// MaxMessage is the maximum body size of a request, response or error.
	MaxMessage = 4 << 20
	// MaxRow is the maximum size of a row, including its key. A row must fit into one message.
	MaxRow = MaxMessage - 64<<10
	// MaxStatement is the maximum body size of a request to a gateway, which holds a statement's
	// text and its parameters.
	MaxStatement = 32 << 20
	// MaxPart is the maximum size of one part of a stream, such as a batch of rows or a catalog
	// snapshot. Senders split batches at a much smaller size, so only a single huge row comes close to
	// it.
	MaxPart = 64 << 20
	// MaxChunk is the longest body of one frame on a network. Longer bodies are sent in chunks, so
	// that frames of other requests can be interleaved.
	MaxChunk = 16 << 10
)

// FrameType is the type of a frame.
type FrameType uint8

// The frame types. Never renumber.
const (
	Request   FrameType = 1
	Response  FrameType = 2 // with FlagMore, one part of a streamed response
	Failure   FrameType = 3 // the response is an error
	Cancel    FrameType = 4 // the caller cancels; the body is an error with the reason
	GoAway    FrameType = 5 // the sender takes no more requests on this connection
	Credit    FrameType = 6 // the caller has consumed a part, so the next may be sent
	Hello     FrameType = 7 // the first frame of the control stream
	Heartbeat FrameType = 8 // shows that the sender is alive
	Waits     FrameType = 9 // the request is blocked and has released its capacity
)

// The flags of a frame.
const (
	// FlagMore marks a part of a stream. On a Cancel frame it means that a part was refused but the
	// request continues. On a GoAway frame it means that the sender still has requests in flight.
	FlagMore uint8 = 1
	// FlagChunk means that the body continues in the next frame of the same request.
	FlagChunk uint8 = 2
	// FlagDeadline means that a request's body begins with the milliseconds remaining until its
	// deadline, as a little-endian u32.
	FlagDeadline uint8 = 4
	// FlagDrain means that the sender of a GoAway is about to stop, and accepts no ordinary requests
	// on any connection.
	FlagDrain uint8 = 8
)

// Method identifies the operation that a request calls. Never renumber the methods.
type Method uint16

// The methods.
const (
	StorageExecute Method = 1
	// StorageReserved is StorageExecute for operations that renew or end transactions: Prepare,
	// Commit, Decide, Resolve, Renew and Release.
	StorageReserved Method = 2
	StorageShard    Method = 3 // ShardRequest
	StorageWaits    Method = 4 // LockWaits
	// StorageKeyspace is StorageExecute for operations that carry keyspace values, which may be
	// large.
	StorageKeyspace Method = 5

	MembershipWatch      Method = 16
	MembershipChange     Method = 17
	MembershipTimestamps Method = 18
	MembershipHorizon    Method = 19

	// These are the methods of rpcclient.SecurityAdmin.
	MembershipJobs       Method = 22
	MembershipCancelJob  Method = 23
	MembershipVersion    Method = 24
	MembershipDigest     Method = 25
	MembershipConfirm    Method = 26
	MembershipCheck      Method = 27
	MembershipQuarantine Method = 28
	MembershipAuditLog   Method = 29
	MembershipAudit      Method = 30

	GatewayDescribe      Method = 32
	GatewayExecute       Method = 33
	GatewayCopyData      Method = 34
	GatewayEnd           Method = 35
	GatewayClose         Method = 36
	GatewayCancel        Method = 37
	GatewayLeaderships   Method = 38 // Leaderships
	GatewayRenewSessions Method = 39 // SessionIDs; the response is empty
	GatewayKeyspace      Method = 40 // KeyspaceRequest; the response is raw bytes, in parts if it is large
	GatewayAwaitChanges  Method = 41 // ChangeWatches, also as the response

	RaftSend           Method = 48 // RaftAppend
	RaftSendChunk      Method = 49 // RaftChunk
	RaftRequestVote    Method = 50 // RaftVote
	RaftRequestPreVote Method = 51 // RaftVote
	RaftTimeoutNow     Method = 52 // AppendNumber: the group
	RaftHeartbeat      Method = 53 // RaftHeartbeats
	RaftConfirm        Method = 54 // AppendRaftNumbers: the groups
	RaftOffer          Method = 55 // RaftInstall
	RaftFetch          Method = 56 // AppendRaftNumbers: the group and the offer; the response is streamed
	RaftReport         Method = 57 // RaftOrphans

	SwimSend     Method = 64 // SwimMessage; the response is empty
	CatalogSeen  Method = 65 // AppendNumber: a catalog version; responds once the process has it
	ProcessCheck Method = 70 // the recovery check; the response is rpcclient.Repairs as JSON

	FrontendSessions           Method = 80 // empty; the response streams Activities
	FrontendInterrupt          Method = 81 // Interruption; the response is the number 1 if the session exists
	FrontendPost               Method = 82 // NotifyBatch; the response is empty
	GatewayStatementStats      Method = 83 // empty; the answer streams StatementStatsList
	GatewayResetStatementStats Method = 84 // StatsFilter; the response is empty
)

// Class identifies the pool of a connection's slots that a request uses.
type Class uint8

// The classes.
const (
	Ordinary Class = iota
	Reserved       // requests that must get through when ordinary capacity is exhausted
	Raft           // replication
	Snapshot       // Raft snapshot streams
	Classes        // the number of classes
)

// Class returns the class of requests of that method.
func (m Method) Class() Class {
	switch m {
	case StorageReserved, StorageShard, RaftRequestVote, RaftRequestPreVote, RaftTimeoutNow, RaftHeartbeat, RaftConfirm, SwimSend,
		GatewayLeaderships, GatewayRenewSessions, GatewayClose, GatewayCancel, CatalogSeen, MembershipVersion, FrontendPost:
		return Reserved
	case RaftSend, RaftSendChunk, RaftOffer, RaftReport:
		return Raft
	case RaftFetch:
		return Snapshot
	}
	return Ordinary
}

// OfSession reports whether a request belongs to a session for which the gateway holds state.
func (m Method) OfSession() bool { return m >= GatewayDescribe && m <= GatewayEnd }

// Executes reports whether a request is an ExecuteRequest.
func (m Method) Executes() bool {
	return m == StorageExecute || m == StorageReserved || m == StorageKeyspace
}

// MaxRequest returns the maximum body size of a request with this method.
func (m Method) MaxRequest() int {
	switch m {
	case GatewayDescribe, GatewayExecute, GatewayCopyData, FrontendPost, GatewayKeyspace, StorageKeyspace:
		return MaxStatement
	}
	return MaxMessage
}

// Header starts a frame.
type Header struct {
	Length  uint32
	Type    FrameType
	Flags   uint8
	Method  Method
	Request uint64
}

// Append appends the header's encoding.
func (h Header) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, h.Length)
	dst = append(dst, byte(h.Type), h.Flags)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(h.Method))
	return binary.LittleEndian.AppendUint64(dst, h.Request)
}

// DecodeHeader decodes a header and validates its length field, so that the body can be read
// safely.
func DecodeHeader(b []byte) (Header, error) {
	if len(b) < HeaderSize {
		return Header{}, malformedError("frame header of %d bytes", len(b))
	}
	h := Header{
		Length:  binary.LittleEndian.Uint32(b),
		Type:    FrameType(b[4]),
		Flags:   b[5],
		Method:  Method(binary.LittleEndian.Uint16(b[6:])),
		Request: binary.LittleEndian.Uint64(b[8:]),
	}
	limit := uint32(MaxMessage)
	switch {
	case h.Type == Response && h.Flags&FlagMore != 0:
		limit = MaxPart
	case h.Type == Request:
		limit = uint32(h.Method.MaxRequest())
	}
	if h.Type < Request || h.Type > Waits {
		return Header{}, malformedError("frame of unknown type %d", h.Type)
	}
	if h.Length > limit {
		return Header{}, malformedError("frame of %d bytes, more than %d", h.Length, limit)
	}
	return h, nil
}

// CheckSize returns an error if body is longer than limit.
func CheckSize(body []byte, limit int) error {
	if len(body) > limit {
		return dberr.New(dberr.ProgramLimitExceeded, "message of %d bytes exceeds the limit of %d", len(body), limit)
	}
	return nil
}

// CheckRow refuses a row that is larger than MaxRow.
func CheckRow(key, tuple []byte) error {
	if n := len(key) + len(tuple); n > MaxRow {
		return dberr.New(dberr.ProgramLimitExceeded, "row is too big: size %d, maximum size %d", n, MaxRow)
	}
	return nil
}

func malformedError(format string, args ...any) error {
	return dberr.New(dberr.ProtocolViolation, "malformed message: "+format, args...)
}
