package rpcclient

import (
	"context"
	"errors"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/schema/catalog"
)

type publicKey struct{}

// Public marks ctx as belonging to a call from a process that must receive the catalog without
// secrets.
func Public(ctx context.Context) context.Context { return context.WithValue(ctx, publicKey{}, true) }

func isPublic(ctx context.Context) bool { return ctx.Value(publicKey{}) != nil }

var errEnough = errors.New("one snapshot is enough")

// Secrets returns the catalog, including its secrets, at the given version or later. A gateway
// calls it on behalf of a superuser.
func (c *Control) Secrets(ctx context.Context, superuser string, version uint64) (whole *catalog.Snapshot, err error) {
	err = c.watchCatalog(ctx, &membershipv1.WatchRequest{FromVersion: max(version, 1) - 1, SecretsFor: superuser}, func(s *catalog.Snapshot) error {
		whole = s
		return errEnough
	})
	if whole != nil {
		return whole, nil
	}
	return nil, err
}
