package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/locks"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/lock"
)

var _ fn.Locks = (*sessionView)(nil)

// sessionLocks returns the session-level advisory locks, for a statement that is about to change
// them.
func (x *execution) sessionLocks(ctx context.Context) (*locks.Session, error) {
	r, _ := ctx.Value(runningKey{}).(*running)
	if r == nil || x.input != nil { // No response would report the change to the frontend.
		return nil, unsupportedError("using a session-level advisory lock in this kind of statement")
	}
	if err := x.forbidRetry(); err != nil {
		return nil, err
	}
	if r.locks == nil {
		r.locks = x.g.deps.Locks.Session(x.req.Locks)
	}
	return r.locks, nil
}

// handOverLocks adds the new state of the session's locks to the result.
func (x *execution) handOverLocks(ctx context.Context) {
	r, _ := ctx.Value(runningKey{}).(*running)
	if r == nil || r.locks == nil {
		return
	}
	var err error
	if x.res.Locks, err = r.locks.End(); err != nil {
		x.res.Err, x.res.Tag = rpcclient.ErrLocksLost, ""
	}
}

// maintainSessionLocks renews or releases a session's locks on behalf of its frontend.
func (g *Gateway) maintainSessionLocks(ctx context.Context, req *rpcclient.GatewayRequest) *rpcclient.Result {
	res := &rpcclient.Result{TxnStatus: rpcclient.Idle}
	if req.LockVerb != lock.Renew && req.LockVerb != lock.Release {
		res.Err = dberr.New(dberr.ProtocolViolation, "invalid request: session locks can only be renewed or released")
		return res
	}
	res.Locks, res.Err = g.deps.Locks.Request(ctx, &plan.Locking{Verb: req.LockVerb, IDs: lock.IDs(req.Locks)})
	return res
}

// Lock takes an advisory lock.
func (v *sessionView) Lock(ctx context.Context, k lock.Key, m lock.Mode, xact, try bool) (_ bool, err error) {
	x := v.x
	claim := x.lockRequest(k, m)
	var s *locks.Session
	if xact {
		err = x.g.deps.Locks.Take(ctx, x.lockHolder(), &claim, x.lockWait(try))
	} else if s, err = x.sessionLocks(ctx); err == nil {
		err = s.Lock(ctx, &claim, x.lockWait(try))
	}
	if err == error(locks.ErrTaken) {
		return false, nil
	}
	return err == nil, err
}

// Unlock releases a session-level advisory lock.
func (v *sessionView) Unlock(ctx context.Context, k lock.Key, m lock.Mode) (bool, error) {
	s, err := v.x.sessionLocks(ctx)
	if err != nil {
		return false, err
	}
	had := s.Unlock(k, m)
	if !had && len(v.x.res.Notices) < lock.MaxOwned {
		v.x.warn(dberr.Warning, "you don't own a lock of type "+m.String())
	}
	return had, nil
}

// UnlockAll releases all session-level advisory locks.
func (v *sessionView) UnlockAll(ctx context.Context) error {
	s, err := v.x.sessionLocks(ctx)
	if err == nil {
		s.UnlockAll()
	}
	return err
}

// AllLocks returns all locks that the lock manager knows.
func (v *sessionView) AllLocks(ctx context.Context) ([]lock.Request, error) {
	return v.x.g.deps.Locks.Request(ctx, &plan.Locking{Verb: lock.List})
}
