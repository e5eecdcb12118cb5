// Package uuid generates random and time-ordered UUIDs.
package uuid

import (
	"crypto/rand"
	"encoding/binary"
	"sync"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// genUUID generates a random UUID (version 4).
func genUUID(*fn.Ctx) (value.Value, error) {
	var b [16]byte
	rand.Read(b[:])
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return value.NewString(value.UUID, string(b[:])), nil
}

// lastUUID is the time of the latest uuidv7, in units of 2^-12 ms.
var lastUUID struct {
	sync.Mutex
	at uint64
}

// uuidV7 generates a time-ordered UUID (RFC 9562, version 7) from 48 bits of milliseconds, 12 bits
// of sub-millisecond time and 62 random bits. The time is incremented if necessary so that the
// UUIDs of one process strictly increase.
func uuidV7(*fn.Ctx) (value.Value, error) {
	t := clock.Now()
	at := uint64(t.UnixMilli())<<12 | uint64(t.Nanosecond()%1_000_000)<<12/1_000_000
	lastUUID.Lock()
	at = max(at, lastUUID.at+1)
	lastUUID.at = at
	lastUUID.Unlock()
	var b [16]byte
	rand.Read(b[8:])
	binary.BigEndian.PutUint64(b[:8], at>>12<<16|0x7000|at&0xfff)
	b[8] = b[8]&0x3f | 0x80
	return value.NewString(value.UUID, string(b[:])), nil
}

// Functions lists the generators of UUIDs; uuidv7 and uuidv4 are PostgreSQL 18's.
var Functions = []fn.Def{
	{20010, "uuidv7() uuid", "v", uuidV7},
	{20011, "uuidv4() uuid", "v", genUUID},
	{3432, "gen_random_uuid() uuid", "v", genUUID},
}
