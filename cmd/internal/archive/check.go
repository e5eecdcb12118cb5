package archive

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/services/base/dberr"
)

// Damage describes a file in a store that is missing or corrupt.
type Damage struct {
	Err     error    // the message includes the file name
	Backups []string // the affected backups, in order
	Tables  []string // the affected tables, in order; empty for a manifest
}

// Check reads everything that restoring the named backups would read, and returns the corrupt or
// missing files. It reads each chunk once, even if several backups share it. An error means that
// the check could not be completed.
func Check(ctx context.Context, s Store, names []string, report func(Progress)) ([]Damage, error) {
	c := &checker{store: s, uses: map[string]*use{}}
	for _, name := range names {
		m, err := Load(ctx, s, name)
		if dberr.CodeOf(err) == dberr.DataCorrupted {
			c.damage = append(c.damage, Damage{Err: err, Backups: []string{name}})
		} else if err != nil {
			return nil, err
		} else {
			c.addManifest(name, m)
		}
	}
	err := c.verifyChunks(ctx, report)
	return c.damage, err
}

type checker struct {
	store Store
	uses  map[string]*use // by hash
	order []*use
	// damage is ordered by backup, table and key.
	damage []Damage

	mu  sync.Mutex
	now Progress // guarded by mu
}

// use is a chunk with the backups and tables that refer to it.
type use struct {
	chunk           Chunk
	backups, tables []string
}

func (c *checker) addManifest(name string, m *Manifest) {
	for _, t := range m.Tables {
		for _, k := range t.Chunks {
			u := c.uses[k.Hash]
			if u == nil {
				u = &use{chunk: k}
				c.uses[k.Hash], c.order = u, append(c.order, u)
			}
			if !slices.Contains(u.backups, name) {
				u.backups = append(u.backups, name)
			}
			if !slices.Contains(u.tables, t.Collection.Name) {
				u.tables = append(u.tables, t.Collection.Name)
			}
		}
	}
}

// verifyChunks reads all chunks, several at a time.
func (c *checker) verifyChunks(ctx context.Context, report func(Progress)) error {
	z, err := newDecompressor()
	if err != nil {
		return err
	}
	defer z.Close()
	g, all := errgroup.WithContext(ctx)
	g.SetLimit(restorers)
	found := make([]error, len(c.order))
	for i, u := range c.order {
		if all.Err() != nil {
			break
		}
		g.Go(func() error {
			_, err := u.chunk.read(all, c.store, z)
			if err != nil && dberr.CodeOf(err) != dberr.DataCorrupted {
				return fmt.Errorf("check table %s: %w", u.tables[0], err)
			}
			found[i] = err
			c.mu.Lock()
			defer c.mu.Unlock()
			c.now.Table, c.now.Rows, c.now.Bytes = u.tables[0], c.now.Rows+u.chunk.Rows, c.now.Bytes+u.chunk.Bytes
			report(c.now)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i, err := range found {
		if err != nil {
			c.damage = append(c.damage, Damage{Err: err, Backups: c.order[i].backups, Tables: c.order[i].tables})
		}
	}
	return ctx.Err()
}
