package raftgroup

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
)

// snapshotKey is the key in the stable store under which the newest snapshot's metadata is kept. It
// cannot collide with raft's own keys, which begin with a capital letter.
var snapshotKey = []byte("snapshot")

// snapshotFormat is the newest metadata format that this version can read.
const snapshotFormat = 1

var crcTable = crc64.MakeTable(crc64.ECMA)

// metadata describes the newest snapshot. It is stored as JSON in the stable store.
type metadata struct {
	Format             int
	Index, Term        uint64
	ConfigurationIndex uint64
	Configuration      []byte // raft's encoding
	// FSMIndex and FSMTerm identify the entry up to which the FSM is durable. The entries from there
	// to Index are never delivered to an FSM. While Spool is set, they equal Index and Term, because
	// the true position is known only after the FSM has restored the snapshot.
	FSMIndex, FSMTerm uint64
	// Spool names the file that holds a received snapshot until the FSM has made it durable.
	Spool string `json:",omitempty"`
	Size  int64  `json:",omitempty"`
	CRC   uint64 `json:",omitempty"`
}

func (m *metadata) id() string { return fmt.Sprintf("%d-%d", m.Term, m.Index) }

func (m *metadata) toRaftMeta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 m.id(),
		Index:              m.Index,
		Term:               m.Term,
		Configuration:      raft.DecodeConfiguration(m.Configuration),
		ConfigurationIndex: m.ConfigurationIndex,
		Size:               m.Size,
	}
}

// State is a snapshot of an FSM that is sent to another replica.
type State struct {
	Index, Term uint64
	Size        int64 // exact size of Data in bytes
	Data        io.ReadCloser
}

// Streamer is an FSM whose state can be sent to a replica that is too far behind to catch up from
// the log.
type Streamer interface {
	// Stream returns the FSM's state as of an index that is greater than or equal to the argument
	// after.
	Stream(ctx context.Context, after uint64) (State, error)
}

// snapshots implements raft.SnapshotStore. It keeps only the metadata of the newest snapshot. The
// data itself stays in the FSM.
type snapshots struct {
	log *raftlog.Group
	fsm FSM
	// configAt finds the configuration in effect at an index, if it is newer than the snapshot's
	// configuration. It is set before raft starts.
	configAt func(index uint64) (configuration, bool)
	// received is called with the configuration of a snapshot that another replica sent.
	received func(index uint64, c raft.Configuration)

	copied  atomic.Uint64 // bytes written and read for the last received snapshot
	saving  sync.Mutex    // serializes updates of the newest snapshot
	mu      sync.Mutex
	latest  *metadata
	request context.Context // context of the running Snapshot call
}

// openSnapshots reads the snapshot metadata, and completes any work that a crash interrupted.
func openSnapshots(log *raftlog.Group, fsm FSM) (*snapshots, error) {
	s := &snapshots{log: log, fsm: fsm, request: context.Background()}
	b, err := log.Get(snapshotKey)
	if err != nil && err.Error() != "not found" {
		return nil, err
	}
	if len(b) == 0 {
		return s, s.removeStaleSpools("")
	}
	m := new(metadata)
	if err := json.Unmarshal(b, m); err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "the snapshot metadata of group %d is unreadable", log.ID())
	}
	if m.Format > snapshotFormat {
		return nil, dberr.New(dberr.FeatureNotSupported,
			"the snapshot metadata of group %d has format %d; this version reads up to %d", log.ID(), m.Format, snapshotFormat)
	}
	s.latest = m
	if err := s.removeStaleSpools(m.Spool); err != nil || m.Spool != "" {
		return s, err
	}
	return s, s.repairLog(m)
}

// removeStaleSpools removes spool files left behind by a crash, except for keep.
func (s *snapshots) removeStaleSpools(keep string) error {
	fs, dir := s.spoolDir()
	names, err := fs.List(dir)
	if oserror.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, n := range names {
		if n != keep && strings.HasPrefix(n, s.spoolPrefix()) {
			if err := fs.Remove(fs.PathJoin(dir, n)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkFreeSpace returns an error if receiving a snapshot of this size would use the disk's reserved space.
func (s *snapshots) checkFreeSpace(size int64) error {
	if sp := s.log.Log().Space(); sp.Reserve > 0 && (size < 0 || sp.Free < uint64(size)+sp.Reserve) {
		return dberr.New(dberr.DiskFull, "the disk is full: a snapshot of group %d has %d MB, %d MB are free, %d MB are kept in reserve",
			s.log.ID(), size>>20, sp.Free>>20, sp.Reserve>>20)
	}
	return nil
}

func (s *snapshots) newest() *metadata {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

// saveMetadata durably records m as the newest snapshot.
func (s *snapshots) saveMetadata(m *metadata) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := s.log.Set(snapshotKey, b); err != nil {
		return err
	}
	s.mu.Lock()
	s.latest = m
	s.mu.Unlock()
	return nil
}

// repairLog makes the log consistent with a received snapshot. If the log has the entry at the
// snapshot's index with the same term, all earlier entries match the sender's log too, and there is
// nothing to do.
//
// Otherwise the earlier entries may be divergent, so repair deletes them. If it did not, this
// member could replicate them as a leader. If the log has an entry of a different term at that
// index, repair also replaces it with a no-op of the snapshot's term. Raft compares the leader's
// entries with the stored entry instead of with the snapshot, and would request the snapshot
// forever (hashicorp/raft #697). The no-op matches, and normal conflict handling then removes the
// remaining entries.
//
// The repair must happen after the metadata is saved, or the log would claim a prefix that it
// lacks. It must also happen after the restore, or raft would be missing entries if the restore
// failed.
func (s *snapshots) repairLog(m *metadata) error {
	var l raft.Log
	err := s.log.GetLog(m.Index, &l)
	switch {
	case err == nil && l.Term == m.Term:
		return nil
	case err != nil && err != raft.ErrLogNotFound:
		return err
	}
	if cut := s.log.DeleteRange(1, m.Index-1); cut != nil || err != nil {
		return cut
	}
	return s.log.StoreLog(&raft.Log{Index: m.Index, Term: m.Term, Type: raft.LogNoop})
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(_ raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{store: s, meta: metadata{
		Format: snapshotFormat, Index: index, Term: term,
		Configuration: raft.EncodeConfiguration(c), ConfigurationIndex: cIndex,
		FSMIndex: index, FSMTerm: term,
	}}, nil
}

// List implements raft.SnapshotStore.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	m := s.newest()
	if m == nil {
		return nil, nil
	}
	return []*raft.SnapshotMeta{m.toRaftMeta()}, nil
}

// Open implements raft.SnapshotStore. It reads a received snapshot from its spool file. Otherwise
// it streams the FSM's current state.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m := s.newest()
	if m == nil || m.id() != id {
		return nil, nil, dberr.New(dberr.SnapshotTooOld, "group %d has no snapshot %s any more", s.log.ID(), id)
	}
	if m.Spool != "" {
		rc, err := s.openSpool(m)
		return m.toRaftMeta(), rc, err
	}
	streamer, ok := s.fsm.(Streamer)
	if !ok {
		return nil, nil, dberr.New(dberr.FeatureNotSupported, "the state of group %d cannot be sent", s.log.ID())
	}
	st, err := streamer.Stream(context.Background(), m.FSMIndex)
	if err != nil {
		return nil, nil, err
	}
	fresh := m.toRaftMeta()
	fresh.Size = st.Size
	if st.Index > m.Index {
		fresh.Index, fresh.Term = st.Index, st.Term
	}
	// The receiver gets no entries up to this index, including configuration entries, so the
	// snapshot must carry the configuration at that index.
	if c, ok := s.configAt(fresh.Index); ok && c.index > fresh.ConfigurationIndex {
		fresh.Configuration, fresh.ConfigurationIndex = raft.DecodeConfiguration(c.data), c.index
	}
	return fresh, &closeAtEOF{ReadCloser: st.Data}, nil
}

// closeAtEOF wraps an outgoing snapshot and closes it as soon as it has been read. An open snapshot
// holds disk space, and the receiver may take a long time to restore it.
type closeAtEOF struct {
	io.ReadCloser
	closed bool
}

// Read implements io.Reader.
func (o *closeAtEOF) Read(p []byte) (int, error) {
	if o.closed {
		return 0, io.EOF
	}
	n, err := o.ReadCloser.Read(p)
	if err == io.EOF {
		_ = o.Close() // raft ignores this error too
	}
	return n, err
}

// Close implements io.Closer; it may be called again.
func (o *closeAtEOF) Close() error {
	if o.closed {
		return nil
	}
	o.closed = true
	return o.ReadCloser.Close()
}

// spoolPrefix returns the name prefix of the group's spool files.
func (s *snapshots) spoolPrefix() string { return fmt.Sprintf("%d-", s.log.ID()) }

func (s *snapshots) spoolDir() (vfs.FS, string) {
	l := s.log.Log()
	return l.FS(), l.FS().PathJoin(l.Dir(), "received")
}

// openSpool opens a received snapshot. The reader verifies the checksum at EOF.
func (s *snapshots) openSpool(m *metadata) (io.ReadCloser, error) {
	fs, dir := s.spoolDir()
	f, err := fs.Open(fs.PathJoin(dir, m.Spool))
	if err != nil {
		return nil, err
	}
	return &spoolReader{f: f, meta: m, copied: &s.copied}, nil
}

// releaseSpool deletes the spool file of a received snapshot, now that the FSM is durable up to at.
func (s *snapshots) releaseSpool(at position) error {
	m := s.newest()
	if m == nil || m.Spool == "" {
		return nil
	}
	if at.index == 0 {
		return dberr.New(dberr.Internal, "the state of group %d that was received for index %d is not durable", s.log.ID(), m.Index)
	}
	next := *m
	if at.index < m.Index {
		next.FSMIndex, next.FSMTerm = at.index, at.term
	}
	next.Spool, next.Size, next.CRC = "", 0, 0
	if err := s.saveMetadata(&next); err != nil {
		return err
	}
	if err := s.repairLog(&next); err != nil {
		return err
	}
	fs, dir := s.spoolDir()
	return fs.Remove(fs.PathJoin(dir, m.Spool))
}

// spoolReader reads a spool file and verifies its size and checksum.
type spoolReader struct {
	f      vfs.File
	meta   *metadata
	copied *atomic.Uint64
	n      int64
	crc    uint64
}

// Read implements io.Reader.
func (r *spoolReader) Read(p []byte) (int, error) {
	n, err := r.f.Read(p)
	r.n += int64(n)
	r.copied.Add(uint64(n))
	r.crc = crc64.Update(r.crc, crcTable, p[:n])
	if err == io.EOF && (r.n != r.meta.Size || r.crc != r.meta.CRC) {
		return n, dberr.New(dberr.DataCorrupted, "the received snapshot %s is corrupt", r.meta.Spool)
	}
	return n, err
}

// Close implements io.Closer.
func (r *spoolReader) Close() error { return r.f.Close() }

// sink implements raft.SnapshotSink.
type sink struct {
	store *snapshots
	meta  metadata
	file  vfs.File
}

// ctx returns the context of the Snapshot call that created this sink, if there is one.
func (k *sink) ctx() context.Context {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	return k.store.request
}

// ID implements raft.SnapshotSink.
func (k *sink) ID() string { return k.meta.id() }

// Write appends part of a received snapshot to the spool file.
func (k *sink) Write(p []byte) (int, error) {
	if k.file == nil {
		fs, dir := k.store.spoolDir()
		if err := fs.MkdirAll(dir, 0o755); err != nil {
			return 0, err
		}
		// Use a unique name, because the metadata may still refer to the file of an earlier attempt.
		k.meta.Spool = fmt.Sprintf("%s%s-%s.snapshot", k.store.spoolPrefix(), k.meta.id(), rand.Text()[:8])
		f, err := fs.Create(fs.PathJoin(dir, k.meta.Spool), vfs.WriteCategoryUnspecified)
		if err != nil {
			return 0, err
		}
		k.file = f
		k.store.copied.Store(0)
	}
	// Copy p, because vfs.File.Write may modify its argument.
	n, err := k.file.Write(bytes.Clone(p))
	k.meta.Size += int64(n)
	k.store.copied.Add(uint64(n))
	k.meta.CRC = crc64.Update(k.meta.CRC, crcTable, p[:n])
	return n, err
}

// Close durably records the snapshot as the newest one.
func (k *sink) Close() error {
	if k.file != nil {
		err := k.syncSpool()
		if err == nil {
			err = k.verifySnapshot()
		}
		if err != nil {
			return errors.Join(err, k.discardSpool(k.meta.Spool))
		}
	}
	k.store.saving.Lock()
	defer k.store.saving.Unlock()
	before := k.store.newest()
	if k.file == nil && before != nil && (before.Spool != "" || before.Index > k.meta.Index) {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "group %d received a newer snapshot while it was taking its own", k.store.log.ID())
	}
	if err := k.store.saveMetadata(&k.meta); err != nil {
		return err
	}
	if before != nil && before.Spool != "" {
		if err := k.discardSpool(before.Spool); err != nil {
			return err
		}
	}
	if k.file != nil && k.store.received != nil {
		k.store.received(k.meta.ConfigurationIndex, raft.DecodeConfiguration(k.meta.Configuration))
	}
	return nil
}

// verifySnapshot lets the FSM validate a received snapshot before the metadata refers to it.
func (k *sink) verifySnapshot() error {
	v, ok := k.store.fsm.(Verifier)
	if !ok {
		return nil
	}
	rc, err := k.store.openSpool(&k.meta)
	if err != nil {
		return err
	}
	return errors.Join(v.Verify(rc, k.meta.Size, k.meta.Index, k.meta.Term), rc.Close())
}

func (k *sink) discardSpool(spool string) error {
	fs, dir := k.store.spoolDir()
	return fs.Remove(fs.PathJoin(dir, spool))
}

// syncSpool syncs and closes the spool file, which must be durable before the metadata refers to it.
func (k *sink) syncSpool() error {
	if err := errors.Join(k.file.Sync(), k.file.Close()); err != nil {
		return err
	}
	fs, dir := k.store.spoolDir()
	for _, d := range []string{dir, fs.PathDir(dir)} {
		f, err := fs.OpenDir(d)
		if err != nil {
			return err
		}
		err = f.Sync()
		if cerr := f.Close(); err == nil {
			err = cerr
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Cancel implements raft.SnapshotSink.
func (k *sink) Cancel() error {
	if k.file == nil {
		return nil
	}
	return errors.Join(k.file.Close(), k.discardSpool(k.meta.Spool))
}

// useContext makes the next snapshot use ctx, until done is called.
func (s *snapshots) useContext(ctx context.Context) (done func()) {
	set := func(c context.Context) {
		s.mu.Lock()
		s.request = c
		s.mu.Unlock()
	}
	set(ctx)
	return func() { set(context.Background()) }
}

// HasSnapshot reports whether a group has a snapshot, which means that its log may have been
// truncated.
func HasSnapshot(g *raftlog.Group) (bool, error) {
	b, err := g.Get(snapshotKey)
	return len(b) > 0, err
}
