package raftnet

import (
	"bytes"
	"context"
	"hash/crc64"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

const (
	// pieceBytes is the size of the pieces in which a snapshot is streamed.
	pieceBytes = 256 << 10
	// acceptTimeout is how long a follower may take to start fetching before it counts as
	// unreachable.
	acceptTimeout = 3 * time.Second
	// offerAgain is the retry delay when a follower is busy receiving another snapshot.
	offerAgain = 200 * time.Millisecond
	// stallTimeout is how long a transfer may make no progress, and how long a follower that is
	// restoring a snapshot may go without a keepalive.
	stallTimeout = 10 * time.Second
	// aliveEvery is how often a follower sends a keepalive.
	aliveEvery = 2 * time.Second
)

// restoreTimeout is how long a follower may take to restore a fully received snapshot, even while
// it sends keepalives. A healthy restore is not expected to come close.
func restoreTimeout(size uint64) time.Duration {
	const slowest = 1 << 20 // bytes per second
	return time.Hour + time.Duration(size/slowest)*time.Second
}

// muteTimeout is the restore timeout for a follower of an older version, which sends no keepalives.
// Such a follower gives up by itself after this time.
func muteTimeout(size uint64) time.Duration {
	const slowest = 5 << 20 // bytes per second
	return time.Minute + time.Duration(size/slowest)*time.Second
}

var crcTable = crc64.MakeTable(crc64.ECMA)

// offers holds the snapshots that followers may fetch from this process.
type offers struct {
	number atomic.Uint64
	mu     sync.Mutex
	open   map[uint64]*offer // guarded by mu
}

type offer struct {
	group  uint64
	peer   string
	taken  atomic.Bool
	speaks atomic.Bool // the follower sends keepalives
	sent   atomic.Bool // the follower has the whole snapshot
	watch  *watchdog
	over   func() bool // reports that the leader should stop waiting

	mu   sync.Mutex
	data io.Reader // guarded by mu; nil when the offer is withdrawn
}

func (o *offer) read(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.data == nil {
		return 0, dberr.New(dberr.SnapshotTooOld, "the snapshot of group %d is not offered any more", o.group)
	}
	return io.ReadFull(o.data, p)
}

// handleKeepalive handles a keepalive from the follower. During the transfer, only data counts as progress.
// After the transfer, the leader may stop waiting, and the follower continues the restore
// regardless.
func (o *offer) handleKeepalive([]byte) error {
	o.speaks.Store(true)
	if !o.sent.Load() {
		return nil
	}
	if o.over() {
		return dberr.New(dberr.NotLeader, "group %d has another leader, or %s has left it", o.group, o.peer)
	}
	o.watch.resetTimeout(stallTimeout)
	return nil
}

// finishTransfer is called when the follower has fetched the whole snapshot.
func (o *offer) finishTransfer(size uint64) {
	if o.speaks.Load() {
		o.watch.resetTimeout(stallTimeout)
	} else {
		o.watch.resetTimeout(muteTimeout(size))
	}
	o.sent.Store(true)
}

// InstallSnapshot implements raft.Transport. It waits for as long as the follower sends keepalives.
func (t *Transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, a *raft.InstallSnapshotRequest, r *raft.InstallSnapshotResponse, data io.Reader) error {
	n := t.net
	if n.cfg.Peers == nil {
		return dberr.New(dberr.CannotConnectNow, "%s has no peers", n.cfg.Node)
	}
	ctx, watch := withWatchdog(t.ctx, acceptTimeout)
	defer watch.stop()
	o := &offer{group: t.id, peer: string(id), data: data, watch: watch}
	o.over = func() bool { return t.Member() != nil && !t.isLeaderOf(a.Term, o.peer) }
	number := n.offers.number.Add(1)
	n.offers.mu.Lock()
	n.offers.open[number] = o
	n.offers.mu.Unlock()
	defer n.withdrawOffer(number)
	m := wire.RaftInstall{
		Group: t.id, Term: a.Term, Offer: number, Version: int64(a.SnapshotVersion), LastIndex: a.LastLogIndex, LastTerm: a.LastLogTerm,
		Configuration: a.Configuration, ConfigurationIndex: a.ConfigurationIndex, Size: a.Size,
	}
	var b []byte
	var err error
	for until := time.Now().Add(stallTimeout); ; watch.resetTimeout(acceptTimeout) {
		b, err = n.cfg.Peers.Conn(o.peer).Call(ctx, wire.RaftOffer, m.Append(nil), o.handleKeepalive)
		// Retry here if the follower is busy, because raft would back off for a long time. The open
		// snapshot holds disk space meanwhile, so do not wait for an unreachable follower.
		if dberr.CodeOf(err) != dberr.Busy || time.Now().After(until) || !t.leadsAfter(offerAgain, a.Term, o.peer) {
			break
		}
	}
	if err != nil {
		return err
	}
	v, err := wire.DecodeRaftVoted(b)
	if err != nil {
		return err
	}
	r.Term, r.Success = v.Term, v.Granted
	match := uint64(0)
	if v.Granted {
		match = a.LastLogIndex
	}
	t.recordProgress(o.peer, a.Term, match)
	return nil
}

// withdrawOffer ends an offer, after which its data is no longer read.
func (n *Network) withdrawOffer(number uint64) {
	n.offers.mu.Lock()
	o := n.offers.open[number]
	delete(n.offers.open, number)
	n.offers.mu.Unlock()
	o.mu.Lock()
	o.data = nil
	o.mu.Unlock()
}

// serveFetch streams an offered snapshot to the follower. Each offer can be fetched only once.
func (n *Network) serveFetch(ctx context.Context, peer string, body []byte, part func([]byte) error) ([]byte, error) {
	us, err := wire.DecodeRaftNumbers(body)
	if err != nil {
		return nil, err
	}
	if len(us) != 2 || part == nil {
		return nil, dberr.New(dberr.ProtocolViolation, "a snapshot fetch must name a group and an offer, and accept a streamed response")
	}
	n.offers.mu.Lock()
	o := n.offers.open[us[1]]
	n.offers.mu.Unlock()
	if o == nil || o.group != us[0] || o.peer != peer || !o.taken.CompareAndSwap(false, true) {
		return nil, dberr.New(dberr.SnapshotTooOld, "no snapshot %d of group %d is offered to %s", us[1], us[0], peer)
	}
	o.watch.resetTimeout(stallTimeout)
	f := wire.RaftFetched{}
	buf := make([]byte, pieceBytes)
	var msg []byte
	for {
		k, err := o.read(buf)
		if k > 0 {
			f.CRC = crc64.Update(f.CRC, crcTable, buf[:k])
			msg = (&wire.RaftPiece{Offset: f.Size, Data: buf[:k]}).Append(msg[:0])
			if err := part(bytes.Clone(msg)); err != nil {
				return nil, err
			}
			f.Size += uint64(k)
			n.cfg.Metrics.snapshotSent.Add(float64(k))
			o.watch.resetTimeout(stallTimeout)
		}
		switch {
		case err == io.EOF || err == io.ErrUnexpectedEOF:
			o.finishTransfer(f.Size)
			return f.Append(nil), nil
		case err != nil:
			return nil, err
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case o.watch.ctx.Err() != nil:
			return nil, context.Cause(o.watch.ctx)
		}
	}
}

// handleInstall accepts an offer. It fetches the snapshot while raft stores it, and sends empty response
// parts as keepalives until raft is done.
func (n view) handleInstall(ctx context.Context, peer string, body []byte, part func([]byte) error) ([]byte, error) {
	m, err := wire.DecodeRaftInstall(body)
	if err != nil {
		return nil, err
	}
	t, err := n.findVisibleGroup(m.Group)
	if err != nil {
		return nil, err
	}
	switch {
	case part == nil:
		return nil, dberr.New(dberr.ProtocolViolation, "a snapshot offer must accept a streamed response")
	case n.cfg.Peers == nil:
		return nil, dberr.New(dberr.CannotConnectNow, "%s has no peers", n.cfg.Node)
	}
	if t.room != nil {
		if err := t.room(m.Size); err != nil {
			return nil, err
		}
	}
	select {
	case n.incoming <- struct{}{}:
	default:
		n.installing.Add(1)
		return nil, dberr.New(dberr.Busy, "%s is already receiving another snapshot", n.cfg.Node)
	}
	taken := false // set once the goroutine below owns the token of n.incoming
	defer func() {
		if !taken {
			<-n.incoming
		}
	}()
	ctx, watch := withWatchdog(ctx, stallTimeout)
	defer watch.stop()
	r, w := io.Pipe()
	fetched := make(chan struct{})
	if !n.spawn(func() {
		defer close(fetched)
		w.CloseWithError(n.pullSnapshot(ctx, watch, peer, m, w))
	}) {
		return nil, t.stoppingError()
	}
	defer func() { <-fetched }()
	defer r.CloseWithError(io.ErrClosedPipe)
	answers := make(chan raft.RPCResponse, 1)
	taken = n.spawn(func() {
		defer func() { <-n.incoming }()
		// Raft may keep restoring long after the leader has stopped waiting.
		resp, err := t.deliverToRaft(t.ctx, raft.RPC{Reader: r, Command: &raft.InstallSnapshotRequest{
			RPCHeader: headerFrom(peer), SnapshotVersion: raft.SnapshotVersion(m.Version), Term: m.Term, Leader: []byte(peer),
			LastLogIndex: m.LastIndex, LastLogTerm: m.LastTerm, Configuration: m.Configuration, ConfigurationIndex: m.ConfigurationIndex, Size: m.Size,
		}}, nil)
		answers <- raft.RPCResponse{Response: resp, Error: err}
	})
	if !taken {
		return nil, t.stoppingError()
	}
	a, err := awaitInstall(ctx, answers, part)
	if err != nil {
		return nil, err
	}
	return (&wire.RaftVoted{Term: a.Term, Granted: a.Success}).Append(nil), nil
}

// awaitInstall waits for raft's response and sends keepalives to the leader meanwhile.
func awaitInstall(ctx context.Context, answers <-chan raft.RPCResponse, part func([]byte) error) (*raft.InstallSnapshotResponse, error) {
	alive := time.NewTicker(aliveEvery)
	defer alive.Stop()
	for {
		if err := part(nil); err != nil {
			return nil, err
		}
		select {
		case x := <-answers:
			a, ok := x.Response.(*raft.InstallSnapshotResponse)
			if x.Error == nil && !ok {
				return nil, dberr.New(dberr.Internal, "raft answered a snapshot with %T", x.Response)
			}
			return a, x.Error
		case <-alive.C:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// pullSnapshot fetches a snapshot into w. It returns io.EOF only if the snapshot arrived completely.
func (n *Network) pullSnapshot(ctx context.Context, watch *watchdog, peer string, m *wire.RaftInstall, w io.Writer) error {
	var size, crc uint64
	b, err := n.cfg.Peers.Conn(peer).Call(ctx, wire.RaftFetch, wire.AppendRaftNumbers(nil, []uint64{m.Group, m.Offer}), func(p []byte) error {
		piece, err := wire.DecodeRaftPiece(p)
		if err != nil {
			return err
		}
		if piece.Offset != size || size+uint64(len(piece.Data)) > uint64(m.Size) {
			return dberr.New(dberr.ProtocolViolation, "%d bytes of a snapshot at %d, not at %d of %d", len(piece.Data), piece.Offset, size, m.Size)
		}
		crc = crc64.Update(crc, crcTable, piece.Data)
		size += uint64(len(piece.Data))
		n.cfg.Metrics.snapshotReceived.Add(float64(len(piece.Data)))
		if _, err := w.Write(piece.Data); err != nil {
			return err
		}
		watch.resetTimeout(stallTimeout)
		return nil
	})
	if err != nil {
		return err
	}
	f, err := wire.DecodeRaftFetched(b)
	if err != nil {
		return err
	}
	if f.Size != size || size != uint64(m.Size) || f.CRC != crc {
		return dberr.New(dberr.DataCorrupted, "a snapshot of group %d is incomplete or corrupt: received %d of %d bytes", m.Group, size, m.Size)
	}
	watch.resetTimeout(restoreTimeout(size))
	return io.EOF
}

// watchdog cancels a context when no progress is reported for a while.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func withWatchdog(parent context.Context, d time.Duration) (context.Context, *watchdog) {
	w := &watchdog{}
	w.ctx, w.cancel = context.WithCancelCause(parent)
	w.timer = time.AfterFunc(d, func() { w.cancel(dberr.New(dberr.ConnectionFailure, "the snapshot transfer stalled")) })
	return w.ctx, w
}

func (w *watchdog) resetTimeout(d time.Duration) { w.timer.Reset(d) }

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(context.Canceled)
}
