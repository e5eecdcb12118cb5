package executor

import (
	"context"

	"nodedb.internal/services/rpc/rpcclient"
)

// AwaitChanges implements rpcclient.Gateway.
func (g *Gateway) AwaitChanges(context.Context, []rpcclient.ChangeWatch) ([]rpcclient.ChangeWatch, error) {
	return nil, unsupportedError("waiting for changes")
}
