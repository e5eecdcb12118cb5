package schedule

import (
	"context"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// store simulates the tables of pg_nodedb_events and the effects of commands, with transactions that can fail
// at any point. It understands only the statements that schedules use.
type store struct {
	mu      sync.Mutex // guards all fields
	cursors map[int64][]value.Value
	runs    map[[2]int64][]value.Value
	// effects counts the committed executions of each command.
	effects map[string]int
	locks   map[storeLock]*storeTx
	// faultPercent is the chance of each kind of fault at a commit.
	faultPercent int
	random       *rand.Rand
	faults       map[string]int
	// leaky plants a fault: the effects of commands are not rolled back.
	leaky bool
	// commitsWithWrites counts the transactions that have written something.
	commitsWithWrites int
}

// storeLock is the lock of a task, or of its cursor.
type storeLock struct {
	task   int64
	cursor bool
}

func newStore(seed uint64) *store {
	return &store{
		cursors: map[int64][]value.Value{}, runs: map[[2]int64][]value.Value{}, effects: map[string]int{},
		locks: map[storeLock]*storeTx{}, random: rand.New(rand.NewPCG(seed, 1)), faults: map[string]int{},
	}
}

type storeTx struct {
	event.Tx // The other methods are not used.
	s        *store
	ctx      context.Context
	writes   []func()
}

// locked calls f while it holds the mutex.
func (s *store) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *store) strikes(fault string) (yes bool) {
	s.locked(func() {
		if yes = s.random.IntN(100) < s.faultPercent; yes {
			s.faults[fault]++
		}
	})
	return yes
}

// runAs implements event.Deps.RunAs.
func (s *store) runAs(ctx context.Context, _ string, work func(event.Tx) error) error {
	tx := &storeTx{s: s, ctx: ctx}
	defer tx.unlock()
	if err := work(tx); err != nil || len(tx.writes) == 0 {
		return err
	}
	if s.strikes("frozen before the commit") {
		time.Sleep(5 * time.Second)
		tx.unlock()
		time.Sleep(7 * time.Second)
		return dberr.New(dberr.SerializationFailure, "the locks were lost")
	}
	if ctx.Err() != nil || s.strikes("commit lost") {
		return dberr.New(dberr.NoLeader, "the leader has died")
	}
	s.locked(func() {
		s.commitsWithWrites++
		for _, write := range tx.writes {
			write()
		}
	})
	if s.strikes("answer lost") {
		return dberr.New(dberr.StatementCompletionUnknown, "the leader has died")
	}
	return nil
}

func (tx *storeTx) unlock() {
	tx.s.locked(func() { maps.DeleteFunc(tx.s.locks, func(_ storeLock, by *storeTx) bool { return by == tx }) })
}

func (tx *storeTx) tryLock(l storeLock) (ok bool) {
	tx.s.locked(func() {
		if ok = tx.s.locks[l] == nil || tx.s.locks[l] == tx; ok {
			tx.s.locks[l] = tx
		}
	})
	return ok
}

// TryLockTask sometimes succeeds although the lock is taken, as it does once the holder's lease has ended.
func (tx *storeTx) TryLockTask(id catalog.ID) (bool, error) {
	return tx.tryLock(storeLock{task: int64(id)}) || tx.s.strikes("lease ended"), nil
}

// commandTime is how long a simulated command runs.
const commandTime = 3 * time.Second

// ExecScript runs a command. The commands VACUUM, CONFLICT and FAIL fail.
func (tx *storeTx) ExecScript(command string) (int64, error) {
	switch command {
	case "VACUUM":
		return 0, dberr.New(dberr.ActiveTransaction, "VACUUM cannot run inside a transaction block")
	case "CONFLICT":
		return 0, dberr.New(dberr.SerializationFailure, "a conflict")
	case "FAIL":
		return 0, dberr.New(dberr.DivisionByZero, "division by zero")
	}
	if effect := func() { tx.s.effects[command]++ }; tx.s.leaky {
		tx.s.locked(effect)
	} else {
		tx.writes = append(tx.writes, effect)
	}
	time.Sleep(commandTime)
	return 1, tx.ctx.Err()
}

// runScript implements RunScript.
func (s *store) runScript(ctx context.Context, _, _, command string) (string, error) {
	s.locked(func() { s.effects[command]++ })
	time.Sleep(commandTime)
	return command, ctx.Err()
}

func (tx *storeTx) ExecInternal(sql string, params ...value.Value) (rows [][]value.Value, _ int64, _ error) {
	s, task := tx.s, params[0].Int()
	for strings.HasSuffix(sql, "FOR UPDATE") && !tx.tryLock(storeLock{task, true}) {
		time.Sleep(time.Second)
	}
	var write func()
	switch {
	case sql == insertRun:
		write = func() { s.runs[[2]int64{task, params[1].Int()}] = params[1:] }
	case sql == finishRun:
		write = func() { copy(s.runs[[2]int64{task, params[1].Int()}][3:], params[2:]) }
	case sql == deleteRun:
		write = func() { delete(s.runs, [2]int64{task, params[1].Int()}) }
	case strings.HasPrefix(sql, "SELECT"):
		s.locked(func() {
			if row := s.cursors[task]; row != nil {
				rows = append(rows, row)
			}
		})
		return rows, 0, tx.ctx.Err()
	default: // It inserts or updates a cursor.
		write = func() { s.cursors[task] = params[2:] }
	}
	tx.writes = append(tx.writes, write)
	return nil, 1, nil
}

// history returns the runs of a schedule, oldest first.
func (s *store) history(id catalog.ID) []Run {
	var rows [][]value.Value
	s.locked(func() {
		p, _ := parsePosition(s.cursors[int64(id)][1].Str())
		for n := int64(1); n <= p.run; n++ {
			if row := s.runs[[2]int64{int64(id), n}]; row != nil {
				rows = append(rows, append([]value.Value(nil), row...))
			}
		}
	})
	return decodeRuns(id, rows)
}
