package txn

import (
	"context"
	"testing"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// returningStorage commits every request, and returns one row.
type returningStorage struct{ rpcclient.Directory }

func (s returningStorage) Storage(string) rpcclient.Storage { return s }

func (returningStorage) Execute(_ context.Context, _ *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	return &wire.ExecuteReply{Affected: 1}, sink(&value.Batch{N: 1})
}

func TestPanicAfterASingleShardCommitIsAnUnknownOutcome(t *testing.T) {
	follower, shards := &catalog.Follower{}, catalog.EvenShards(1, "n1")
	follower.Put(catalog.Edit(catalog.Build()).SetShards(shards).Snapshot(2))
	x := &Stmt{t: New(Deps{Directory: returningStorage{}, Catalog: follower}).Auto()}
	part := &router.Part{Shard: shards[0], Op: &plan.Ingest{}}
	_, err := x.writeSingleShard(t.Context(), part, nil, func(*value.Batch) error { panic("planted") })
	if dberr.CodeOf(err) != dberr.StatementCompletionUnknown {
		t.Errorf("got %v, want statement_completion_unknown", err)
	}
}
