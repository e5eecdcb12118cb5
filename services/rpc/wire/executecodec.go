package wire

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

type executeRequestForm struct {
	Shard              uint32
	Epoch              uint64
	Kind               uint8
	Op                 []byte
	Params             []byte
	TimeZone           string
	Now                int64
	Txn                []byte
	Primary            uint16
	Statement          uint32
	Snapshot           uint64
	StartTime          int64
	ReadTS             uint64
	TimeoutMS          int64
	Prepare            []byte
	Session            []byte
	Sequence           uint64
	Request            uint64
	Trace              []byte
	LockTimeoutMS      int64
	Together           []byte
	Waiter             uint64
	Unchanged          bool
	User               string
	RequiredPrivileges []byte
	Catalog            uint64
	Draft              []byte
	Enforcement        bool
	Job                bool
	Login              string
	TemporaryRole      bool
	Definer            uint32
	Frozen             bool
	TriggerDepth       uint8
}

// Append appends the request's encoding.
func (r *ExecuteRequest) Append(dst []byte) []byte {
	f := executeRequestForm{
		Shard: r.Shard, Epoch: r.Epoch, Kind: uint8(r.Op.Kind()), Op: AppendOp(nil, r.Op),
		Params: packValues(r.Params), TimeZone: r.TimeZone, Now: r.Now,
		Txn: packID(r.Txn.ID), Primary: r.Txn.Primary, Statement: r.Txn.Statement, Snapshot: r.Txn.Snapshot, StartTime: r.Txn.StartTime,
		ReadTS: r.ReadTS, TimeoutMS: r.TimeoutMS,
		Session: packID(r.Idempotency.Session), Sequence: r.Idempotency.Sequence,
		Request: r.Request, Trace: packID(r.Trace), LockTimeoutMS: r.LockTimeoutMS,
		Together: packList(r.Together, appendReadPart), Waiter: r.Session, Unchanged: r.Unchanged,
		User: r.By.User, RequiredPrivileges: packList(r.By.RequiredPrivileges, appendNeed), Catalog: r.By.Catalog, Draft: packID(r.By.Draft), Enforcement: r.By.Enforcement, Job: r.By.Job,
		Login: r.By.Login, TemporaryRole: r.By.TemporaryRole, Definer: uint32(r.By.Definer), Frozen: r.Txn.Frozen,
		TriggerDepth: r.TriggerDepth,
	}
	if r.Prepare != nil {
		f.Prepare = AppendOp(nil, r.Prepare)
	}
	return marshal(dst, &f)
}

// DecodeExecuteRequest decodes the output of Append.
func DecodeExecuteRequest(b []byte) (*ExecuteRequest, error) {
	var w executeRequestForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	op, err := DecodeOp(plan.Kind(w.Kind), w.Op)
	keepFirstError(&f, op, err)
	r := &ExecuteRequest{
		Shard: w.Shard, Epoch: w.Epoch, Op: op, Params: f.unpackValues(w.Params), TimeZone: w.TimeZone, Now: w.Now,
		Txn:    Txn{ID: f.unpackID(w.Txn), Primary: w.Primary, Statement: w.Statement, Snapshot: w.Snapshot, StartTime: w.StartTime, Frozen: w.Frozen},
		ReadTS: w.ReadTS, TimeoutMS: w.TimeoutMS,
		Idempotency: Idempotency{Session: f.unpackID(w.Session), Sequence: w.Sequence},
		Request:     w.Request, Trace: f.unpackID(w.Trace), LockTimeoutMS: w.LockTimeoutMS,
		Together: f.readParts(w.Together), Session: w.Waiter, Unchanged: w.Unchanged, TriggerDepth: w.TriggerDepth,
		By: Principal{
			User: w.User, RequiredPrivileges: f.needList(w.RequiredPrivileges), Login: w.Login, TemporaryRole: w.TemporaryRole,
			Catalog: w.Catalog, Draft: f.unpackID(w.Draft), Enforcement: w.Enforcement, Job: w.Job, Definer: catalog.ID(w.Definer),
		},
	}
	if len(w.Prepare) > 0 {
		p, err := DecodeOp(plan.KindPrepare, w.Prepare)
		r.Prepare, _ = keepFirstError(&f, p, err).(*plan.Prepare)
	}
	switch {
	case f.err != nil:
		return nil, f.err
	case w.TimeoutMS < 0 || w.TimeoutMS > MaxTimeoutMS || w.LockTimeoutMS < 0:
		return nil, malformedError("a timeout of %d ms", w.TimeoutMS)
	}
	return r, nil
}

func appendReadPart(dst []byte, p ReadPart) []byte {
	for _, n := range [...]uint64{uint64(p.Shard), p.Epoch, uint64(p.First), uint64(p.Last), uint64(p.Statement)} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func (f *fields) readParts(p []byte) []ReadPart {
	parts, err := unpackList(p, 5, func(r *reader) ReadPart {
		return ReadPart{
			Shard: uint32(r.UpTo(math.MaxUint32)), Epoch: r.UpTo(math.MaxUint64),
			First: r.readVShard(), Last: r.readVShard(), Statement: uint32(r.UpTo(math.MaxUint32)),
		}
	})
	if len(parts) > MaxTogether {
		err = malformedError("a read of %d shards", len(parts))
	}
	return keepFirstError(f, parts, err)
}

type executeReplyForm struct {
	Affected        int64
	CommitTS        uint64
	Outcome         uint8
	MinCommit       uint64
	PreparedVShards []byte
	Applied         uint64
	Term            uint64
	VShards         []byte
	Data            []byte
}

// Append appends the reply's encoding.
func (r *ExecuteReply) Append(dst []byte) []byte {
	return marshal(dst, &executeReplyForm{
		Affected: r.Affected, CommitTS: r.CommitTS, Outcome: uint8(r.Outcome), MinCommit: r.MinCommit,
		PreparedVShards: packUint16s(r.PreparedVShards), Applied: r.Applied, Term: r.Term, VShards: packUint16s(r.VShards), Data: r.Data,
	})
}

// DecodeExecuteReply decodes the output of Append.
func DecodeExecuteReply(b []byte) (*ExecuteReply, error) {
	var w executeReplyForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	r := &ExecuteReply{
		Affected: w.Affected, CommitTS: w.CommitTS, Outcome: Outcome(w.Outcome), MinCommit: w.MinCommit,
		PreparedVShards: f.unpackUint16s(w.PreparedVShards), Applied: w.Applied, Term: w.Term, VShards: f.unpackUint16s(w.VShards), Data: w.Data,
	}
	if f.err == nil && r.Outcome > UnknownOutcome {
		return nil, malformedError("unknown outcome %d", r.Outcome)
	}
	return r, f.err
}
