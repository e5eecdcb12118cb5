package txn

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// scripted is a fake storage process that returns a fixed sequence of responses.
type scripted struct {
	rpcclient.Directory
	answers []error // the last one is repeated
	asked   atomic.Int64
}

func (s *scripted) Storage(string) rpcclient.Storage { return s }

func (s *scripted) Execute(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
	err := s.answers[min(int(s.asked.Add(1)), len(s.answers))-1]
	if err != nil {
		return nil, err
	}
	return &wire.ExecuteReply{Outcome: wire.Committed}, nil
}

// A Commit whose response was lost must not be reported as aborted just because later attempts
// reached no leader.
func TestWhatWasUnknownOnceStaysSo(t *testing.T) {
	unknown := dberr.New(dberr.StatementCompletionUnknown, "lost")
	none := dberr.New(dberr.NoLeader, "none")
	for name, c := range map[string]struct {
		answers []error
		want    dberr.Code
	}{
		"lost, then no leader to the end": {[]error{unknown, none}, dberr.StatementCompletionUnknown},
		"no leader from the beginning":    {[]error{none}, dberr.SerializationFailure},
		"lost, then found":                {[]error{unknown, none, nil}, dberr.SuccessfulCompletion},
		"lost, then refused by the leader": {
			[]error{unknown, dberr.New(dberr.SerializationFailure, "not whole")}, dberr.SerializationFailure,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := &scripted{answers: c.answers}
				follower := &catalog.Follower{}
				follower.Put(catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
				tx := New(Deps{Directory: dir, Catalog: follower}).Begin(ReadCommitted, false)
				shard := follower.Current().Shards()[0]
				tx.enlistParticipant(&router.Part{Shard: shard, Op: &plan.PointInsert{}})
				tx.countStatement(shard.ID, []uint16{0})
				began := time.Now()
				err := tx.Commit(t.Context())
				if took := time.Since(began); took > commitTimeout+2*settleGrace {
					t.Errorf("COMMIT took %v", took)
				}
				got := dberr.SuccessfulCompletion
				if err != nil {
					got = dberr.CodeOf(err)
				}
				if got != c.want {
					t.Fatalf("got %v, want %v: %v", got, c.want, err)
				}
			})
		})
	}
}

// A statement that runs briefly after its transaction has ended must not reopen it, or its locks
// would be renewed forever.
func TestEndedTransactionsAreNotRenewed(t *testing.T) {
	follower := &catalog.Follower{}
	follower.Put(catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
	c := New(Deps{Directory: &scripted{answers: []error{nil}}, Catalog: follower})
	tx := c.Begin(ReadCommitted, false)
	if err := tx.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	tx.enlistParticipant(&router.Part{Shard: follower.Current().Shards()[0], Op: &plan.PointInsert{}})
	if len(c.open) > 0 {
		t.Error("the transaction is open again")
	}
}

// spanning returns a transaction that has executed one statement on each of the given shards.
func spanning(dir *scripted, shards ...catalog.Shard) *Txn {
	follower := &catalog.Follower{}
	follower.Put(catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(2, "n1")).Snapshot(2))
	c := New(Deps{Directory: dir, Catalog: follower})
	c.resolver.close()
	tx := c.Begin(ReadCommitted, false)
	for _, d := range shards {
		tx.enlistParticipant(&router.Part{Shard: d, VShard: d.First})
		tx.countStatement(d.ID, []uint16{d.First})
	}
	return tx
}

// Once a Commit may be in flight, the outcome is the primary shard's response to the request to
// abort.
func TestTheAbortsAnswerIsTheOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shards, givenUp := catalog.EvenShards(2, "n1"), dberr.New(dberr.StatementTimeout, "given up")
		if err := spanning(&scripted{answers: []error{nil, givenUp, nil}}, shards...).Commit(t.Context()); err != nil {
			t.Errorf("the primary shard has committed: %v", err)
		}
		err := spanning(&scripted{answers: []error{nil, givenUp}}, shards...).Commit(t.Context())
		if dberr.CodeOf(err) != dberr.StatementCompletionUnknown {
			t.Errorf("the primary shard does not respond: %v", err)
		}
	})
}

// Writes to a shard before its split are lost. The commit must fail even though the successor has
// the same number of statements and would prepare for both.
func TestNoCommitAcrossASplit(t *testing.T) {
	shards := catalog.EvenShards(2, "n1")
	half := shards[0]
	half.ID, half.Last = 3, half.Last/2
	err := spanning(&scripted{answers: []error{nil}}, shards[0], half, shards[1]).Commit(t.Context())
	if err == nil || dberr.CodeOf(err) != dberr.SerializationFailure {
		t.Errorf("got %v, want a serialization failure", err)
	}
}

// A COMMIT that stops waiting for a leader names the shard, and reports its outcome as unknown
// exactly if an attempt may have arrived.
func TestCommitAfterTheLeaderTimeout(t *testing.T) {
	unknown := dberr.New(dberr.StatementCompletionUnknown, "lost")
	none := dberr.New(dberr.NoLeader, "none")
	for want, answers := range map[dberr.Code][]error{dberr.LeaderTimeout: {none}, dberr.StatementCompletionUnknown: {unknown, none}} {
		synctest.Test(t, func(t *testing.T) {
			follower := &catalog.Follower{}
			follower.Put(catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
			tx := New(Deps{Directory: &scripted{answers: answers}, Catalog: follower, LeaderTimeout: 3 * time.Second}).Begin(ReadCommitted, false)
			shard := follower.Current().Shards()[0]
			tx.enlistParticipant(&router.Part{Shard: shard, Op: &plan.PointInsert{}})
			tx.countStatement(shard.ID, []uint16{0})
			began := time.Now()
			err := tx.Commit(t.Context())
			if err == nil || dberr.CodeOf(err) != want || !strings.Contains(dberr.From(err).Message, "shard 1 has had no reachable leader") {
				t.Errorf("got %v, want %v naming the shard", err, want)
			}
			if took := time.Since(began); took < 3*time.Second || took > 4*time.Second {
				t.Errorf("COMMIT took %v, want the leader timeout", took)
			}
		})
	}
}
