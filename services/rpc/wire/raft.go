package wire

import (
	"encoding/binary"
	"slices"
)

const (
	// MaxRaftTransfer is the maximum size of a body that is sent in chunks. It has room for one Raft
	// log entry and the message that contains it.
	MaxRaftTransfer = 32 << 20
	// MaxRaftGroups is the maximum number of groups in one message.
	MaxRaftGroups = 4096
)

// RaftEntry is an entry of a group's log.
type RaftEntry struct {
	Index, Term      uint64
	Type             uint8
	AppendedAt       int64 // Unix time in ns, 0 if unknown
	Data, Extensions []byte
}

// RaftAppend asks a follower to append entries after PrevIndex. The sender is the leader.
type RaftAppend struct {
	Group               uint64
	Term                uint64
	PrevIndex, PrevTerm uint64
	Commit              uint64
	// Stream identifies a pipeline, and Sequence orders its messages starting from 0. Stream is 0
	// for a message outside a pipeline.
	Stream, Sequence uint64
	Entries          []RaftEntry
}

type raftAppendForm struct {
	Group, Term, PrevIndex, PrevTerm, Commit, Stream, Sequence uint64
	Entries                                                    []byte
}

// Append appends the message's encoding.
func (m *RaftAppend) Append(dst []byte) []byte {
	size := 16
	for i := range m.Entries {
		size += 40 + len(m.Entries[i].Data) + len(m.Entries[i].Extensions)
	}
	entries := make([]byte, 0, size)
	if len(m.Entries) > 0 {
		entries = appendList(entries, m.Entries, appendEntry)
	}
	return marshal(slices.Grow(dst, len(entries)+64), &raftAppendForm{
		m.Group, m.Term, m.PrevIndex, m.PrevTerm, m.Commit, m.Stream, m.Sequence, entries,
	})
}

func appendEntry(dst []byte, e RaftEntry) []byte {
	dst = binary.AppendUvarint(dst, e.Index)
	dst = binary.AppendUvarint(dst, e.Term)
	dst = append(dst, e.Type)
	dst = binary.AppendVarint(dst, e.AppendedAt)
	dst = appendOptional(dst, e.Data)
	return appendOptional(dst, e.Extensions)
}

func readEntry(r *reader) RaftEntry {
	return RaftEntry{Index: r.Uvarint(), Term: r.Uvarint(), Type: r.Byte(), AppendedAt: r.Varint(), Data: r.readOptionalBytes(), Extensions: r.readOptionalBytes()}
}

// DecodeRaftAppend decodes the output of Append. The entries share memory with each
// other, and none with b.
func DecodeRaftAppend(b []byte) (*RaftAppend, error) {
	var w raftAppendForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	entries, err := unpackList(w.Entries, 6, readEntry)
	if err != nil {
		return nil, err
	}
	for i := range entries {
		if entries[i].Index != w.PrevIndex+uint64(i)+1 {
			return nil, malformedError("entry %d follows entry %d", entries[i].Index, w.PrevIndex+uint64(i))
		}
	}
	return &RaftAppend{w.Group, w.Term, w.PrevIndex, w.PrevTerm, w.Commit, w.Stream, w.Sequence, entries}, nil
}

// RaftAppended is the response to RaftAppend.
type RaftAppended struct {
	Term, LastIndex    uint64
	Success, NoBackoff bool
	Unknown            bool // the group is absent or cannot respond; ignore the other fields
}

type raftAppendedForm struct {
	Term, LastIndex uint64
	Flags           uint8
}

const (
	flagSuccess = 1 << iota
	flagNoBackoff
	flagUnknown
)

func (m *RaftAppended) flags() (f uint8) {
	for i, set := range []bool{m.Success, m.NoBackoff, m.Unknown} {
		if set {
			f |= 1 << i
		}
	}
	return f
}

func raftAppended(term, last uint64, flags uint8) RaftAppended {
	return RaftAppended{term, last, flags&flagSuccess != 0, flags&flagNoBackoff != 0, flags&flagUnknown != 0}
}

// Append appends the message's encoding.
func (m *RaftAppended) Append(dst []byte) []byte {
	return marshal(dst, &raftAppendedForm{m.Term, m.LastIndex, m.flags()})
}

// DecodeRaftAppended decodes the output of Append.
func DecodeRaftAppended(b []byte) (*RaftAppended, error) {
	var w raftAppendedForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	m := raftAppended(w.Term, w.LastIndex, w.Flags)
	return &m, nil
}

// RaftChunk is a piece of a RaftAppend that is too long for one message. The pieces are sent in order.
// The response to the last piece is a RaftAppended, and the other responses are empty.
type RaftChunk struct {
	Transfer     uint64 // transfer ID, assigned by the sender
	Size, Offset uint64
	Data         []byte
}

type raftChunkForm struct {
	Transfer, Size, Offset uint64
	Data                   []byte
}

// Append appends the message's encoding.
func (m *RaftChunk) Append(dst []byte) []byte {
	return marshal(dst, &raftChunkForm{m.Transfer, m.Size, m.Offset, m.Data})
}

// DecodeRaftChunk decodes the output of Append.
func DecodeRaftChunk(b []byte) (*RaftChunk, error) {
	var w raftChunkForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	if w.Size > MaxRaftTransfer || w.Offset > w.Size || len(w.Data) == 0 || uint64(len(w.Data)) > w.Size-w.Offset {
		return nil, malformedError("%d bytes at %d of %d", len(w.Data), w.Offset, w.Size)
	}
	return &RaftChunk{w.Transfer, w.Size, w.Offset, w.Data}, nil
}

// RaftVote requests a vote (RaftRequestVote) or a pre-vote (RaftRequestPreVote).
type RaftVote struct {
	Group, Term         uint64
	LastIndex, LastTerm uint64
	Handover            bool // the campaign is for a leadership transfer
}

type raftVoteForm struct {
	Group, Term, LastIndex, LastTerm uint64
	Handover                         bool
}

// Append appends the message's encoding.
func (m *RaftVote) Append(dst []byte) []byte {
	return marshal(dst, &raftVoteForm{m.Group, m.Term, m.LastIndex, m.LastTerm, m.Handover})
}

// DecodeRaftVote decodes the output of Append.
func DecodeRaftVote(b []byte) (*RaftVote, error) {
	var w raftVoteForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return &RaftVote{w.Group, w.Term, w.LastIndex, w.LastTerm, w.Handover}, nil
}

// RaftVoted is the response to RaftVote and to RaftInstall. For RaftInstall, Granted means that the
// snapshot was installed.
type RaftVoted struct {
	Term    uint64
	Granted bool
}

type raftVotedForm struct {
	Term    uint64
	Granted bool
}

// Append appends the message's encoding.
func (m *RaftVoted) Append(dst []byte) []byte { return marshal(dst, &raftVotedForm{m.Term, m.Granted}) }

// DecodeRaftVoted decodes the output of Append.
func DecodeRaftVoted(b []byte) (*RaftVoted, error) {
	var w raftVotedForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return &RaftVoted{w.Term, w.Granted}, nil
}

// RaftHeartbeats carries the heartbeats of many groups that the sender leads. If Idle is set, it
// instead carries appends without entries, which report each group's commit index.
type RaftHeartbeats struct {
	Idle       bool
	Heartbeats []RaftGroupHeartbeat
}

// RaftGroupHeartbeat is the message of one group. The last three fields are as in RaftAppend, and
// are 0 in a heartbeat.
type RaftGroupHeartbeat struct {
	Group, Term                 uint64
	PrevIndex, PrevTerm, Commit uint64
}

type raftBeatsForm struct {
	Idle       bool
	Heartbeats []byte
}

// Append appends the message's encoding.
func (m *RaftHeartbeats) Append(dst []byte) []byte {
	return marshal(dst, &raftBeatsForm{m.Idle, packList(m.Heartbeats, func(dst []byte, b RaftGroupHeartbeat) []byte {
		for _, u := range []uint64{b.Group, b.Term, b.PrevIndex, b.PrevTerm, b.Commit} {
			dst = binary.AppendUvarint(dst, u)
		}
		return dst
	})})
}

// DecodeRaftHeartbeats decodes the output of Append.
func DecodeRaftHeartbeats(b []byte) (*RaftHeartbeats, error) {
	var w raftBeatsForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	beats, err := unpackList(w.Heartbeats, 5, func(r *reader) RaftGroupHeartbeat {
		return RaftGroupHeartbeat{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()}
	})
	if err == nil && len(beats) > MaxRaftGroups {
		err = malformedError("beats of %d groups", len(beats))
	}
	return &RaftHeartbeats{w.Idle, beats}, err
}

type listOfForm struct{ List []byte }

// AppendRaftResponses appends the form of the answers to RaftHeartbeats, in its order.
func AppendRaftResponses(dst []byte, as []RaftAppended) []byte {
	return marshal(dst, &listOfForm{packList(as, func(dst []byte, a RaftAppended) []byte {
		dst = binary.AppendUvarint(dst, a.Term)
		dst = binary.AppendUvarint(dst, a.LastIndex)
		return append(dst, a.flags())
	})})
}

// DecodeRaftResponses decodes the output of AppendRaftResponses.
func DecodeRaftResponses(b []byte) ([]RaftAppended, error) {
	var w listOfForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return unpackList(w.List, 3, func(r *reader) RaftAppended { return raftAppended(r.Uvarint(), r.Uvarint(), r.Byte()) })
}

// RaftConfirmation is a member's response for one group of a RaftConfirm request.
type RaftConfirmation struct {
	Term uint64 // 0 if the process is not a member
	// Committed is the leader's commit index. It is 0 if the member is not the leader, or if the
	// leader and the requester do not form a quorum.
	Committed uint64
}

// AppendRaftConfirmations appends the encoding of the responses to a RaftConfirm, in the order of
// the request.
func AppendRaftConfirmations(dst []byte, ss []RaftConfirmation) []byte {
	return marshal(dst, &listOfForm{packList(ss, func(dst []byte, s RaftConfirmation) []byte {
		return binary.AppendUvarint(binary.AppendUvarint(dst, s.Term), s.Committed)
	})})
}

// DecodeRaftConfirmations decodes the output of AppendRaftConfirmations.
func DecodeRaftConfirmations(b []byte) ([]RaftConfirmation, error) {
	var w listOfForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	ss, err := unpackList(w.List, 2, func(r *reader) RaftConfirmation { return RaftConfirmation{r.Uvarint(), r.Uvarint()} })
	if err == nil && len(ss) > MaxRaftGroups {
		err = malformedError("%d groups", len(ss))
	}
	return ss, err
}

// AppendRaftNumbers appends the encoding of a list of numbers, such as the groups of a RaftConfirm.
func AppendRaftNumbers(dst []byte, us []uint64) []byte {
	return marshal(dst, &listOfForm{packList(us, binary.AppendUvarint)})
}

// DecodeRaftNumbers decodes the output of AppendRaftNumbers.
func DecodeRaftNumbers(b []byte) ([]uint64, error) {
	var w listOfForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	us, err := unpackList(w.List, 1, (*reader).Uvarint)
	if err == nil && len(us) > MaxRaftGroups {
		err = malformedError("%d groups", len(us))
	}
	return us, err
}

// RaftInstall offers a snapshot to a follower. The follower fetches it with RaftFetch, and responds
// with a RaftVoted once it has the snapshot.
type RaftInstall struct {
	Group, Term         uint64
	Offer               uint64 // offer ID, assigned by the sender
	Version             int64
	LastIndex, LastTerm uint64
	Configuration       []byte
	ConfigurationIndex  uint64
	Size                int64
}

type raftInstallForm struct {
	Group, Term, Offer  uint64
	Version             int64
	LastIndex, LastTerm uint64
	Configuration       []byte
	ConfigurationIndex  uint64
	Size                int64
}

// Append appends the message's encoding.
func (m *RaftInstall) Append(dst []byte) []byte {
	f := raftInstallForm(*m)
	return marshal(dst, &f)
}

// DecodeRaftInstall decodes the output of Append.
func DecodeRaftInstall(b []byte) (*RaftInstall, error) {
	var w raftInstallForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	if w.Size < 0 {
		return nil, malformedError("a snapshot of %d bytes", w.Size)
	}
	m := RaftInstall(w)
	return &m, nil
}

// RaftPiece is one part of the response to RaftFetch.
type RaftPiece struct {
	Offset uint64
	Data   []byte
}

type raftPieceForm struct {
	Offset uint64
	Data   []byte
}

// Append appends the message's encoding.
func (m *RaftPiece) Append(dst []byte) []byte {
	return marshal(slices.Grow(dst, len(m.Data)+32), &raftPieceForm{m.Offset, m.Data})
}

// DecodeRaftPiece decodes the output of Append.
func DecodeRaftPiece(b []byte) (*RaftPiece, error) {
	var w raftPieceForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return &RaftPiece{w.Offset, w.Data}, nil
}

// RaftFetched ends the response to RaftFetch. It holds the total size and the CRC-64 (ECMA) of all
// pieces.
type RaftFetched struct{ Size, CRC uint64 }

type raftFetchedForm struct{ Size, CRC uint64 }

// Append appends the message's encoding.
func (m *RaftFetched) Append(dst []byte) []byte {
	return marshal(dst, &raftFetchedForm{m.Size, m.CRC})
}

// DecodeRaftFetched decodes the output of Append.
func DecodeRaftFetched(b []byte) (*RaftFetched, error) {
	var w raftFetchedForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return &RaftFetched{w.Size, w.CRC}, nil
}

// RaftOrphans lists the groups for which the sender has no responsive leader, with the end of the
// sender's log for each. It replaces the sender's previous report.
type RaftOrphans struct{ Groups []RaftOrphan }

// RaftOrphan is one leaderless group in RaftOrphans.
type RaftOrphan struct{ Group, LastIndex, LastTerm uint64 }

// Append appends the message's encoding.
func (m *RaftOrphans) Append(dst []byte) []byte {
	return marshal(dst, &listOfForm{packList(m.Groups, func(dst []byte, o RaftOrphan) []byte {
		dst = binary.AppendUvarint(dst, o.Group)
		dst = binary.AppendUvarint(dst, o.LastIndex)
		return binary.AppendUvarint(dst, o.LastTerm)
	})})
}

// DecodeRaftOrphans decodes the output of Append.
func DecodeRaftOrphans(b []byte) (*RaftOrphans, error) {
	var w listOfForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	groups, err := unpackList(w.List, 3, func(r *reader) RaftOrphan { return RaftOrphan{r.Uvarint(), r.Uvarint(), r.Uvarint()} })
	if err == nil && len(groups) > MaxRaftGroups {
		err = malformedError("%d groups", len(groups))
	}
	return &RaftOrphans{groups}, err
}
