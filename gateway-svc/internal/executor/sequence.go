package executor

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// sequenceFuncs implements nextval() and the related functions for one statement. The frontend
// stores the session's state for currval() and lastval().
type sequenceFuncs struct{ x *execution }

var _ expr.Sequences = sequenceFuncs{}

// maxDrawn limits the number of sequences whose last value a session remembers.
const maxDrawn = 4096

func (s sequenceFuncs) find(oid uint32) (*catalog.Collection, error) {
	c := s.x.view.snap.Collection(catalog.ID(oid))
	switch {
	case c == nil || c.Life != catalog.InUse:
		return nil, dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", oid)
	case !c.IsSequence():
		return nil, dberr.New(dberr.WrongObjectType, "\"%s\" is not a sequence", c.Name)
	}
	return c, s.x.view.snap.Held(c.ID, true)
}

// findModifiable is like find, for callers that change the sequence. It rejects temporary sequences of
// other sessions, so that an OID gives no more access than a name.
func (s sequenceFuncs) findModifiable(oid uint32) (*catalog.Collection, error) {
	c, err := s.find(oid)
	if err == nil && s.x.view.isOtherTempSchema(c.Schema) {
		return nil, dberr.New(dberr.FeatureNotSupported, "cannot access temporary tables of other sessions")
	}
	return c, err
}

// findWithPrivilege finds a sequence and checks that the current user has one of the given privileges on it.
func (s sequenceFuncs) findWithPrivilege(oid uint32, privileges catalog.Privileges) (*catalog.Collection, error) {
	c, err := s.find(oid)
	if err != nil {
		return nil, err
	}
	return c, s.x.requirePrivilege(needOn(c, privileges))
}

const toDraw, toLook = catalog.UsagePrivilege | catalog.UpdatePrivilege, catalog.UsagePrivilege | catalog.SelectPrivilege

// Next returns the next value of a sequence.
func (s sequenceFuncs) Next(ctx context.Context, oid uint32) (int64, error) {
	c, err := s.findModifiable(oid)
	if err == nil && (s.x.plan == nil || !slices.Contains(s.x.plan.Identities, c.ID)) {
		err = s.x.requirePrivilege(needOn(c, toDraw))
	}
	if err != nil {
		return 0, err
	}
	if err := s.x.requireWritable("nextval()"); err != nil {
		return 0, err
	}
	var own sequence.Range
	if s.x.block.withCounter(c.ID, func(k *counter) { k.State, own = k.Allocate(c.Sequence, 1) }) {
		if own.Count == 0 {
			return 0, c.Sequence.Exhausted(c.Name)
		}
		s.recordValue(oid, own.First, true)
		return own.First, nil
	}
	var v [1]int64
	q := sequence.Sequence{ID: c.ID, Name: c.Name, Options: *c.Sequence}
	if err := s.x.g.deps.Sequences.Cache.Next(ctx, &q, v[:]); err != nil {
		return 0, err
	}
	s.recordValue(oid, v[0], true)
	return v[0], nil
}

// lastValues returns a modifiable copy of the session's last sequence values, which is part of the
// result.
func (s sequenceFuncs) lastValues() []rpcclient.SequenceValue {
	if !s.x.res.SequencesChanged {
		s.x.res.SequencesChanged, s.x.res.SequenceValues = true, slices.Clone(s.x.req.Session.SequenceValues)
	}
	return s.x.res.SequenceValues
}

// recordValue records a value for currval(). If last is set, lastval() returns it as well.
func (s sequenceFuncs) recordValue(oid uint32, v int64, last bool) {
	all := s.lastValues()
	d := rpcclient.SequenceValue{Sequence: oid, Value: v}
	i := slices.IndexFunc(all, func(d rpcclient.SequenceValue) bool { return d.Sequence == oid })
	switch {
	case i >= 0 && (i == len(all)-1 || !last):
		all[i] = d
	case !last:
		all = slices.Insert(all, 0, d)
	default:
		if i < 0 && len(all) >= maxDrawn {
			i = 0
		}
		if i >= 0 {
			all = slices.Delete(all, i, i+1)
		}
		all = append(all, d)
	}
	s.x.res.SequenceValues = all
}

func (s sequenceFuncs) sessionValues() []rpcclient.SequenceValue {
	if s.x.res.SequencesChanged {
		return s.x.res.SequenceValues
	}
	return s.x.req.Session.SequenceValues
}

// Current implements currval().
func (s sequenceFuncs) Current(oid uint32) (int64, error) {
	c, err := s.findWithPrivilege(oid, toLook)
	if err != nil {
		return 0, err
	}
	for _, d := range s.sessionValues() {
		if d.Sequence == oid {
			return d.Value, nil
		}
	}
	return 0, dberr.New(dberr.ObjectNotInPrerequisiteState, "currval of sequence \"%s\" is not yet defined in this session", c.Name)
}

// Last implements lastval().
func (s sequenceFuncs) Last() (int64, error) {
	all := s.sessionValues()
	if len(all) == 0 || s.x.view.snap.Collection(catalog.ID(all[len(all)-1].Sequence)) == nil {
		return 0, dberr.New(dberr.ObjectNotInPrerequisiteState, "lastval is not yet defined in this session")
	}
	last := all[len(all)-1]
	if err := s.x.requirePrivilege(needOn(s.x.view.snap.Collection(catalog.ID(last.Sequence)), toLook)); err != nil {
		return 0, err
	}
	return last.Value, nil
}

// Set implements setval().
func (s sequenceFuncs) Set(ctx context.Context, oid uint32, v int64, called bool) error {
	c, err := s.findModifiable(oid)
	if err != nil {
		return err
	}
	by, err := s.x.authorize([]plan.RequiredPrivilege{needOn(c, catalog.UpdatePrivilege)})
	if err != nil {
		return err
	}
	if err := s.x.requireWritable("setval()"); err != nil {
		return err
	}
	if v < c.Sequence.Min || v > c.Sequence.Max {
		return dberr.New(dberr.NumericValueOutOfRange, "setval: value %d is out of bounds for sequence \"%s\" (%d..%d)", v, c.Name, c.Sequence.Min, c.Sequence.Max)
	}
	if err := s.x.forbidRetry(); err != nil {
		return err
	}
	if err := s.x.moveSequence(ctx, by, c.ID, v, called); err != nil {
		return err
	}
	if called {
		s.recordValue(oid, v, false)
	}
	return nil
}

// LastAllocated returns the last value that any session has allocated from a sequence.
func (s sequenceFuncs) LastAllocated(ctx context.Context, oid uint32) (int64, bool, error) {
	if c, err := s.findWithPrivilege(oid, toLook); err != nil || s.x.view.isOtherTempSchema(c.Schema) {
		return 0, false, err
	}
	return s.Read(ctx, oid)
}

// Read implements planner.SequenceReader.
func (s sequenceFuncs) Read(ctx context.Context, oid uint32) (int64, bool, error) {
	c, err := s.find(oid)
	if err != nil {
		return 0, false, err
	}
	var own counter
	if s.x.block.withCounter(c.ID, func(k *counter) { own = *k }) {
		return own.Last, own.Called, nil
	}
	d := s.x.g.deps.Sequences
	if err := d.Cache.ReturnUnused(ctx, c.ID); err != nil { // With a single gateway, the result then matches PostgreSQL's.
		return 0, false, err
	}
	state, err := d.Storage.State(ctx, c.ID)
	return state.Last, state.Called, err
}
