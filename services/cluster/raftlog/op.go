package raftlog

import (
	"github.com/hashicorp/raft"
)

type opKind byte

const (
	opEntries opKind = iota
	opDelete
	opDrop
	opStable
	opCopy
)

// op is a queued write that waits to be committed in a batch.
type op struct {
	kind    opKind
	group   *Group
	buf     []byte // encoded records
	records int
	small   bool // may use the segment's reserve

	entries     []raft.Log  // opEntries
	parts       []*op       // opEntries: replaces entries if they need several batches
	first, last uint64      // set for opDelete, opDrop, and an opEntries that is split into parts
	key         string      // opStable
	val         []byte      // opStable
	copies      []copied    // opCopy: one per record
	after       func(error) // opCopy: a callback, because no caller waits

	done chan error
}

// copied is a live entry that is being copied from an old segment to the active one.
type copied struct {
	group *Group
	index uint64
	ref   ref
	size  int
}

func (l *Log) newOp(k opKind, g *Group) *op {
	o, _ := l.ops.Get().(*op)
	if o == nil {
		o = &op{done: make(chan error, 1)}
	}
	o.kind, o.group, o.small = k, g, k != opCopy
	return o
}

// free returns an op to the pool. The committer must be finished with it.
func (l *Log) free(o *op) {
	if cap(o.buf) > 1<<20 {
		o.buf = nil
	}
	*o = op{buf: o.buf[:0], done: o.done}
	l.ops.Put(o)
}

// do queues an op and waits until it is durable. If a sync hangs, only the goroutine that issued it
// stays blocked. All other callers receive the log's failure.
func (l *Log) do(o *op) error {
	if err := l.enqueue(o); err != nil {
		return err
	}
	l.commitNow()
	select {
	case err := <-o.done:
		l.free(o)
		return err
	case <-l.failed:
		// Do not free the op, because the committer, which may be stuck, still holds it.
		return l.failure
	}
}

// enqueue queues an op. The caller must then commit it or wake the commit goroutine.
func (l *Log) enqueue(o *op) error {
	if err := l.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	if l.closing {
		l.mu.Unlock()
		return ErrClosed
	}
	l.queue = append(l.queue, o)
	l.mu.Unlock()
	return nil
}

func (o *op) complete(err error) {
	if o.after != nil {
		o.after(err)
		return
	}
	o.done <- err
}
