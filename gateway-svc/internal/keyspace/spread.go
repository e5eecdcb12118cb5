package keyspace

import (
	"context"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
)

func (a *access) spread(context.Context, *plan.KeyspaceRun) ([]byte, error) {
	return nil, dberr.New(dberr.FeatureNotSupported, "spread keyspaces are not supported")
}
