package locks

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// youngKeeper is a fake lock manager that grants everything and is never the leader long enough for
// a lease to expire.
type youngKeeper struct {
	rpcclient.Directory
	mu     sync.Mutex
	claims map[uint64]lock.Request
}

func (k *youngKeeper) Storage(string) rpcclient.Storage { return k }

func (k *youngKeeper) Execute(_ context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch op := req.Op.(*plan.Locking); op.Verb {
	case lock.Acquire:
		k.claims[op.Requests[0].ID] = op.Requests[0]
	case lock.Release:
		maps.DeleteFunc(k.claims, func(id uint64, _ lock.Request) bool { return slices.Contains(op.IDs, id) })
	case lock.List:
		b := value.NewBatch([]value.Type{value.Of(value.Bytea)}, 1)
		b.AppendRow([]value.Value{value.NewString(value.Bytea, string(wire.PackLockRequests(slices.Collect(maps.Values(k.claims)))))})
		return &wire.ExecuteReply{}, sink(b)
	}
	return &wire.ExecuteReply{}, nil
}

func (k *youngKeeper) want(t *testing.T, when string, keys ...uint64) {
	t.Helper()
	synctest.Wait()
	var got []uint64
	for _, c := range k.claims {
		got = append(got, c.Key.Number)
	}
	if slices.Sort(got); !slices.Equal(got, keys) {
		t.Errorf("%s the lock manager has %v, want %v", when, got, keys)
	}
}

func TestAGatewayReleasesWhatItsFormerTransactionsHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keeper, follower := &youngKeeper{claims: map[uint64]lock.Request{}}, new(catalog.Follower)
		_ = follower.Put(catalog.Build())
		start := func(node string) *Client { return New(router.New(keeper, follower), node, true) }
		claim := func(n uint64) *lock.Request {
			return &lock.Request{Key: lock.Key{Space: lock.Single, Number: n}, Mode: lock.Exclusive}
		}
		ctx, former, other, now := t.Context(), start("g1"), start("g2"), start("g1")
		for _, err := range []error{
			former.Take(ctx, new(Holder), claim(1), WaitOptions{}),
			former.Session(nil).Lock(ctx, claim(2), WaitOptions{}),
			other.Take(ctx, new(Holder), claim(3), WaitOptions{}),
			now.Take(ctx, new(Holder), claim(4), WaitOptions{}),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		go now.Inherit(ctx)
		time.Sleep(lock.Lease - time.Millisecond)
		keeper.want(t, "within the lease", 1, 2, 3, 4)
		time.Sleep(time.Millisecond)
		keeper.want(t, "after the lease", 2, 3, 4)
	})
}
