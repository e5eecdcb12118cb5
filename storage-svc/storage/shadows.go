package storage

import (
	"cmp"
	"context"
	"path/filepath"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/shadow"
)

// indexDirectory is the directory, within Directory, in which the shadows of indexes are saved.
const indexDirectory = "indexes"

// buildShadows creates the process's shadows and registers their tasks.
func (s *Service) buildShadows(env *process.Env) {
	tables := &engines.Tables{}
	s.api.Shadows = shadow.NewSet(shadow.Config{
		Catalog: s.catalog, Dir: filepath.Join(s.dir, indexDirectory), Logger: s.log, Metrics: env.Metrics(),
		Memory: cmp.Or(int64(s.cfg.IndexMemory), process.MemoryShare()), Space: s.checkDiskSpace,
		NewIndexer: func(c *catalog.Collection, index catalog.ID) (shadow.Indexer, error) {
			t, err := tables.Of(c)
			if err != nil {
				return nil, err
			}
			searchable, ok := t.(engine.Searchable)
			if !ok {
				return nil, dberr.New(dberr.Internal, "collection %q cannot be searched", c.Name)
			}
			return searchable.Indexer(index, &expr.Ctx{Context: context.Background(), Types: s.catalog.Current()})
		},
	})
	// The shadows stop with the shards, and are saved until the phase that waits for slow disks.
	serving, stop := context.WithCancel(context.Background())
	env.Drain(lifecycle.DrainingDataPlane, "search indexes", func(context.Context) error {
		stop()
		return nil
	})
	env.Go(lifecycle.ShardReplay, "saved search indexes", func(ctx context.Context) error {
		defer context.AfterFunc(ctx, stop)()
		s.mu.Lock()
		store := s.state
		s.mu.Unlock()
		if store == nil {
			return nil // Shutdown has already begun.
		}
		return s.api.Shadows.Run(serving, store)
	}, process.StopIn(lifecycle.WALFsync))
	if env.Clustered() {
		env.Go(lifecycle.ShardReplay, "index memory", s.api.WatchIndexMemory, process.StopIn(lifecycle.DrainingControlPlane))
	}
}

// checkDiskSpace returns the error for writes while the disk is full, and otherwise nil.
func (s *Service) checkDiskSpace() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wal == nil {
		return nil
	}
	return diskFull(s.wal)
}
