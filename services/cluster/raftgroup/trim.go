package raftgroup

import (
	"context"
	"sync/atomic"
	"time"

	"nodedb.internal/services/cluster/raftlog"
)

// retryTrim is the delay after a failed snapshot.
const retryTrim = time.Second

// lowTrim is the log size in bytes at which a snapshot is worthwhile when disk space is low.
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

// wakeIfDue wakes the trimmer if a snapshot is due. It is called from raft's FSM goroutine.
func (t *trimmer) wakeIfDue() {
	if t.isDue() {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

func (t *trimmer) isDue() bool {
	limit := t.g.cfg.SnapshotBytes
	if limit <= 0 {
		return false
	}
	n := t.g.cfg.Log.Bytes()
	return n >= t.at.Load() || n >= min(limit, lowTrim) && t.g.cfg.Log.Log().Low()
}

func (t *trimmer) run() {
	defer close(t.done)
	defer t.g.cfg.Log.Log().WatchSpace(func(raftlog.Space) { t.wakeIfDue() })()
	for {
		select {
		case <-t.wake:
		case <-t.ctx.Done():
			return
		}
		if !t.isDue() {
			continue
		}
		err := t.g.Snapshot(t.ctx)
		// The entries that are kept for followers must not trigger the next snapshot immediately.
		limit := t.g.cfg.SnapshotBytes
		t.at.Store(max(limit, t.g.cfg.Log.Bytes()+limit/2))
		if err == nil && !t.isDue() || t.ctx.Err() != nil {
			continue
		}
		if err != nil {
			t.g.logger.Warn("cannot take a snapshot", "error", err)
		}
		select {
		case <-time.After(retryTrim):
			if err != nil {
				t.wakeIfDue()
			}
		case <-t.ctx.Done():
		}
	}
}

// stop stops the trimmer and waits for a running snapshot until ctx ends.
func (t *trimmer) stop(ctx context.Context) {
	t.cancel()
	select {
	case <-t.done:
	case <-ctx.Done():
	}
}
