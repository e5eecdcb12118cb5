// Package idempotency allocates idempotency keys (wire.Idempotency), so that a retried write
// executes at most once.
//
// Each key belongs to an idempotency session, called a lane in this package. A session runs one
// statement at a time, and shards remember the outcome of its last statement. Sessions are reused,
// so a process has about as many as its peak number of concurrent statements. A Pool is safe for
// concurrent use.
package idempotency

import (
	"crypto/rand"
	"encoding/binary"
	"sync"

	"nodedb.internal/services/rpc/wire"
)

// Pool holds the idempotency sessions of one process.
type Pool struct {
	mu      sync.Mutex
	process [14]byte // random prefix of every session ID
	made    int
	taken   int
	free    []wire.Idempotency // last key of each idle session, newest last
}

// New returns a pool whose session IDs are unique to this process.
func New() *Pool {
	l := new(Pool)
	rand.Read(l.process[:])
	return l
}

// Take reserves an idle session and returns the key for its next statement.
func (l *Pool) Take() wire.Idempotency {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken++
	if n := len(l.free); n > 0 {
		k := l.free[n-1]
		l.free = l.free[:n-1]
		return k.Statement()
	}
	if l.made == 1<<16 {
		rand.Read(l.process[:])
		l.made = 0
	}
	var k wire.Idempotency
	copy(k.Session[:], l.process[:])
	binary.BigEndian.PutUint16(k.Session[len(l.process):], uint16(l.made))
	l.made++
	return k.Statement()
}

// Free returns a session to the pool. The caller must not ask for the outcome of k or any earlier
// key afterwards.
func (l *Pool) Free(k wire.Idempotency) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken--
	l.free = append(l.free, k)
}

// Taken returns the number of sessions in use.
func (l *Pool) Taken() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(l.taken)
}
