package api

import (
	"context"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/rpcclient"
)

// Keyspace implements rpcclient.Gateway.
func (g *Gateway) Keyspace(context.Context, *rpcclient.KeyspaceRequest) ([]byte, error) {
	return nil, dberr.New(dberr.FeatureNotSupported, "keyspaces are not supported")
}
