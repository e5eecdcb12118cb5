package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// Progress reports how far a backup, check or restore has advanced.
type Progress struct {
	Table   string // the table being processed
	Rows    int64
	Bytes   int64  // the size of those rows
	Written int64  // bytes that a backup added to the store
	Warning string // says what a restore has left out; if it is set, no other field is
}

// saveEvery is how often a running backup or restore saves a checkpoint.
const saveEvery = 5 * time.Second

// checkpointTimeout limits the time for saving a last checkpoint after an interruption.
const checkpointTimeout = 5 * time.Second

// identity names the cluster setting that distinguishes clusters. The first backup generates its
// value. It prevents one cluster from resuming a backup that another cluster started.
const identity = "backup_identity"

// saver is a backup in progress.
type saver struct {
	store   Store
	server  *Server
	report  func(Progress)
	average int           // average chunk size in bytes
	every   time.Duration // see saveEvery

	m     *Manifest
	z     *zstd.Encoder
	saved time.Time
	now   Progress
}

// Backup writes a point-in-time copy of the cluster to a store and returns its manifest. An
// interrupted backup resumes if the cluster still has the row versions of its timestamp. Otherwise
// everything is read again, and only the chunks that the store lacks are written.
func Backup(ctx context.Context, s Store, from *Server, report func(Progress)) (*Manifest, error) {
	return (&saver{store: s, server: from, report: report, average: chunkBytes, every: saveEvery}).run(ctx)
}

func (b *saver) run(ctx context.Context) (_ *Manifest, err error) {
	if b.z, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1)); err != nil {
		return nil, err
	}
	defer b.z.Close()
	if err := b.resume(ctx); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		if b.m == nil {
			if err := b.beginManifest(ctx); err != nil {
				return nil, err
			}
		}
		release := b.pinTimestamp(ctx)
		err := b.backUpTables(ctx)
		release()
		if err == nil {
			break
		}
		if !isSnapshotGone(err) {
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkpointTimeout)
			defer cancel()
			return nil, errors.Join(err, b.saveProgress(last))
		}
		if attempt == attempts {
			return nil, err
		}
		b.m = nil
	}
	if err := b.advanceSequences(ctx); err != nil {
		return nil, err
	}
	for _, t := range b.m.Tables {
		t.Done, t.After = false, nil
	}
	if err := b.m.save(ctx, b.store, manifests+"/"+b.m.Name()); err != nil {
		return nil, err
	}
	return b.m, b.store.Remove(ctx, unfinished)
}

// resumable is the maximum age of an interrupted backup that can be resumed.
const resumable = 24 * time.Hour

// resume loads the interrupted backup, if it belongs to this cluster and is not too old.
func (b *saver) resume(ctx context.Context) error {
	m, err := loadManifest(ctx, b.store, unfinished)
	if errors.Is(err, fs.ErrNotExist) || dberr.CodeOf(err) == dberr.DataCorrupted {
		return nil
	} else if err != nil {
		return err
	}
	complete, err := b.store.Size(ctx, manifests+"/"+m.Name())
	if complete > 0 || err != nil {
		return err
	}
	objects, err := b.server.readCatalog(ctx)
	if err != nil {
		return err
	}
	same, young := false, false
	for _, o := range objects {
		same = same || o.Setting != nil && o.Setting.Name == identity && o.Setting.Value == m.Cluster
		young = young || o.Time > m.Time && tso.Time(o.Time).Sub(tso.Time(m.Time)) < resumable
	}
	if same && young {
		b.m = m
		b.now.Rows, b.now.Bytes = m.Size()
	}
	return nil
}

// holdEvery is how often the backup tells the cluster that its timestamp is still in use.
const holdEvery = 10 * time.Second

// pinTimestamp prevents garbage collection of the row versions at the backup's timestamp, however slow the
// store is, until release is called.
func (b *saver) pinTimestamp(ctx context.Context) (release func()) {
	ctx, cancel := context.WithCancel(ctx)
	s, done := b.server.Another(), make(chan struct{})
	at := backup.Part{Time: b.m.Time}
	go func() {
		defer close(done)
		defer s.Close()
		for ctx.Err() == nil {
			// The error is ignored because reading the rows reports the same problem.
			_ = s.runWithRetry(ctx, "BACKUP ROWS", jsonArgs(&at), nil, nil)
			select {
			case <-time.After(holdEvery):
			case <-ctx.Done():
			}
		}
	}()
	return func() { cancel(); <-done }
}

// attempts limits how many timestamps a backup tries when their row versions become unreadable
// before it finishes.
const attempts = 5

// isSnapshotGone reports whether err means that the rows at the backup's timestamp can no longer be read,
// because a table was altered or the timestamp is too old.
func isSnapshotGone(err error) bool {
	code := codeOf(err)
	return code == dberr.SnapshotTooOld.SQLState() || code == dberr.ObjectNotInPrerequisiteState.SQLState()
}

// beginManifest starts a new manifest from the current catalog, which fixes the backup's timestamp.
func (b *saver) beginManifest(ctx context.Context) error {
	objects, err := b.server.readCatalog(ctx)
	if err != nil {
		return err
	}
	b.m, b.now = &Manifest{Format: format, Catalog: catalog.Format}, Progress{}
	for _, o := range objects {
		switch {
		case o.Time != 0:
			b.m.Time = o.Time
		case o.Collection != nil && o.Collection.IsSequence():
			b.m.Sequences = append(b.m.Sequences, o)
		case o.Collection != nil:
			b.m.Tables = append(b.m.Tables, &Table{Collection: o.Collection, Done: o.Collection.IsView()})
		case isRestoreMarker(o):
			return dberr.New(dberr.ObjectNotInPrerequisiteState, "the cluster holds a partially restored backup").
				WithHint("Run `nodedb restore` again to finish the restore first.")
		case o.Setting != nil && o.Setting.Name == backup.RestoreSetting:
		case o.Setting != nil && o.Setting.Name == identity:
			b.m.Cluster = o.Setting.Value
		default:
			b.m.Objects = append(b.m.Objects, o)
		}
	}
	if b.m.Cluster == "" {
		b.m.Cluster = rand.Text()
		name := &catalog.PutSetting{Name: identity, Value: b.m.Cluster}
		if err := b.server.createObjects(ctx, backup.Object{Setting: name}); err != nil {
			return err
		}
	}
	return b.saveProgress(ctx)
}

func (b *saver) saveProgress(ctx context.Context) error {
	b.saved = time.Now()
	return b.m.save(ctx, b.store, unfinished)
}

// backUpTables backs up the tables that are not complete yet.
func (b *saver) backUpTables(ctx context.Context) error {
	for _, t := range b.m.Tables {
		if t.Done {
			continue
		}
		if err := b.backUpTable(ctx, t); err != nil {
			return fmt.Errorf("back up table %s: %w", t.Collection.Name, err)
		}
	}
	return nil
}

// advanceSequences moves the backed-up sequences forward to their current values if the backup includes
// unversioned collections. Those collections may contain keys that were allocated after the
// backup's timestamp.
func (b *saver) advanceSequences(ctx context.Context) error {
	if !slices.ContainsFunc(b.m.Tables, func(t *Table) bool { return t.Collection.Engine.Lacks(catalog.Versions) }) {
		return nil
	}
	objects, err := b.server.readCatalog(ctx)
	if err != nil {
		return err
	}
	now := map[catalog.ID]*backup.SequencePosition{}
	for _, o := range objects {
		if o.Position != nil {
			now[o.Collection.ID] = o.Position
		}
	}
	for i := range b.m.Sequences {
		o := &b.m.Sequences[i]
		if at := now[o.Collection.ID]; at != nil && (o.Position == nil || o.Position.Before(o.Collection.Sequence, *at)) {
			o.Position = at
		}
	}
	return nil
}

func (b *saver) backUpTable(ctx context.Context, t *Table) error {
	c := cutter{average: b.average}
	b.now.Table = t.Collection.Name
	var open []Chunk // chunks that end within a key, where a backup cannot resume
	end := func(key []byte, within bool) error {
		k, written, err := c.storeChunk(ctx, b.store, b.z)
		if err != nil {
			return err
		}
		k.Open = within
		if open = append(open, k); !within {
			t.Chunks, t.After, open = append(t.Chunks, open...), append(t.After[:0], key...), nil
		}
		b.now.Rows, b.now.Bytes, b.now.Written = b.now.Rows+k.Rows, b.now.Bytes+k.Bytes, b.now.Written+written
		b.report(b.now)
		if time.Since(b.saved) < b.every {
			return nil
		}
		return b.saveProgress(ctx)
	}
	part := backup.Part{Collection: t.Collection.ID, Version: t.Collection.Version, Time: b.m.Time, After: append([]byte(nil), t.After...)}
	if backup.GrowsDuringBackup(t.Collection) {
		for _, col := range t.Collection.Columns {
			part.Columns = append(part.Columns, col.ID)
		}
	}
	err := b.server.scanRows(ctx, part, func(key, row []byte) error {
		if c.add(key, row) || key != nil && open != nil {
			return end(key, key == nil)
		}
		return nil
	})
	if err == nil && c.rows > 0 {
		err = end(nil, false)
	}
	t.Done = err == nil
	return err
}
