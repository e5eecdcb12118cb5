package keyspaces

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// registers reads, sets, increments, deletes and compare-and-sets keys. Each key must be
// linearizable.
type registers struct {
	next atomic.Int64 // counts operations

	mu  sync.Mutex
	ops map[string][]porcupine.Operation // by key; guarded by mu
}

// access is an operation and its result. The value 0 means that the key does not exist.
type access struct {
	kind     byte // 'g'et, 's'et, 'i'ncr, get and 'd'elete, 'c'ompare and set
	old, new int64
	unknown  bool
	got      int64 // the result; for compare-and-set, 1 if it succeeded
}

var registerModel = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, _ any) (bool, any) {
		v, a := state.(int64), input.(access)
		want := v
		switch a.kind {
		case 's':
			return true, a.new
		case 'i':
			v++
			want = v
		case 'd':
			v = 0
		case 'c':
			if want = 0; v == a.old {
				want, v = 1, a.new
			}
		}
		return a.unknown || a.got == want, v
	},
}

const compareAndSet = `if (redis.call('GET', KEYS[1]) or '0') ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1`

var epoch = time.Now()

func (r *registers) setup(*client) error {
	r.ops = map[string][]porcupine.Operation{}
	return nil
}

func (r *registers) clients() []operation {
	return []operation{r.runOperation, r.runOperation, r.runOperation}
}

func (r *registers) runOperation(_ context.Context, c *client) error {
	n := r.next.Add(1)
	// Switch to new keys periodically, because the linearizability search needs memory quadratic in
	// the length of a key's history.
	key, value := fmt.Sprintf("register:%d:%d", n/10_000, c.rng.IntN(4)), n*1000
	switch c.rng.IntN(8) {
	case 0:
		return r.execAndRecord(c, key, access{kind: 's', new: value}, "SET", key, value).err
	case 1:
		return r.execAndRecord(c, key, access{kind: 'i'}, "INCR", key).err
	case 2:
		return r.execAndRecord(c, key, access{kind: 'd'}, "GETDEL", key).err
	case 3:
		old := r.get(c, key).number()
		return r.execAndRecord(c, key, access{kind: 'c', old: old, new: value}, "EVAL", compareAndSet, 1, key, old, value).err
	case 4:
		return r.compareAndSetWithWatch(c, key, value)
	}
	return r.get(c, key).err
}

func (r *registers) get(c *client, key string) reply {
	return r.execAndRecord(c, key, access{kind: 'g'}, "GET", key)
}

func (r *registers) execAndRecord(c *client, key string, a access, args ...any) reply {
	call := time.Since(epoch)
	got := c.do(args...)
	a.got = got.number()
	r.recordOperation(key, a, call, got.err)
	return got
}

// compareAndSetWithWatch does a compare-and-set with WATCH. An aborted EXEC is not recorded, because it may abort
// spuriously.
func (r *registers) compareAndSetWithWatch(c *client, key string, value int64) error {
	if err := c.do("WATCH", key).err; err != nil {
		c.close() // otherwise the connection's next EXEC would fail
		return err
	}
	old := r.get(c, key)
	if old.err != nil {
		c.close()
		return old.err
	}
	call := time.Since(epoch)
	got := c.execMulti(formatCommand("SET", key, value))
	if !got.null {
		r.recordOperation(key, access{kind: 'c', old: old.number(), new: value, got: 1}, call, got.err)
	}
	return got.err
}

func (r *registers) recordOperation(key string, a access, call time.Duration, err error) {
	end := time.Since(epoch)
	switch o := outcomeOf(err); {
	case o == refused, o == unknown && a.kind == 'g':
		return
	case o == unknown:
		a.unknown, end = true, math.MaxInt64
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops[key] = append(r.ops[key], porcupine.Operation{Input: a, Call: int64(call), Return: int64(end)})
}

func (r *registers) check(c *client) error {
	for key := range r.ops {
		if err := r.get(c, key).err; err != nil {
			return err
		}
		if err := checkLinearizable(r.ops[key]); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// checkLinearizable checks a history, or as long a prefix as it can check in time, because the search
// can take exponential time.
func checkLinearizable(ops []porcupine.Operation) error {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	for n, limit := len(ops), progressTimeout/2; ; n, limit = n/2, limit/2 {
		switch verdict := porcupine.CheckOperationsTimeout(registerModel, historyPrefix(ops, n), limit); {
		case verdict == porcupine.Illegal:
			return fmt.Errorf("the first %d of %d operations have no order", n, len(ops))
		case verdict == porcupine.Ok:
			if n < len(ops) {
				log.Printf("registers: %d of %d operations were checked before the time limit", n, len(ops))
			}
			return nil
		case n <= 1:
			return fmt.Errorf("none of %d operations could be checked in time", len(ops))
		}
	}
}

// historyPrefix returns the first n operations, with only the results that are known when the next
// operation begins.
func historyPrefix(ops []porcupine.Operation, n int) (known []porcupine.Operation) {
	for _, op := range ops[:n] {
		if a := op.Input.(access); n < len(ops) && op.Return >= ops[n].Call {
			if a.kind == 'g' {
				continue
			}
			a.unknown = true
			op.Input, op.Return = a, math.MaxInt64
		}
		known = append(known, op)
	}
	return known
}
