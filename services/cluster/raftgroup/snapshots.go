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

// snapshotKey is the stable key of the newest snapshot's metadata. raft's own
// keys begin with a capital letter.
var snapshotKey = []byte("snapshot")

// snapshotFormat is the newest format of the metadata that is understood.
const snapshotFormat = 1

var crcTable = crc64.MakeTable(crc64.ECMA)

// metadata describes the newest snapshot, as JSON in the stable store.
type metadata struct {
	Format             int
	Index, Term        uint64
	ConfigurationIndex uint64
	Configuration      []byte // raft's encoding
	// FSMIndex and FSMTerm are of the entry up to which the state is durable.
	// Entries from there to Index never reach an FSM. While there is a Spool they are
	// Index and Term: where its state stands only the FSM can tell that restores it.
	FSMIndex, FSMTerm uint64
	// Spool is the file with a received state that is not durable elsewhere yet.
	Spool string `json:",omitempty"`
	Size  int64  `json:",omitempty"`
	CRC   uint64 `json:",omitempty"`
}

func (m *metadata) id() string { return fmt.Sprintf("%d-%d", m.Term, m.Index) }

func (m *metadata) raft() *raft.SnapshotMeta {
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

// State is a copy of an FSM's state for another replica.
type State struct {
	Index, Term uint64
	Size        int64 // exact
	Data        io.ReadCloser
}

// Streamer is an FSM whose state can be sent to a replica that is too far
// behind for the log.
type Streamer interface {
	// Stream returns the state at an index that is at least after.
	Stream(ctx context.Context, after uint64) (State, error)
}

// snapshots implements raft.SnapshotStore. It keeps one snapshot: the metadata
// of the newest durable state. The state itself is the FSM's.
type snapshots struct {
	log *raftlog.Group
	fsm FSM
	// configAt finds the configuration in force at an index, if it is newer than
	// the snapshot's. Set before raft runs.
	configAt func(index uint64) (configuration, bool)
	// received is called with the configuration of a state that another replica
	// sent.
	received func(index uint64, c raft.Configuration)

	copied  atomic.Uint64 // bytes written and read of the state that came last
	saving  sync.Mutex    // one snapshot becomes the newest at a time
	mu      sync.Mutex
	latest  *metadata
	request context.Context // of the running Snapshot call
}

// openSnapshots reads the metadata, and finishes what a crash interrupted.
func openSnapshots(log *raftlog.Group, fsm FSM) (*snapshots, error) {
	s := &snapshots{log: log, fsm: fsm, request: context.Background()}
	b, err := log.Get(snapshotKey)
	if err != nil && err.Error() != "not found" {
		return nil, err
	}
	if len(b) == 0 {
		return s, s.sweep("")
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
	if err := s.sweep(m.Spool); err != nil || m.Spool != "" {
		return s, err
	}
	return s, s.repair(m)
}

// sweep removes what a crash left of received states, but for keep.
func (s *snapshots) sweep(keep string) error {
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

// room refuses to receive a state that would take of the disk's reserve.
func (s *snapshots) room(size int64) error {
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

// save makes m the newest snapshot, durably.
func (s *snapshots) save(m *metadata) error {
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

// repair brings the log in line with a received state. If it has the entry at the state's
// index, all before that is the sender's as well. Else nothing says so: entries before go,
// or this member would pass them on as a leader. And if the stored entry is of another
// term, a no-op of the snapshot's takes its place: raft compares the leader's entries with
// it instead of with the snapshot, and would ask for the snapshot again, forever
// (hashicorp/raft #697). The no-op matches, and ordinary conflict handling then removes the
// rest. All this must come after the metadata, or the log would claim a prefix that it lacks,
// and after the restore, or raft would miss entries if that fails.
func (s *snapshots) repair(m *metadata) error {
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
	return []*raft.SnapshotMeta{m.raft()}, nil
}

// Open implements raft.SnapshotStore. A received state is read from its spool;
// otherwise the state is streamed from the FSM, as fresh as it is now.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m := s.newest()
	if m == nil || m.id() != id {
		return nil, nil, dberr.New(dberr.SnapshotTooOld, "group %d has no snapshot %s any more", s.log.ID(), id)
	}
	if m.Spool != "" {
		rc, err := s.openSpool(m)
		return m.raft(), rc, err
	}
	streamer, ok := s.fsm.(Streamer)
	if !ok {
		return nil, nil, dberr.New(dberr.FeatureNotSupported, "the state of group %d cannot be sent", s.log.ID())
	}
	st, err := streamer.Stream(context.Background(), m.FSMIndex)
	if err != nil {
		return nil, nil, err
	}
	fresh := m.raft()
	fresh.Size = st.Size
	if st.Index > m.Index {
		fresh.Index, fresh.Term = st.Index, st.Term
	}
	// Who receives this gets no entry up to its index, those of members included.
	if c, ok := s.configAt(fresh.Index); ok && c.index > fresh.ConfigurationIndex {
		fresh.Configuration, fresh.ConfigurationIndex = raft.DecodeConfiguration(c.data), c.index
	}
	return fresh, &once{ReadCloser: st.Data}, nil
}

// once is a state on its way. It is closed when it has been read, since it keeps room on
// the disk, and its receiver may take long to restore it.
type once struct {
	io.ReadCloser
	closed bool
}

// Read implements io.Reader.
func (o *once) Read(p []byte) (int, error) {
	if o.closed {
		return 0, io.EOF
	}
	n, err := o.ReadCloser.Read(p)
	if err == io.EOF {
		_ = o.Close() // raft ignores it, too
	}
	return n, err
}

// Close implements io.Closer; it may be called again.
func (o *once) Close() error {
	if o.closed {
		return nil
	}
	o.closed = true
	return o.ReadCloser.Close()
}

// spoolPrefix begins the names of the group's received states.
func (s *snapshots) spoolPrefix() string { return fmt.Sprintf("%d-", s.log.ID()) }

func (s *snapshots) spoolDir() (vfs.FS, string) {
	l := s.log.Log()
	return l.FS(), l.FS().PathJoin(l.Dir(), "received")
}

// openSpool reads a received state; its checksum is compared at the end.
func (s *snapshots) openSpool(m *metadata) (io.ReadCloser, error) {
	fs, dir := s.spoolDir()
	f, err := fs.Open(fs.PathJoin(dir, m.Spool))
	if err != nil {
		return nil, err
	}
	return &spoolReader{f: f, meta: m, copied: &s.copied}, nil
}

// release forgets a received state, which the FSM now holds durably, up to at.
func (s *snapshots) release(at position) error {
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
	if err := s.save(&next); err != nil {
		return err
	}
	if err := s.repair(&next); err != nil {
		return err
	}
	fs, dir := s.spoolDir()
	return fs.Remove(fs.PathJoin(dir, m.Spool))
}

// spoolReader checks what it reads.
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
		return n, dberr.New(dberr.DataCorrupted, "the received snapshot %s is damaged", r.meta.Spool)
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

// ctx is the context of the Snapshot call that made this sink, if any.
func (k *sink) ctx() context.Context {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	return k.store.request
}

// ID implements raft.SnapshotSink.
func (k *sink) ID() string { return k.meta.id() }

// Write takes a part of a received state.
func (k *sink) Write(p []byte) (int, error) {
	if k.file == nil {
		fs, dir := k.store.spoolDir()
		if err := fs.MkdirAll(dir, 0o755); err != nil {
			return 0, err
		}
		// A name that no earlier attempt has: its file may be the one that counts.
		k.meta.Spool = fmt.Sprintf("%s%s-%s.snapshot", k.store.spoolPrefix(), k.meta.id(), rand.Text()[:8])
		f, err := fs.Create(fs.PathJoin(dir, k.meta.Spool), vfs.WriteCategoryUnspecified)
		if err != nil {
			return 0, err
		}
		k.file = f
		k.store.copied.Store(0)
	}
	// A file may change the bytes that it is given.
	n, err := k.file.Write(bytes.Clone(p))
	k.meta.Size += int64(n)
	k.store.copied.Add(uint64(n))
	k.meta.CRC = crc64.Update(k.meta.CRC, crcTable, p[:n])
	return n, err
}

// Close makes the snapshot the newest one, durably.
func (k *sink) Close() error {
	if k.file != nil {
		err := k.finish()
		if err == nil {
			err = k.verify()
		}
		if err != nil {
			return errors.Join(err, k.discard(k.meta.Spool))
		}
	}
	k.store.saving.Lock()
	defer k.store.saving.Unlock()
	before := k.store.newest()
	if k.file == nil && before != nil && (before.Spool != "" || before.Index > k.meta.Index) {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "group %d has received a state meanwhile", k.store.log.ID())
	}
	if err := k.store.save(&k.meta); err != nil {
		return err
	}
	if before != nil && before.Spool != "" {
		if err := k.discard(before.Spool); err != nil {
			return err
		}
	}
	if k.file != nil && k.store.received != nil {
		k.store.received(k.meta.ConfigurationIndex, raft.DecodeConfiguration(k.meta.Configuration))
	}
	return nil
}

// verify shows a received state to the FSM before anything rests on it.
func (k *sink) verify() error {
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

func (k *sink) discard(spool string) error {
	fs, dir := k.store.spoolDir()
	return fs.Remove(fs.PathJoin(dir, spool))
}

// finish makes the spool file durable before the metadata names it.
func (k *sink) finish() error {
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
	return errors.Join(k.file.Close(), k.discard(k.meta.Spool))
}

// serve lends ctx to the snapshot that is taken next; done ends that.
func (s *snapshots) serve(ctx context.Context) (done func()) {
	set := func(c context.Context) {
		s.mu.Lock()
		s.request = c
		s.mu.Unlock()
	}
	set(ctx)
	return func() { set(context.Background()) }
}

// HasSnapshot reports whether a group's log was ever cut.
func HasSnapshot(g *raftlog.Group) (bool, error) {
	b, err := g.Get(snapshotKey)
	return len(b) > 0, err
}
