package locks

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// slowKeeper is a fake lock manager that responds after a delay.
type slowKeeper struct{ rpcclient.Directory }

func (k slowKeeper) Storage(string) rpcclient.Storage { return k }

func (slowKeeper) Execute(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
	time.Sleep(lock.RenewEvery)
	return &wire.ExecuteReply{}, nil
}

// LOCK TABLE would miss the statements of a gateway that the lock manager does not know about.
func TestAGatewayOfANewClusterUsesNoTableBeforeTheKeeperKnowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := new(catalog.Follower)
		c := New(router.New(slowKeeper{}, follower), "g1", true)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- c.Watch(ctx) }()
		uses := func() bool {
			synctest.Wait()
			return c.TryLocal(new(Holder), &lock.Request{Key: lock.Key{Space: lock.Table, Number: 1}, Mode: lock.AccessShare, Implicit: true})
		}
		time.Sleep(time.Minute)
		_ = follower.Put(catalog.Build())
		if time.Sleep(lock.RenewEvery / 2); uses() {
			t.Error("a table is used before the lock manager has responded")
		}
		if time.Sleep(lock.RenewEvery); !uses() {
			t.Error("no table is used after the lock manager has responded")
		}
		stop()
		<-done
	})
}
