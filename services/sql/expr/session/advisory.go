package session

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// advisoryFlags is a set of flags for the words in an advisory lock function's name.
type advisoryFlags uint8

const (
	try advisoryFlags = 1 << iota
	xact
	shared
	unlock
)

func advisoryLockFunc(how advisoryFlags) fn.FN {
	mode := lock.Exclusive
	if how&shared != 0 {
		mode = lock.Share
	}
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		locks, ok := c.Session.(fn.Locks)
		if !ok {
			return null, fn.ErrNoSession("an advisory lock")
		}
		key := lock.Key{Space: lock.Single, Number: uint64(args[0].Int())}
		if len(args) == 2 {
			key = lock.Key{Space: lock.Pair, Number: key.Number<<32 | uint64(uint32(args[1].Int()))}
		}
		if how&unlock != 0 {
			had, err := locks.Unlock(c.Context, key, mode)
			return value.NewBool(had), err
		}
		got, err := locks.Lock(c.Context, key, mode, how&xact != 0, how&try != 0)
		if how&try != 0 {
			return value.NewBool(got), err
		}
		return value.NewInt(value.Void, 0), err
	}
}

func unlockAll(c *fn.Ctx) (_ value.Value, err error) {
	if locks, ok := c.Session.(fn.Locks); ok {
		err = locks.UnlockAll(c.Context)
	}
	return value.NewInt(value.Void, 0), err
}
