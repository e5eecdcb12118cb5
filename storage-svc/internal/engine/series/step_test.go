package series

import (
	"context"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/state"
)

// checkingHost runs the check of each proposal, as a shard does, and writes nothing.
type checkingHost struct{ engine.Host }

func (checkingHost) AwaitApplied(context.Context) error { return nil }
func (checkingHost) Propose(p engine.Proposal) error    { return p.Check() }

func TestAStepIsDiscardedIfItsInputsWereRemoved(t *testing.T) {
	db, err := state.Open("state", state.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for name, test := range map[string]struct {
		meanwhile func(*collection)
		want      error
	}{
		"nothing happens":           {func(*collection) {}, nil},
		"slices expire":             {func(c *collection) { c.expiries.Add(1) }, errStale},
		"the collection is dropped": {func(c *collection) { c.leader.Forget(c.layout.Collection) }, errStale},
	} {
		l := &leader{
			runtime: Engine{}.NewRuntime(engine.Config{}).(*runtime), Epoch: engine.Epoch{Host: checkingHost{}, Store: db},
			ctx: t.Context(), collections: map[catalog.ID]*collection{},
		}
		c, err := l.collectionFor(&catalog.Collection{ID: 20000, Series: &catalog.SeriesOptions{Slice: 3600}})
		if err == nil {
			_, err = c.runMaintenanceStep(func(store.Source) (*store.Change, error) {
				test.meanwhile(c)
				return &store.Change{}, nil
			})
		}
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}
