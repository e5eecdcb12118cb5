// Package lock says what locks on tables and advisory locks are, and which of them conflict.
//
// The leader of the first shard keeps them all, each for as long as somebody renews it: a gateway
// those of transactions, a frontend those of sessions. See docs/internals/locks.md.
package lock

import (
	"strings"
	"time"
)

// Each side measures these by its own clock.
const (
	// RenewEvery is how often a claim is renewed.
	RenewEvery = time.Second
	// Trust is how long its owner relies on it, from when the last renewal was sent that succeeded.
	Trust = 6 * time.Second
	// Lease is how long it is kept, from when that arrived or a new leader began.
	Lease = 10 * time.Second
)

const (
	// MaxClaims is how many claims a cluster may have.
	MaxClaims = 1 << 16
	// MaxOwned is how many of them one session may have, or one transaction.
	MaxOwned = 1 << 13
)

// Mode is one of PostgreSQL's (section 13.3.1 of its manual). It is stored: never renumber.
type Mode uint8

// The modes. Advisory locks have Share or Exclusive.
const (
	AccessShare Mode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
)

var modes = [...]struct{ conflicts, name string }{
	{".......x", "AccessShare"},
	{"......xx", "RowShare"},
	{"....xxxx", "RowExclusive"},
	{"...xxxxx", "ShareUpdateExclusive"},
	{"..xx.xxx", "Share"},
	{"..xxxxxx", "ShareRowExclusive"},
	{".xxxxxxx", "Exclusive"},
	{"xxxxxxxx", "AccessExclusive"},
}

// String is the mode as pg_locks shows it.
func (m Mode) String() string { return modes[m].name + "Lock" }

// ModeOf returns the mode that LOCK TABLE names, AccessExclusive if none.
func ModeOf(words string) Mode {
	for m := range AccessExclusive {
		if strings.EqualFold(modes[m].name, strings.ReplaceAll(words, " ", "")) {
			return m
		}
	}
	return AccessExclusive
}

// Space is a kind of key. It is stored: never renumber.
type Space uint8

// The spaces. Those of advisory locks are objsubid in pg_locks.
const (
	Table   Space = iota // the ID of a collection
	Single               // an advisory lock's one int8
	Pair                 // its two int4
	Gateway              // nothing is locked: the claim of a gateway to hear of every LOCK TABLE
)

// Key is what is locked.
type Key struct {
	Space  Space
	Number uint64
}

// Claim is a lock that a session has or wants.
type Claim struct {
	ID      uint64 // its owner makes it up
	Key     Key
	Mode    Mode
	Session uint64 // see wire.SessionID.Short
	PID     int32
	// Implicit: a statement takes it by using the table. Only LOCK TABLE conflicts with that.
	Implicit bool
	// Volatile: its owner cannot outlive the process that keeps it, so it is not stored.
	Volatile bool
	// Waits is since when, in microseconds since 1970; 0: it is granted. Only in lists.
	Waits int64
	// Count is how often its session has taken it. Only between frontends and gateways.
	Count uint64
}

// Conflicts tells whether two claims on one key exclude each other.
func (c *Claim) Conflicts(d *Claim) bool {
	return c.Session != d.Session && !(c.Implicit && d.Implicit) && modes[c.Mode].conflicts[d.Mode] == 'x'
}

// Announced tells whether gateways have to hear of the claim before it is granted.
func (c *Claim) Announced() bool { return c.Key.Space == Table && !c.Implicit }

// IDs returns those of claims.
func IDs(claims []Claim) []uint64 {
	ids := make([]uint64, len(claims))
	for i := range claims {
		ids[i] = claims[i].ID
	}
	return ids
}

// Verb is what the keeper of locks is asked for. Each may be repeated, and is answered with claims.
type Verb uint8

const (
	// Acquire waits for one claim. The answer has it unless it was granted; it keeps its place then.
	Acquire Verb = iota + 1
	// Try is Acquire that waits for no other claim, and fails with LockNotAvailable instead.
	Try
	// Impose tells of implicit claims that a gateway has granted. The answer has those that conflict.
	Impose
	// Renew keeps claims by their IDs. The answer has those that are gone.
	Renew
	// Release ends claims by their IDs.
	Release
	// Watch renews the one claim of a gateway, and says by their IDs which announcements it heeds.
	// The answer has all announcements, and waits until they are others.
	Watch
	// List is answered with all locks.
	List
)
