package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// registers reads, writes and compare-and-sets rows with autocommit statements. Each row must be
// linearizable.
type registers struct {
	next atomic.Int64
	mu   sync.Mutex
	ops  []porcupine.Operation
}

type registerOp struct {
	kind     byte // 'r'ead, 'w'rite, 'c'ompare and set
	key      int
	old, new int64
}

type registerOut struct {
	known bool
	value int64 // the result of a read
	set   bool  // whether a compare-and-set succeeded
}

const registerKeys = 12

// registerModel is the sequential specification of one register.
var registerModel = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		v, in, out := state.(int64), input.(registerOp), output.(registerOut)
		switch in.kind {
		case 'r':
			return out.value == v, v
		case 'w':
			return true, in.new
		}
		equal := v == in.old
		if equal {
			return !out.known || out.set, in.new
		}
		return !out.known || !out.set, v
	},
}

func (*registers) name() string                   { return "registers" }
func (*registers) detectableFault() faultInjector { return faultInjector{stale: true} }

func (*registers) setup() []string {
	return []string{
		"CREATE TABLE registers (id int PRIMARY KEY, v bigint)",
		fmt.Sprintf("INSERT INTO registers SELECT g, 0 FROM generate_series(0, %d) g", registerKeys-1),
	}
}

func (r *registers) clients() (fs []func(context.Context, *client) error) {
	for id := range 4 {
		last := map[int]int64{}
		fs = append(fs, func(ctx context.Context, c *client) error {
			in := registerOp{key: c.rng.IntN(registerKeys)}
			var got rows
			var n int64
			var err error
			call := nanosSinceEpoch()
			switch c.rng.IntN(4) {
			case 0:
				in.kind, in.new = 'w', r.next.Add(1)
				_, n, err = c.execStatement(ctx, "UPDATE registers SET v = $1 WHERE id = $2", in.new, in.key)
				if err == nil && n != 1 {
					return fmt.Errorf("a write met %d rows", n)
				}
			case 1:
				in.kind, in.old, in.new = 'c', last[in.key], r.next.Add(1)
				_, n, err = c.execStatement(ctx, "UPDATE registers SET v = $1 WHERE id = $2 AND v = $3", in.new, in.key, in.old)
			default:
				in.kind = 'r'
				got, _, err = c.execStatement(ctx, "SELECT v FROM registers WHERE id = $1", in.key)
				if err == nil && len(got) != 1 {
					return fmt.Errorf("a read met %d rows", len(got))
				}
			}
			out := registerOut{known: true, set: n == 1}
			end := nanosSinceEpoch()
			switch {
			case errors.Is(err, errUnknown) && in.kind != 'r':
				out.known, end = false, math.MaxInt64 // the write may take effect at any time, or never
			case err != nil:
				return err
			case in.kind == 'r':
				out.value = got.intAt(0, 0)
				last[in.key] = out.value
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.ops = append(r.ops, porcupine.Operation{ClientId: id, Input: in, Call: call, Output: out, Return: end})
			return err
		})
	}
	return fs
}

// linearizabilityTimeout is the approximate time limit of the linearizability search, for all registers together.
// The search can take exponential time, especially if many outcomes are unknown.
const linearizabilityTimeout = 30 * time.Second

func (r *registers) check(context.Context, *client) error {
	of := make([][]porcupine.Operation, registerKeys)
	for _, op := range r.ops {
		k := op.Input.(registerOp).key
		of[k] = append(of[k], op)
	}
	judged, end := 0, time.Now().Add(linearizabilityTimeout)
	for k, ops := range of {
		n, linearizable := checkLinearizable(ops, max(time.Until(end), time.Second))
		if !linearizable {
			return fmt.Errorf("the first %d of %d operations on register %d are not linearizable", n, len(ops), k)
		}
		judged += n
	}
	switch {
	case judged == 0 && len(r.ops) > 0:
		return fmt.Errorf("none of %d operations could be checked in time", len(r.ops))
	case judged < len(r.ops):
		log.Printf("registers: %d of %d operations were checked before the time limit", judged, len(r.ops))
	}
	return nil
}

// checkLinearizable reports whether a register's history is linearizable. If the whole history cannot be
// checked in time, it checks a prefix. n is the number of operations checked.
func checkLinearizable(ops []porcupine.Operation, limit time.Duration) (n int, linearizable bool) {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	for n = len(ops); n > 0; n /= 2 {
		limit /= 2
		switch porcupine.CheckOperationsTimeout(registerModel, historyPrefix(ops, n), limit) {
		case porcupine.Ok:
			return n, true
		case porcupine.Illegal:
			return n, false
		}
	}
	return 0, true
}

// historyPrefix returns the first n operations as they are known when the next one begins. A write that
// has not finished by then may take effect at any time, or never.
func historyPrefix(ops []porcupine.Operation, n int) []porcupine.Operation {
	if n == len(ops) {
		return ops
	}
	var out []porcupine.Operation
	for _, op := range ops[:n] {
		if op.Return >= ops[n].Call {
			if op.Input.(registerOp).kind == 'r' {
				continue
			}
			op.Output, op.Return = registerOut{}, math.MaxInt64
		}
		out = append(out, op)
	}
	return out
}
