package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// restorers is the number of chunks that are processed concurrently.
const restorers = 4

// loader is a restore in progress.
type loader struct {
	m      *Manifest
	store  Store
	server *Server
	report func(Progress)
	every  time.Duration // see saveEvery
	name   string        // identifies this restore; see backup.Object.Restorer

	mu    sync.Mutex
	done  map[int]bool // guarded by mu; restored chunks after first
	first int          // guarded by mu; all earlier chunks are restored
	saved time.Time    // guarded by mu
	now   Progress     // guarded by mu

	names map[catalog.ID]backup.Name // the names of the backup's collections
	whole map[backup.Name]bool       // tables that an earlier attempt restored completely
}

// Restore loads a backup into an empty cluster. An interrupted restore resumes where it stopped.
func Restore(ctx context.Context, s Store, m *Manifest, to *Server, report func(Progress)) error {
	return (&loader{m: m, store: s, server: to, report: report, every: saveEvery}).run(ctx)
}

func (l *loader) run(ctx context.Context) error {
	l.done, l.saved, l.name = map[int]bool{}, time.Now(), rand.Text()
	if err := l.beginRestore(ctx); err != nil {
		return err
	}
	if err := l.restoreChunks(ctx); takenOver(err) {
		return err
	} else if err != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkpointTimeout)
		defer cancel()
		return errors.Join(err, l.createObjects(last, l.server, l.restoreMarker()))
	}
	if err := l.addPostLoadConstraints(ctx); err != nil {
		return err
	}
	// Users are restored last, in the same statement that clears the restore marker, because this
	// changes the password of the user who runs the restore.
	end := slices.Concat(slices.DeleteFunc(slices.Clone(l.m.Objects), isRoutine), l.m.legacyRoleMemberships(), l.policyObjects())
	for i := range end {
		if err := l.withNames(&end[i]); err != nil {
			return err
		}
	}
	err := l.createObjects(ctx, l.server, append(end, backup.Object{Setting: &catalog.PutSetting{Name: backup.RestoreSetting}})...)
	if takenOver(err) { // The statement may also have succeeded and its response been lost.
		there, failed := l.server.readCatalog(ctx)
		if failed == nil && !slices.ContainsFunc(there, isRestoreMarker) {
			return nil
		}
	}
	return err
}

// withRights is the first catalog.Format that stores privileges.
const withRights = 4

// legacyRoleMemberships returns the role memberships that preserve the access of users from a backup that
// predates privileges.
func (m *Manifest) legacyRoleMemberships() (all []backup.Object) {
	var users []*catalog.User
	for _, o := range m.Objects {
		if o.User != nil && m.Catalog < withRights {
			users = append(users, o.User)
		}
	}
	records, _ := grant.Inheritance(users)
	for i := range records {
		all = append(all, backup.Object{Record: &records[i]})
	}
	return all
}

// createObjects creates catalog objects, unless another restore has taken over.
func (l *loader) createObjects(ctx context.Context, s *Server, objects ...backup.Object) error {
	return s.createObjects(ctx, append([]backup.Object{{Restorer: l.name}}, objects...)...)
}

func takenOver(err error) bool { return codeOf(err) == dberr.ObjectNotInPrerequisiteState.SQLState() }

// isRestoreMarker reports whether o is the marker of a restore in progress.
func isRestoreMarker(o backup.Object) bool {
	return o.Setting != nil && o.Setting.Name == backup.RestoreSetting && o.Setting.Value != ""
}

// restoreMarker returns the restore marker, a cluster setting that records this restore's progress.
func (l *loader) restoreMarker() backup.Object {
	return backup.Object{Setting: &catalog.PutSetting{
		Name: backup.RestoreSetting, Value: l.m.Name() + " " + strconv.Itoa(l.first) + " " + l.name,
	}}
}

// beginRestore checks that the cluster is empty or holds a partial restore of this backup, and creates the
// backup's collections.
func (l *loader) beginRestore(ctx context.Context) error {
	there, err := l.server.readCatalog(ctx)
	if err != nil {
		return err
	}
	name, tables := "", map[backup.Name]bool{}
	l.whole = map[backup.Name]bool{}
	for _, o := range there {
		switch {
		case o.Time != 0 && o.Time <= l.m.Time:
			return dberr.New(dberr.ObjectNotInPrerequisiteState, "the cluster's clock is earlier than the backup's timestamp: it reads %s", tso.Time(o.Time).Format(time.RFC3339)).
				WithHint("Correct the clocks of the cluster's machines.")
		case isRestoreMarker(o):
			if _, err := fmt.Sscan(o.Setting.Value, &name, &l.first); err != nil {
				return fmt.Errorf("cluster setting %s: %w", o.Setting.Name, err)
			}
		case o.Collection != nil:
			of := backup.NameOf(o.Collection)
			tables[of], l.whole[of] = true, hasPostLoadConstraints(o.Collection)
		}
	}
	if len(tables) == 0 {
		name = "" // The tables of the earlier restore were dropped.
	}
	if slices.ContainsFunc(l.m.Tables, func(t *Table) bool { return !tables[backup.NameOf(t.Collection)] }) {
		l.first = 0 // A table was dropped, so its chunks must be restored again.
	}
	switch {
	case name != "" && name != l.m.Name():
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the cluster holds a partial restore of backup %s", name).
			WithHint("Finish restoring that backup, or drop all tables and sequences first.")
	case name == "" && len(tables) > 0:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the cluster has %d tables and sequences, but a restore needs an empty cluster", len(tables)).
			WithHint("Start a new cluster, or drop them.")
	}
	if err := l.server.createObjects(ctx, l.restoreMarker()); err != nil {
		return err
	}
	for _, kind := range []string{catalog.Schemas.Name(), catalog.Types.Name()} { // Collections depend on these.
		for _, o := range l.m.Objects {
			if o.Record == nil || o.Record.Kind != kind {
				continue
			}
			if err := l.createObjects(ctx, l.server, o); err != nil {
				return err
			}
		}
	}
	if err := l.createCollections(ctx); err != nil {
		return err
	}
	return l.createRoutines(ctx)
}

// createRoutines creates the functions and procedures. They keep their IDs, so the collections that call
// them can be created first. A routine in turn needs the new IDs of the tables whose row types it uses.
func (l *loader) createRoutines(ctx context.Context) error {
	for _, o := range l.m.Objects {
		if !isRoutine(o) {
			continue
		}
		if err := l.withNames(&o); err != nil {
			return err
		}
		if err := l.createObjects(ctx, l.server, o); err != nil {
			return err
		}
	}
	return nil
}

func isRoutine(o backup.Object) bool {
	return o.Record != nil && o.Record.Kind == catalog.Routines.Name()
}

// hasPostLoadConstraints reports whether c has any of the constraints that are added only after all its rows are
// restored.
func hasPostLoadConstraints(c *catalog.Collection) bool {
	return c.Referenced || len(c.ForeignKeys) > 0 || slices.ContainsFunc(c.Indexes, func(i catalog.Index) bool { return i.Unique })
}

// createCollections creates the missing collections. It sends one statement for each, because the size of
// a statement is limited.
func (l *loader) createCollections(ctx context.Context) error {
	l.names = map[catalog.ID]backup.Name{}
	create := func(o backup.Object) error {
		l.report(Progress{Table: o.Collection.Name})
		if err := l.restoreCollection(ctx, o); err != nil {
			return err
		}
		l.names[o.Collection.ID] = backup.NameOf(o.Collection)
		return nil
	}
	for _, o := range l.m.Sequences { // Sequences come first because tables use them.
		if err := create(o); err != nil {
			return err
		}
	}
	for _, c := range sourcesFirst(l.m.Tables) {
		if err := create(backup.Object{Collection: c}); err != nil {
			return err
		}
	}
	for _, o := range l.m.Sequences { // Now that the tables exist, restore their ownership of sequences.
		if o.Collection.OwnedBy == nil {
			continue
		}
		if err := l.restoreCollection(ctx, backup.Object{Collection: o.Collection, Complete: true}); err != nil {
			return err
		}
	}
	return nil
}

// sourcesFirst orders the collections so that each view comes after the collections that it uses,
// and the topic of an alert after that alert.
func sourcesFirst(tables []*Table) (all []*catalog.Collection) {
	left := map[catalog.ID]*catalog.Collection{}
	for _, t := range tables {
		left[t.Collection.ID] = t.Collection
	}
	var add func(catalog.ID)
	add = func(id catalog.ID) {
		if c := left[id]; c != nil {
			delete(left, id)
			for i := 0; c.View != nil && i < len(c.View.Sources); i++ {
				add(c.View.Sources[i].ID)
			}
			if c.OwnedBy != nil {
				add(c.OwnedBy.Collection)
			}
			all = append(all, c)
		}
	}
	for _, t := range tables {
		add(t.Collection.ID)
	}
	return all
}

// policyObjects returns the objects that restore the tables' policies and triggers. Until they are applied, row
// security hides all rows.
func (l *loader) policyObjects() (all []backup.Object) {
	for _, t := range l.m.Tables {
		if c := t.Collection; len(c.Policies)+len(c.Triggers) > 0 {
			all = append(all, backup.Object{Collection: &catalog.Collection{Schema: c.Schema, Name: c.Name, Policies: c.Policies, Triggers: c.Triggers}, Secure: true})
		}
	}
	return all
}

// restoreCollection creates or completes a collection.
func (l *loader) restoreCollection(ctx context.Context, o backup.Object) error {
	if err := l.withNames(&o); err != nil {
		return err
	}
	return l.createObjects(ctx, l.server, o)
}

// withNames gives an object the names of the restored collections that it refers to.
func (l *loader) withNames(o *backup.Object) error {
	r := o.Record
	if o.Collection != nil {
		r = new(catalog.Collections.Put(o.Collection))
	} else if r == nil {
		return nil
	}
	o.Names = map[catalog.ID]backup.Name{}
	_, err := backup.RelocateRecord(*r, func(d catalog.Dependency) (catalog.ID, error) {
		if name, ok := l.names[d.On.ID]; ok && d.On.Class == catalog.EntityTarget {
			o.Names[d.On.ID] = name
		}
		return d.On.ID, nil
	})
	return err
}

// addPostLoadConstraints adds unique indexes, search indexes and foreign keys to the tables, after all
// rows are restored.
func (l *loader) addPostLoadConstraints(ctx context.Context) error {
	if err := l.createObjects(ctx, l.server, l.restoreMarker()); err != nil { // A resumed restore must not write rows again.
		return err
	}
	l.server.warn = func(message string) { l.report(Progress{Warning: message}) }
	defer func() { l.server.warn = nil }()
	for _, references := range []bool{false, true} { // Foreign keys come last because they may need unique indexes.
		for _, t := range l.m.Tables {
			c := *t.Collection
			if !references {
				c.ForeignKeys = nil
			} else if len(c.ForeignKeys) == 0 {
				continue
			} else { // An index that was skipped is not tried again.
				c.Indexes = slices.DeleteFunc(slices.Clone(c.Indexes), func(i catalog.Index) bool { return !i.Unique })
			}
			l.now.Table = c.Name
			l.report(l.now)
			if err := l.restoreCollection(ctx, backup.Object{Collection: &c, Complete: true}); err != nil {
				return fmt.Errorf("complete table %s: %w", c.Name, err)
			}
		}
	}
	return nil
}

// restoreChunks restores the remaining chunks, several at a time.
func (l *loader) restoreChunks(ctx context.Context) error {
	z, err := newDecompressor()
	if err != nil {
		return err
	}
	defer z.Close()
	g, ctx := errgroup.WithContext(ctx)
	// Chunks are assigned to workers round-robin, so that no worker runs far ahead of a slow one.
	// This matters because an interrupted restore resumes at the first missing chunk.
	var idle [restorers]chan *Server
	for i := range idle {
		idle[i] = make(chan *Server, 1)
		idle[i] <- l.server.Another()
	}
	n, first := 0, l.first
	var turn int // One worker restores all chunks of a key that spans several, in order.
	for _, t := range l.m.Tables {
		for i := range t.Chunks {
			at := n
			if i == 0 || !t.Chunks[i-1].Open {
				turn = at % restorers
			}
			mine := idle[turn]
			if n++; at < first {
				l.add(t, &t.Chunks[i])
				continue
			}
			if l.whole[backup.NameOf(t.Collection)] {
				l.add(t, &t.Chunks[i])
				l.mu.Lock()
				l.markRestored(at)
				l.mu.Unlock()
				continue
			}
			var s *Server
			select {
			case s = <-mine:
			case <-ctx.Done():
				continue
			}
			g.Go(func() error {
				defer func() { mine <- s }()
				if err := l.restoreChunk(ctx, z, s, t, &t.Chunks[i]); err != nil {
					return fmt.Errorf("restore table %s: %w", t.Collection.Name, err)
				}
				l.add(t, &t.Chunks[i])
				return l.markChunkRestored(ctx, s, at)
			})
		}
	}
	err = g.Wait()
	for _, s := range idle {
		(<-s).Close()
	}
	return err
}

// restoreChunk writes the rows of a chunk in batches.
func (l *loader) restoreChunk(ctx context.Context, z *zstd.Decoder, s *Server, t *Table, k *Chunk) error {
	rows, err := k.read(ctx, l.store, z)
	if err != nil {
		return err
	}
	to := backup.Target{Schema: t.Collection.Schema, Name: t.Collection.Name, Restorer: l.name}
	for len(rows) > 0 {
		n := 0
		for rest := rows; len(rest) > 0; {
			row, next, err := backup.NextRow(rest)
			if err != nil {
				return err
			}
			if n > 0 && n+len(row) > backup.MaxRows {
				break
			}
			rest, n = next, len(rows)-len(next)
		}
		if err := s.writeRows(ctx, to, rows[:n]); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

func (l *loader) add(t *Table, k *Chunk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now.Table, l.now.Rows, l.now.Bytes = t.Collection.Name, l.now.Rows+k.Rows, l.now.Bytes+k.Bytes
	l.report(l.now)
}

// markRestored records in memory that a chunk is restored. The caller must hold mu.
func (l *loader) markRestored(at int) {
	for l.done[at] = true; l.done[l.first]; l.first++ {
		delete(l.done, l.first)
	}
}

// markChunkRestored records that a chunk is restored, and periodically saves the progress in the cluster.
func (l *loader) markChunkRestored(ctx context.Context, s *Server, at int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markRestored(at)
	if time.Since(l.saved) < l.every {
		return nil
	}
	l.saved = time.Now()
	return l.createObjects(ctx, s, l.restoreMarker())
}
