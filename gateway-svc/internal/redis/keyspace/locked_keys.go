package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// lockedKeys is a command.DB over the keys that a transaction has locked and fetched from their shards.
type lockedKeys struct {
	command.Scratch
	ctx  context.Context
	a    *access
	stmt *txn.Stmt

	undeclared   [][]byte       // keys that the unit used without declaring them
	fetchedBytes int            // bytes fetched, plus keyWeight per key
	sizes        map[string]int // memory size of each modified object
	grown        int            // sum of sizes
	memory       *exec.Budget   // charged with fetchedBytes, grown, working and the messages
	working      int            // bytes used by a script and the reply
	err          error
}

const (
	// keyWeight is charged per key in addition to its bytes, which also limits the number of keys.
	keyWeight = 64
	// maxGrown limits the memory of the objects that a unit has modified. Objects are larger than
	// their dumps.
	maxGrown = 8 * keyspace.MaxValue
)

var (
	errTooLarge = command.Undone(fmt.Sprintf("ERR the keys are locked or span several shards, and are larger than %d MiB, so nothing "+
		"was done: give keys that are used together the same {tag}", keyspace.MaxValue>>20))
	errNoMemory = command.Undone("OOM the keys are locked or span several shards, and --query-memory is exhausted, so nothing was done")
	errSweeps   = dberr.New(dberr.FeatureNotSupported, "a transaction can access only the keys that it has locked")
	errRow      = dberr.New(dberr.ProtocolViolation, "malformed message: invalid row for a locked key")
)

func newLockedKeys(ctx context.Context, a *access) *lockedKeys {
	l := &lockedKeys{ctx: ctx, a: a, sizes: map[string]int{}, memory: a.memory.Budget(math.MaxInt64)}
	l.Scratch = command.Scratch{Keyspace: a.keyspace, Fetch: l.fetch, Keys: map[string]*command.Fetched{}}
	return l
}

// lockAll locks and fetches keys one shard at a time. All units use the same order, so units that
// declare their keys cannot deadlock. The unit's current time is the time at which it has all keys.
func (l *lockedKeys) lockAll(names [][]byte) error {
	keys := make(plan.Keys, 0, len(names))
	for _, name := range names {
		if len(name) <= keyspace.MaxKey { // the command itself rejects longer keys
			keys = append(keys, plan.Key{VShard: l.a.vshard(name), Key: name})
		}
	}
	slices.SortFunc(keys, func(a, b plan.Key) int { return cmp.Or(cmp.Compare(a.VShard, b.VShard), bytes.Compare(a.Key, b.Key)) })
	keys = slices.CompactFunc(keys, func(a, b plan.Key) bool { return bytes.Equal(a.Key, b.Key) })
	parts, err := router.Split(l.a.snap, &plan.KeyspaceLend{Table: l.a.table, Keys: keys}, nil)
	for i := 0; err == nil && i < len(parts); i++ {
		var now int64
		now, err = l.lockAndFetch(parts[i].Op.(*plan.KeyspaceLend))
		l.Time = max(l.Time, now)
	}
	return err
}

// fetch implements Scratch.Fetch.
func (l *lockedKeys) fetch(key []byte) (*object.Object, int64, error) {
	if len(key) > keyspace.MaxKey || l.err != nil { // SORT patterns can produce such names
		return nil, 0, nil
	}
	key = bytes.Clone(key)
	l.undeclared = append(l.undeclared, key)
	if _, err := l.lockAndFetch(&plan.KeyspaceLend{Table: l.a.table, Keys: plan.Keys{{VShard: l.a.vshard(key), Key: key}}}); err != nil {
		return nil, 0, err
	}
	f := l.Keys[string(key)]
	if f == nil {
		return nil, 0, errRow
	}
	return f.Object, f.Version, nil
}

// lockAndFetch locks and fetches keys at one shard, and returns that shard's time.
func (l *lockedKeys) lockAndFetch(op *plan.KeyspaceLend) (now int64, err error) {
	var refused error
	op.Limit = int64(max(keyspace.MaxValue-l.fetchedBytes, 1))
	_, err = l.stmt.Write(l.ctx, &physical.Request{Op: op}, func(b *value.Batch) error {
		if len(b.Cols) < 5 {
			refused = errRow
		}
		for i := 0; i < b.N && refused == nil; i++ {
			refused = l.addPiece(b.Cols[0].At(i).Str(), b.Cols[1].At(i).Str(), b.Cols[2].At(i).Int(), b.Cols[3].At(i).Int())
			now = b.Cols[4].At(i).Int()
		}
		return refused
	})
	if dberr.CodeOf(err) == dberr.ProgramLimitExceeded {
		err = errTooLarge
	}
	return now, cmp.Or(refused, err)
}

// addPiece adds a piece of a key's dump.
func (l *lockedKeys) addPiece(key, piece string, number, mark int64) error {
	if l.fetchedBytes += keyWeight + len(key) + len(piece); l.fetchedBytes > keyspace.MaxValue {
		return errTooLarge
	}
	if err := l.chargeMemory(); err != nil {
		return err
	}
	if number > 0 {
		if f := l.Keys[key]; f != nil && f.Object != nil {
			return f.Object.Extend([]byte(piece))
		}
		return errRow
	}
	f := &command.Fetched{Version: mark}
	if l.Keys[strings.Clone(key)] = f; piece == "" {
		return nil
	}
	o, err := object.Decode([]byte(piece))
	f.Object = &o
	return err
}

// Err implements command.DB.
func (l *lockedKeys) Err() error { return cmp.Or(l.Scratch.Err(), l.err) }

// Changed implements command.DB.
func (l *lockedKeys) Changed(key []byte) {
	l.Scratch.Changed(key)
	l.recordSize(key, l.Keys[string(key)].Object)
}

// Put implements command.DB.
func (l *lockedKeys) Put(key []byte, o object.Object) *object.Object {
	l.recordSize(key, &o)
	return l.Scratch.Put(key, o)
}

// Publish implements command.DB.
func (l *lockedKeys) Publish(m keyspace.Message) int {
	l.Scratch.Publish(m)
	l.enforceLimits()
	return 0
}

// recordSize records the new size of an object.
func (l *lockedKeys) recordSize(key []byte, o *object.Object) {
	size := 0
	if o != nil && o.Items != nil {
		size = o.Items.Size()
	} else if o != nil {
		size = len(o.Bytes)
	}
	l.grown += size - l.sizes[string(key)]
	l.sizes[string(key)] = size
	l.enforceLimits()
}

func (l *lockedKeys) enforceLimits() {
	if l.grown > maxGrown || len(l.Messages) > keyspace.MaxValue {
		l.err = errTooLarge
	} else if l.err == nil {
		l.err = l.chargeMemory()
	}
}

// accountMemory records the memory used by a script and the reply, and reports whether the unit may
// continue.
func (l *lockedKeys) accountMemory(bytes int) bool {
	l.working = bytes
	l.enforceLimits()
	return l.err == nil
}

// chargeMemory charges the unit's current memory use to the gateway's query memory.
func (l *lockedKeys) chargeMemory() error {
	if l.memory.Use(l.fetchedBytes+l.grown+l.working+len(l.Messages)-int(l.memory.Used()), "keys") != nil {
		return errNoMemory
	}
	return nil
}

// Only shards know the full set of keys and the subscriptions, so the following methods fail.

func (l *lockedKeys) Scan(uint32, int, func([]byte, object.Kind)) uint32 { l.err = errSweeps; return 0 }
func (l *lockedKeys) CountKeys() (keys, expiring int64)                  { l.err = errSweeps; return 0, 0 }
func (l *lockedKeys) Flush()                                             { l.err = errSweeps }
func (l *lockedKeys) Subscriptions(func(keyspace.Subscription) bool)     { l.err = errSweeps }
