package raftgroup

import (
	"context"
	"sync/atomic"
	"time"

	"nodedb.internal/services/cluster/raftlog"
)

// retryTrim is the pause after a snapshot that failed.
const retryTrim = time.Second

// lowTrim is the size in bytes at which a snapshot is worth its while when the
// disk is short of space.
const lowTrim = 64 << 10

// trimmer takes snapshots when the group's entries have grown to SnapshotBytes,
// and earlier while the disk is short of space.
type trimmer struct {
	g      *Group
	wake   chan struct{}
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}
	// at is the size in bytes at which the next snapshot is due.
	at atomic.Int64
}

func newTrimmer(g *Group) *trimmer {
	t := &trimmer{g: g, wake: make(chan struct{}, 1), done: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.at.Store(g.cfg.SnapshotBytes)
	return t
}

// look wakes the trimmer if a snapshot is due. raft's FSM goroutine calls it.
func (t *trimmer) look() {
	if t.due() {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

func (t *trimmer) due() bool {
	limit := t.g.cfg.SnapshotBytes
	if limit <= 0 {
		return false
	}
	n := t.g.cfg.Log.Bytes()
	return n >= t.at.Load() || n >= min(limit, lowTrim) && t.g.cfg.Log.Log().Low()
}

func (t *trimmer) run() {
	defer close(t.done)
	defer t.g.cfg.Log.Log().WatchSpace(func(raftlog.Space) { t.look() })()
	for {
		select {
		case <-t.wake:
		case <-t.ctx.Done():
			return
		}
		if !t.due() {
			continue
		}
		err := t.g.Snapshot(t.ctx)
		// What followers still need stays in the log and must not trigger again.
		limit := t.g.cfg.SnapshotBytes
		t.at.Store(max(limit, t.g.cfg.Log.Bytes()+limit/2))
		if err == nil && !t.due() || t.ctx.Err() != nil {
			continue
		}
		if err != nil {
			t.g.logger.Warn("cannot take a snapshot", "error", err)
		}
		select {
		case <-time.After(retryTrim):
			if err != nil {
				t.look()
			}
		case <-t.ctx.Done():
		}
	}
}

// stop waits for a snapshot that is being taken, up to the end of ctx.
func (t *trimmer) stop(ctx context.Context) {
	t.cancel()
	select {
	case <-t.done:
	case <-ctx.Done():
	}
}
