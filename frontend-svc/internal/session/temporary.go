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
	dropTime    = 30 * time.Second // for one schema
	dropPause   = time.Second      // before those that failed are tried again
)

var errTempLost = dberr.New(dberr.AdminShutdown, "terminating connection because its temporary tables were dropped").
	WithDetail("The cluster declared the session's frontend dead, or another session dropped its temporary schema.")

// DropTemporaries drops temporary schemas that no session has any more, until ctx ends: those of
// this frontend, of its earlier starts too, and those of frontends that are gone. The catalog
// says which there are, so that it does not matter how a session has ended.
func (r *Registry) DropTemporaries(ctx context.Context, gw rpcclient.Gateway, log *slog.Logger) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.followTemporaries(ctx) })
	for {
		for some := range slices.Chunk(r.orphans(r.catalog.Current().Committed()), dropsAtOnce) {
			var drops sync.WaitGroup
			for _, name := range some {
				drops.Go(func() {
					if err := dropSchema(ctx, gw, name); err != nil && ctx.Err() == nil {
						log.Debug("cannot drop a temporary schema yet", "schema", name, "error", err)
						time.AfterFunc(dropPause, r.tidy)
					}
				})
			}
			drops.Wait()
		}
		select {
		case <-r.untidy:
		case <-ctx.Done():
			return nil
		}
	}
}

// tidy has DropTemporaries look again.
func (r *Registry) tidy() {
	select {
	case r.untidy <- struct{}{}:
	default:
	}
}

// followTemporaries ends sessions whose temporary schema goes: their names would lead to other
// tables.
func (r *Registry) followTemporaries(ctx context.Context) {
	for snap := r.catalog.Current(); ; {
		r.tidy()
		next, err := r.catalog.Newer(ctx, snap.Version)
		if err != nil {
			return
		}
		for _, s := range snap.Committed().Schemas() {
			if catalog.IsTemp(s.Name) && next.Committed().SchemaNamed(s.Name) == nil {
				if b := r.owner(s); b != nil {
					b.end(errTempLost)
				}
			}
		}
		snap = next
	}
}

// owner returns the session of a temporary schema, if it is here.
func (r *Registry) owner(s *catalog.Schema) *backend {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.byPID[s.PID]; b != nil && catalog.TempName(b.id) == s.Name {
		return b
	}
	return nil
}

// orphans are the temporary schemas whose session is not here, and cannot be elsewhere.
func (r *Registry) orphans(snap *catalog.Snapshot) (names []string) {
	nodes := snap.Nodes()
	for _, s := range snap.Schemas() {
		elsewhere := func(n *catalog.Node) bool {
			return n.Name != r.node && n.Hosts(catalog.RoleFrontend) && n.State != catalog.Left && int32(n.Number) == s.PID/pids
		}
		if catalog.IsTemp(s.Name) && r.owner(s) == nil && !slices.ContainsFunc(nodes, elsewhere) {
			names = append(names, s.Name)
		}
	}
	return names
}

// dropSchema fails at a gateway that has not heard of the schema yet.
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
