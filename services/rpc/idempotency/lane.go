// Package idempotency gives out the keys of statements that must not be carried out
// twice (wire.Idempotency).
//
// A key's session stands for a lane of the process: one statement after the other
// goes through it, and shards remember the last one's outcome. So there are about
// as many lanes as statements were ever under way at the same time. Lanes are safe
// for concurrent use.
package idempotency

import (
	"crypto/rand"
	"encoding/binary"
	"sync"

	"nodedb.internal/services/rpc/wire"
)

// Lanes are those of one process.
type Lanes struct {
	mu      sync.Mutex
	process [14]byte // random, before the lane's number
	made    int
	taken   int
	free    []wire.Idempotency // last used ones, the newest at the end
}

// New returns Lanes that no other process has.
func New() *Lanes {
	l := new(Lanes)
	rand.Read(l.process[:])
	return l
}

// Take returns the key of a statement in a lane that nobody uses.
func (l *Lanes) Take() wire.Idempotency {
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

// Free gives a lane back: nobody will ask any more for the outcome of anything up
// to k.
func (l *Lanes) Free(k wire.Idempotency) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken--
	l.free = append(l.free, k)
}

// Taken returns how many lanes are in use.
func (l *Lanes) Taken() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(l.taken)
}
