package wire

import (
	"encoding/binary"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

const (
	// MaxShardReplicas is the maximum number of replicas in one message.
	MaxShardReplicas = 64
	// MaxWaits is the maximum number of row lock waits in one message.
	MaxWaits = 4096
	// MaxWaitTargets is the maximum number of transactions that one wait may list.
	MaxWaitTargets = 1024
)

// ShardAction is the operation of a ShardRequest. Never renumber the actions.
type ShardAction uint8

// These are the shard actions. All except ShardLook must be sent to the shard's leader.
const (
	ShardLook       ShardAction = 1 // status of this replica, leader or not
	ShardStatusOf   ShardAction = 2 // status of all replicas
	ShardAddLearner ShardAction = 3 // adds Node, which has opened an empty replica
	ShardPromote    ShardAction = 4 // promotes Node, which must have caught up
	ShardRemove     ShardAction = 5 // removes Node
	ShardTransfer   ShardAction = 6 // transfers leadership to Node, or to the most up-to-date voter
	ShardSplit      ShardAction = 7 // performs Split; a repeated request resumes an unfinished split
	shardActions    ShardAction = 8
)

// ShardRequest asks a replica of a shard to report its status or to change the shard's replicas.
type ShardRequest struct {
	Shard  uint32
	Action ShardAction
	Node   string
	Split  catalog.Split
}

type shardRequestForm struct {
	Shard, Action    uint64
	Node             string
	At, Lower, Upper uint64
}

// Append appends the request's encoding.
func (r *ShardRequest) Append(dst []byte) []byte {
	return marshal(dst, &shardRequestForm{
		uint64(r.Shard), uint64(r.Action), r.Node, uint64(r.Split.At), uint64(r.Split.Lower), uint64(r.Split.Upper),
	})
}

// DecodeShardRequest decodes the output of Append.
func DecodeShardRequest(b []byte) (*ShardRequest, error) {
	var w shardRequestForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	if max(w.Shard, w.Lower, w.Upper) > 1<<32-1 || w.At >= catalog.VShards ||
		w.Action == 0 || w.Action >= uint64(shardActions) || len(w.Node) > 255 {
		return nil, malformedError("request %d to shard %d", w.Action, w.Shard)
	}
	return &ShardRequest{
		Shard: uint32(w.Shard), Action: ShardAction(w.Action), Node: w.Node,
		Split: catalog.Split{At: uint16(w.At), Lower: uint32(w.Lower), Upper: uint32(w.Upper)},
	}, nil
}

// ShardReplica is the status of one replica.
type ShardReplica struct {
	Node    string
	Voter   bool
	Reached bool // the replica responded; otherwise Applied is 0
	Applied uint64
}

// ShardStatus is the status of a shard, as seen by the replica on Node.
type ShardStatus struct {
	Shard    uint32
	Node     string
	Leading  bool // this replica is the leader and is serving
	Leader   string
	Term     uint64
	Applied  uint64 // this replica's applied index
	Commit   uint64 // the commit index known to this replica
	Epoch    uint64
	Replicas []ShardReplica
	Copied   uint64 // progress, in bytes, of an incoming Raft snapshot
}

type shardStatusForm struct {
	Shard                        uint64
	Node                         string
	Leading                      bool
	Leader                       string
	Term, Applied, Commit, Epoch uint64
	Replicas                     []byte
	Copied                       uint64
}

// Append appends the status's encoding.
func (s *ShardStatus) Append(dst []byte) []byte {
	return marshal(dst, &shardStatusForm{
		uint64(s.Shard), s.Node, s.Leading, s.Leader, s.Term, s.Applied, s.Commit, s.Epoch,
		packList(s.Replicas, func(dst []byte, r ShardReplica) []byte {
			dst = appendString(dst, r.Node)
			dst = append(dst, boolByte(r.Voter), boolByte(r.Reached))
			return binary.AppendUvarint(dst, r.Applied)
		}),
		s.Copied,
	})
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// DecodeShardStatus decodes the output of Append.
func DecodeShardStatus(b []byte) (*ShardStatus, error) {
	var w shardStatusForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	replicas, err := unpackList(w.Replicas, 4, func(r *reader) ShardReplica {
		return ShardReplica{Node: r.readString(), Voter: r.readBool(), Reached: r.readBool(), Applied: r.Uvarint()}
	})
	if err != nil {
		return nil, err
	}
	if w.Shard > 1<<32-1 || len(replicas) > MaxShardReplicas {
		return nil, malformedError("status of shard %d with %d replicas", w.Shard, len(replicas))
	}
	return &ShardStatus{
		Shard: uint32(w.Shard), Node: w.Node, Leading: w.Leading, Leader: w.Leader,
		Term: w.Term, Applied: w.Applied, Commit: w.Commit, Epoch: w.Epoch, Replicas: replicas, Copied: w.Copied,
	}, nil
}

// LockWait is a transaction's wait for a row lock.
type LockWait struct {
	Number    uint64 // identifies the wait within its process
	Txn       plan.TxnID
	StartTime int64
	On        []LockTarget
	// Session identifies the transaction's session, or is 0 if it has none.
	Session uint64
}

// LockTarget is a transaction that a wait is blocked by. It either holds the lock or is ahead in
// the lock's queue.
type LockTarget struct {
	Txn   plan.TxnID
	Holds bool
}

// LockWaits lists all lock waits of a storage process and replaces its previous report.
type LockWaits struct {
	Node  string
	Waits []LockWait
}

type lockWaitsForm struct {
	Node     string
	Waits    []byte
	Sessions []byte // the session of each wait
}

// Append appends the message's encoding.
func (m *LockWaits) Append(dst []byte) []byte {
	return marshal(dst, &lockWaitsForm{m.Node, packList(m.Waits, func(dst []byte, w LockWait) []byte {
		dst = binary.AppendUvarint(dst, w.Number)
		dst = append(dst, w.Txn[:]...)
		dst = binary.AppendVarint(dst, w.StartTime)
		return appendList(dst, w.On, func(dst []byte, t LockTarget) []byte {
			return append(append(dst, t.Txn[:]...), boolByte(t.Holds))
		})
	}), packList(m.Waits, func(dst []byte, w LockWait) []byte { return binary.AppendUvarint(dst, w.Session) })})
}

// DecodeLockWaits decodes the output of Append.
func DecodeLockWaits(b []byte) (*LockWaits, error) {
	var w lockWaitsForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	waits, err := unpackList(w.Waits, 19, func(r *reader) LockWait {
		return LockWait{Number: r.Uvarint(), Txn: r.txnID(), StartTime: r.Varint(), On: readList(r, 17, func(r *reader) LockTarget {
			return LockTarget{Txn: r.txnID(), Holds: r.readBool()}
		})}
	})
	if err != nil {
		return nil, err
	}
	if len(waits) > MaxWaits {
		return nil, malformedError("%d waits", len(waits))
	}
	sessions, err := unpackList(w.Sessions, 1, (*reader).Uvarint)
	if err != nil {
		return nil, err
	}
	for i := range waits {
		if i < len(sessions) {
			waits[i].Session = sessions[i]
		}
		if len(waits[i].On) > MaxWaitTargets {
			return nil, malformedError("a wait for %d transactions", len(waits[i].On))
		}
	}
	return &LockWaits{Node: w.Node, Waits: waits}, nil
}

// LockVictims lists the numbers of the waits that must be aborted to break a deadlock.
type LockVictims []uint64

type lockVictimsForm struct{ Numbers []byte }

// Append appends the message's encoding.
func (m LockVictims) Append(dst []byte) []byte {
	return marshal(dst, &lockVictimsForm{packList(m, binary.AppendUvarint)})
}

// DecodeLockVictims decodes the output of Append.
func DecodeLockVictims(b []byte) (LockVictims, error) {
	var w lockVictimsForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return unpackList(w.Numbers, 1, (*reader).Uvarint)
}

// Leaderships says which shards a storage process leads.
type Leaderships struct {
	Node   string
	Shards []Leadership
}

// Leadership names a shard and the term in which the sender leads it.
type Leadership struct {
	Shard uint32
	Term  uint64
}

type leadsForm struct {
	Node   string
	Shards []byte
}

// Append appends the message's encoding.
func (m *Leaderships) Append(dst []byte) []byte {
	return marshal(dst, &leadsForm{m.Node, packList(m.Shards, func(dst []byte, l Leadership) []byte {
		return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(l.Shard)), l.Term)
	})})
}

// DecodeLeaderships decodes the output of Append.
func DecodeLeaderships(b []byte) (*Leaderships, error) {
	var w leadsForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	shards, err := unpackList(w.Shards, 2, func(r *reader) Leadership { return Leadership{uint32(r.Uvarint()), r.Uvarint()} })
	if err != nil {
		return nil, err
	}
	return &Leaderships{Node: w.Node, Shards: shards}, nil
}
