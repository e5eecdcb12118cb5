package keyspace

import (
	"cmp"
	"context"
	"slices"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// waiter is a client whose command has blocked. A waiter is never handed data, only told to retry.
// Nothing is lost if the client has disconnected, and a wake-up does not need to be durable.
type waiter struct {
	command *command.Waiting
	keys    []string // the command's keys in this shard
	since   int64
	woken   chan struct{}
}

// waitQueue holds the waiters for a key, longest-waiting first.
type waitQueue []*waiter

// Await executes a plan.KeyspaceAwait.
func (st *Store) Await(ctx context.Context, c *catalog.Collection, op *plan.KeyspaceAwait) (ready bool, err error) {
	cmd, err := command.NewWaiting(op.Command)
	if err != nil {
		return false, err
	}
	w := &waiter{command: cmd, since: op.Since, woken: make(chan struct{})}
	for _, key := range cmd.Keys {
		if v := keyspace.VShard(c, key); v >= op.First && v <= op.Last {
			w.keys = append(w.keys, string(key))
		}
	}
	slices.Sort(w.keys)
	w.keys = slices.Compact(w.keys)
	var in *table
	err = st.runStep(ctx, c, st.host.Propose, func(t *table) error {
		if !slices.ContainsFunc(w.keys, func(key string) bool { return t.countServable(w, key) > 0 }) {
			in = t
			t.addWaiter(w)
		}
		return nil
	})
	if in == nil {
		return true, err
	}
	defer func() {
		st.mu.Lock()
		defer st.mu.Unlock()
		in.removeWaiter(w)
	}()
	if err != nil {
		return false, err
	}
	return park(ctx, w.woken, op.Wait)
}

// park waits up to most for an event. If the wait is not brief, it releases the request's admission
// capacity.
func park(ctx context.Context, event <-chan struct{}, most time.Duration) (happened bool, err error) {
	timer := time.NewTimer(min(most, capacity.ReleaseAfter))
	defer timer.Stop()
	for brief := most > capacity.ReleaseAfter; ; brief = false {
		select {
		case <-event:
			return true, nil
		case <-ctx.Done():
			return false, ctx.Err()
		case <-timer.C:
		}
		if !brief {
			return false, nil
		}
		if err := capacity.Release(ctx); err != nil {
			return false, err
		}
		timer.Reset(most - capacity.ReleaseAfter)
	}
}

// countServable returns the number of commands like w's that the key could serve now.
func (t *table) countServable(w *waiter, key string) (n int) {
	st := t.st
	st.err = nil
	if t.Expect([]byte(key)); st.err == nil {
		n = w.command.Ready(t, []byte(key))
	}
	if st.err != nil && st.err != errLocks {
		n = 1 // the retry reports the error
	}
	st.err = nil
	return n
}

func (t *table) addWaiter(w *waiter) {
	for _, key := range w.keys {
		l := t.waitQueues[key]
		if l == nil {
			l = new(waitQueue)
			t.waitQueues[key] = l
		}
		at, _ := slices.BinarySearchFunc(*l, w.since+1, func(o *waiter, since int64) int { return cmp.Compare(o.since, since) })
		*l = slices.Insert(*l, at, w)
	}
}

func (t *table) removeWaiter(w *waiter) {
	for _, key := range w.keys {
		l := t.waitQueues[key]
		if l == nil {
			continue
		}
		if *l = slices.DeleteFunc(*l, func(o *waiter) bool { return o == w }); len(*l) == 0 {
			delete(t.waitQueues, key)
		}
	}
	w.keys = nil
}

func (t *table) wakeWaiter(w *waiter) {
	t.removeWaiter(w)
	close(w.woken)
}

// wakeWaitersForKey wakes as many waiters as the key can serve. The remaining waiters are checked again
// shortly afterwards, because a woken client may never retry.
func (t *table) wakeWaitersForKey(key string) {
	l := t.waitQueues[key]
	if l == nil {
		return
	}
	var woken []*waiter
	for _, w := range *l {
		if t.countServable(w, key) > len(woken) {
			woken = append(woken, w)
		}
	}
	for _, w := range woken {
		t.wakeWaiter(w)
	}
	if len(woken) > 0 && t.waitQueues[key] != nil {
		t.recheck[key] = struct{}{}
		t.st.scheduleMaintenance()
	}
}

// signalDirty signals the keys that the step has modified.
func (t *table) signalDirty() {
	for i := 0; i < len(t.st.dirty) && len(t.waitQueues) > 0; i++ {
		if s := t.st.dirty[i]; !s.hasFlag(lent) { // a lent key is signaled when it is reloaded
			t.wakeWaitersForKey(s.key)
		}
	}
}

func (t *table) wakeAll() {
	for _, l := range t.waitQueues {
		for len(*l) > 0 {
			t.wakeWaiter((*l)[0])
		}
	}
}
