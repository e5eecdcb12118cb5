package session

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

const (
	dropsAtOnce = 8
	dropTime    = 30 * time.Second // timeout for dropping one schema
	dropPause   = time.Second      // delay before failed drops are retried
)

var errTempLost = dberr.New(dberr.AdminShutdown, "terminating connection because its temporary tables were dropped").
	WithDetail("The cluster declared the session's frontend dead, or another session dropped its temporary schema.")

// DropTemporaries drops the temporary schemas whose session no longer exists, until ctx ends. It
// covers the sessions of this frontend, including those from before a restart, and of frontends
// that have left the cluster. It finds the schemas in the catalog, so it does not matter how a
// session ended.
func (r *Registry) DropTemporaries(ctx context.Context, gw rpcclient.Gateway, log *slog.Logger) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.followTemporaries(ctx) })
	for {
		for some := range slices.Chunk(r.orphanedSchemas(r.catalog.Current().Committed()), dropsAtOnce) {
			var drops sync.WaitGroup
			for _, name := range some {
				drops.Go(func() {
					if err := dropSchema(ctx, gw, name); err != nil && ctx.Err() == nil {
						log.Debug("cannot drop a temporary schema yet", "schema", name, "error", err)
						time.AfterFunc(dropPause, r.requestCleanup)
					}
				})
			}
			drops.Wait()
		}
		select {
		case <-r.cleanup:
		case <-ctx.Done():
			return nil
		}
	}
}

// requestCleanup makes DropTemporaries check again.
func (r *Registry) requestCleanup() {
	select {
	case r.cleanup <- struct{}{}:
	default:
	}
}

// followTemporaries terminates sessions whose temporary schema has been dropped, because their
// table names would otherwise resolve to different tables.
func (r *Registry) followTemporaries(ctx context.Context) {
	for snap := r.catalog.Current(); ; {
		r.requestCleanup()
		next, err := r.catalog.Newer(ctx, snap.Version)
		if err != nil {
			return
		}
		for _, s := range snap.Committed().Schemas() {
			if catalog.IsTemp(s.Name) && next.Committed().SchemaNamed(s.Name) == nil {
				if b := r.schemaOwner(s); b != nil {
					b.terminate(errTempLost)
				}
			}
		}
		snap = next
	}
}

// schemaOwner returns the session that owns a temporary schema, or nil if it is not on this frontend.
func (r *Registry) schemaOwner(s *catalog.Schema) *backend {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.byPID[s.PID]; b != nil && catalog.TempName(b.id) == s.Name {
		return b
	}
	return nil
}

// orphanedSchemas returns the temporary schemas whose session is not on this frontend and cannot be on
// another one.
func (r *Registry) orphanedSchemas(snap *catalog.Snapshot) (names []string) {
	nodes := snap.Nodes()
	for _, s := range snap.Schemas() {
		elsewhere := func(n *catalog.Node) bool {
			return n.Name != r.node && n.Hosts(catalog.RoleFrontend) && n.State != catalog.Left && int32(n.Number) == s.PID/pids
		}
		if catalog.IsTemp(s.Name) && r.schemaOwner(s) == nil && !slices.ContainsFunc(nodes, elsewhere) {
			names = append(names, s.Name)
		}
	}
	return names
}

// dropSchema drops a schema. It fails if the gateway's catalog does not contain the schema yet.
func dropSchema(ctx context.Context, gw rpcclient.Gateway, name string) error {
	ctx, cancel := context.WithTimeout(ctx, dropTime)
	defer cancel()
	s := &rpcclient.Session{Settings: map[string]string{"default_transaction_read_only": "off"}}
	rand.Read(s.ID[:])
	res, err := gw.Execute(ctx, &rpcclient.GatewayRequest{Session: s, SQL: "DROP SCHEMA " + quote(name, '"') + " CASCADE"}, &sink{out: Discard{}})
	if err != nil {
		return err
	}
	return res.Err
}
