package metagroup

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/cluster/raftgroup"
)

// Consensus is the part of a Raft group that Group needs. The function Raft adapts a
// *raftgroup.Group to it.
type Consensus interface {
	// Propose commits an entry and returns the state machine's result for it.
	Propose(ctx context.Context, data []byte) (any, error)
	// Confirm returns nil if this member was the leader at some moment after the call began.
	Confirm(ctx context.Context) error
	// Leadership reports whether this member is the leader and has applied all earlier entries. It
	// also returns the term and, if known, the current leader.
	Leadership() (leading bool, term uint64, leader string)
}

// Raft adapts a Raft group to the Consensus interface.
func Raft(g *raftgroup.Group) Consensus { return overRaft{g} }

type overRaft struct{ g *raftgroup.Group }

func (r overRaft) Propose(ctx context.Context, data []byte) (any, error) {
	answer, _, err := r.g.Propose(data).Wait(ctx)
	return answer, err
}

func (r overRaft) Confirm(ctx context.Context) error { return r.g.Confirm(ctx) }

func (r overRaft) Leadership() (bool, uint64, string) {
	l := r.g.Leader()
	return l.Leading, l.Term, l.Leader
}

// Group changes the state through Raft consensus. It is safe for concurrent use.
type Group struct {
	fsm *FSM
	via Consensus
	now func() time.Time
	// turn serializes updates. It holds a token while an entry with records is built and committed.
	// It is a channel so that waiting for it can be canceled.
	turn chan struct{}
	// waiting counts the updates that hold the token or are waiting for it.
	waiting atomic.Int64
}

// New returns a Group for a state machine to which via's entries are applied. now supplies the time
// of each entry.
func New(fsm *FSM, via Consensus, now func() time.Time) *Group {
	return &Group{fsm: fsm, via: via, now: now, turn: make(chan struct{}, 1)}
}

// Waiting returns the number of updates that are running or queued.
func (g *Group) Waiting() int64 { return g.waiting.Load() }

// State returns the newest state that is applied here.
func (g *Group) State() *State { return g.fsm.State() }

// Watch returns the newest state and a channel that is closed when there is a
// newer one.
func (g *Group) Watch() (*State, <-chan struct{}) { return g.fsm.Watch() }

// Confirm returns nil if this member was the leader at some moment after the call began.
func (g *Group) Confirm(ctx context.Context) error { return g.via.Confirm(ctx) }

// Leading returns the current term if this member is the leader. Otherwise it fails with NotLeader,
// or with NoLeader if no leader is known.
func (g *Group) Leading() (term uint64, err error) {
	leading, term, leader := g.via.Leadership()
	switch {
	case leading:
		return term, nil
	case leader != "":
		e := dberr.New(dberr.NotLeader, "the leader of the metadata group is %s", leader)
		e.Leader, e.LeaderTerm = leader, term
		return 0, e
	}
	return 0, dberr.New(dberr.NoLeader, "the metadata group has no leader")
}

// Update calls edit with the newest state, commits the records that it returns, and returns the
// resulting state. Updates are serialized. If another leader changed the state in between, edit is
// called again. If edit returns no records, nothing is committed and the state is returned
// unchanged. A panic in edit is returned as an error, because nothing has been proposed at that
// point.
func (g *Group) Update(ctx context.Context, edit func(*State) ([]Record, error)) (*State, error) {
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, dberr.Wrap(context.Cause(ctx), dberr.QueryCanceled, "wait for another change of the catalog")
	}
	defer func() { <-g.turn }()
	for {
		if _, err := g.Leading(); err != nil {
			return nil, err
		}
		s := g.State()
		var records []Record
		err := panics.Catch(func() (err error) {
			records, err = edit(s)
			return err
		})
		if err != nil {
			return nil, err
		}
		if len(records) == 0 {
			return s, nil
		}
		after, err := g.propose(ctx, &Entry{Expect: s.Revision, Records: records, Time: g.now().UnixMicro()})
		if errors.Is(err, error(ErrConflict)) {
			continue
		}
		return after, err
	}
}

// RaiseBound commits a new upper bound for the timestamp oracle. Only timestamps below the bound
// may be issued.
func (g *Group) RaiseBound(ctx context.Context, bound uint64) error {
	_, err := g.propose(ctx, &Entry{Bound: bound, Time: g.now().UnixMicro()})
	return err
}

func (g *Group) propose(ctx context.Context, e *Entry) (*State, error) {
	data, err := e.Append(nil)
	if err != nil {
		return nil, err
	}
	decoded, err := DecodeEntry(data) // An entry that cannot be decoded must not enter the log.
	if err != nil {
		return nil, dberr.Wrap(err, dberr.Internal, "catalog entry would not be readable")
	}
	if len(e.Records) > 0 {
		g.fsm.proposed.Store(&proposal{data, decoded})
	}
	answer, err := g.via.Propose(ctx, data)
	if err != nil {
		return nil, err
	}
	switch a := answer.(type) {
	case *State:
		return a, nil
	case error:
		return nil, a
	}
	return nil, dberr.New(dberr.Internal, "applying a catalog entry returned unexpected type %T", answer)
}

// Bound returns the timestamp oracle's upper bound in the applied state.
func (g *Group) Bound() uint64 { return g.State().Bound }
