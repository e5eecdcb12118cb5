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

// Agreement is what Group needs of a Raft group; *raftgroup.Group has it by
// Raft.
type Agreement interface {
	// Propose returns the state machine's answer to an entry.
	Propose(ctx context.Context, data []byte) (any, error)
	// Confirm returns nil if this member led at some moment after the call.
	Confirm(ctx context.Context) error
	// Leadership tells whether this member leads with all applied, in which term,
	// and else who does, if that is known.
	Leadership() (leading bool, term uint64, leader string)
}

// Raft makes an Agreement of a group.
func Raft(g *raftgroup.Group) Agreement { return overRaft{g} }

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

// Group changes the state by agreement. It is safe for concurrent use.
type Group struct {
	fsm *FSM
	via Agreement
	now func() time.Time
	// turn holds a token while an entry with records is made and agreed on: who
	// waits for it can give up.
	turn chan struct{}
	// waiting counts who has the turn or waits for it.
	waiting atomic.Int64
}

// New returns the Group over a state machine that via's entries are applied to.
// now dates entries.
func New(fsm *FSM, via Agreement, now func() time.Time) *Group {
	return &Group{fsm: fsm, via: via, now: now, turn: make(chan struct{}, 1)}
}

// Waiting returns how many updates are under way or wait for their turn.
func (g *Group) Waiting() int64 { return g.waiting.Load() }

// State returns the newest state that is applied here.
func (g *Group) State() *State { return g.fsm.State() }

// Watch returns the newest state and a channel that is closed when there is a
// newer one.
func (g *Group) Watch() (*State, <-chan struct{}) { return g.fsm.Watch() }

// Confirm returns nil if this member led at some moment after the call.
func (g *Group) Confirm(ctx context.Context) error { return g.via.Confirm(ctx) }

// Leading returns the term in which this member leads; else NotLeader, or
// NoLeader where nobody is known to lead.
func (g *Group) Leading() (term uint64, err error) {
	leading, term, leader := g.via.Leadership()
	switch {
	case leading:
		return term, nil
	case leader != "":
		e := dberr.New(dberr.NotLeader, "membership is led by %s", leader)
		e.Leader, e.LeaderTerm = leader, term
		return 0, e
	}
	return 0, dberr.New(dberr.NoLeader, "membership has no leader")
}

// Update agrees on the records that edit yields over the newest state, and
// returns the state that they led to. Updates follow each other; when another
// leader came between, edit is called again. Without records nothing is agreed
// on and the state is returned as it is. A panic in edit is returned as an error, because
// nothing has been proposed at that point.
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

// RaiseBound agrees that no timestamp at or above bound was issued yet, and that
// those below may be.
func (g *Group) RaiseBound(ctx context.Context, bound uint64) error {
	_, err := g.propose(ctx, &Entry{Bound: bound, Time: g.now().UnixMicro()})
	return err
}

func (g *Group) propose(ctx context.Context, e *Entry) (*State, error) {
	data, err := e.Append(nil)
	if err != nil {
		return nil, err
	}
	decoded, err := DecodeEntry(data) // what apply could not read must not get into the log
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
	return nil, dberr.New(dberr.Internal, "catalog entry was answered by %T", answer)
}

// Bound returns the oracle's bound that is applied.
func (g *Group) Bound() uint64 { return g.State().Bound }
