package session

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/lock"
)

// lockingGateway wraps the gateway of one session and tracks the session's advisory locks. It attaches
// them to each statement, and renews them through any available gateway. If renewal fails, it
// terminates the session before another session can acquire the locks.
type lockingGateway struct {
	rpcclient.Gateway
	end func(why *dberr.Error)

	mu      sync.Mutex     // guards the fields below
	claims  []lock.Request // replaced as a whole, never modified
	running int            // number of running statements
	// gone contains the locks that the lock manager reported missing at the last renewal. A running
	// statement may have released them legitimately.
	gone    map[uint64]bool
	trusted time.Time          // the other locks are certainly held until this time
	stop    context.CancelFunc // stops the renewals; nil if none are running
	over    bool
}

// Execute runs a statement with the session's locks attached, and records the locks that it
// acquired or released.
func (l *lockingGateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if !l.beginStatement(req) {
		return nil, rpcclient.ErrLocksLost
	}
	res, err := l.Gateway.Execute(ctx, req, sink)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running--; res != nil && len(res.Locks) > 0 {
		l.applyChanges(res.Locks)
	}
	l.checkLocksHeld(false)
	if err != nil && mayHaveRun(err) && (rpcclient.TakesLocks(req.SQL) || req.Prepared != nil && rpcclient.TakesLocks(req.Prepared.SQL)) {
		l.terminateSession()
		return nil, rpcclient.ErrLocksLost
	}
	return res, err
}

// mayHaveRun reports whether a failed call may nevertheless have run on a gateway.
func mayHaveRun(err error) bool {
	code := dberr.CodeOf(err)
	return code == dberr.SerializationFailure || code.Safety() == dberr.Unknown
}

// beginStatement counts a statement as running and attaches the locks to req. It returns false if the locks
// have been lost.
func (l *lockingGateway) beginStatement(req *rpcclient.GatewayRequest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil && time.Until(l.trusted) < 0 { // renewal is overdue, for example because the process was paused
		l.renew(context.Background())
	}
	if l.over {
		return false
	}
	req.Locks = l.claims
	l.running++
	return true
}

// applyChanges applies the lock changes that a statement reported, and starts or stops the renewals. The
// caller holds l.mu.
func (l *lockingGateway) applyChanges(changed []lock.Request) {
	all := map[uint64]lock.Request{}
	for _, c := range slices.Concat(l.claims, changed) {
		if all[c.ID] = c; c.Count == 0 {
			delete(all, c.ID)
		}
	}
	switch l.claims = slices.Collect(maps.Values(all)); {
	case len(all) == 0:
		l.stopRenewing()
	case l.stop == nil && !l.over:
		var ctx context.Context
		ctx, l.stop = context.WithCancel(context.Background())
		l.trusted = time.Now().Add(lock.Trust)
		go l.renewLoop(ctx)
	}
}

// stopRenewing stops the renewals. The caller holds l.mu.
func (l *lockingGateway) stopRenewing() {
	if l.stop != nil {
		l.stop()
	}
	l.stop, l.gone = nil, nil
}

func (l *lockingGateway) renewLoop(ctx context.Context) {
	for tick := time.Tick(lock.RenewEvery); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		l.mu.Lock()
		l.renew(ctx)
		l.mu.Unlock()
	}
}

// renewWithin is the timeout for one renewal or release request.
const renewWithin = 3 * lock.RenewEvery / 2

// renew renews the locks once. The caller holds l.mu, which is released during the request.
func (l *lockingGateway) renew(ctx context.Context) {
	claims, sent := l.claims, time.Now()
	l.mu.Unlock()
	gone, err := l.sendLockRequest(ctx, lock.Renew, claims)
	l.mu.Lock()
	late := time.Until(l.trusted) < 0
	switch {
	case ctx.Err() != nil:
	case err == nil:
		l.trusted, l.gone = sent.Add(lock.Trust), map[uint64]bool{}
		for _, c := range gone {
			l.gone[c.ID] = true
		}
		l.checkLocksHeld(late)
	case late:
		l.terminateSession()
	}
}

// checkLocksHeld terminates the session if the lock manager no longer has a lock that the session believes
// it holds. Normally it waits until no statement is running, because a statement may have released
// the lock. After a late renewal it does not wait. The caller holds l.mu.
func (l *lockingGateway) checkLocksHeld(late bool) {
	if (late || l.running == 0) && len(l.gone) > 0 && slices.ContainsFunc(l.claims, func(c lock.Request) bool { return l.gone[c.ID] }) {
		l.terminateSession()
	}
}

func (l *lockingGateway) terminateSession() {
	l.over = true
	l.stopRenewing()
	l.end(rpcclient.ErrLocksLost)
}

// sendLockRequest sends a renewal or release. It uses a new session ID, so that any gateway can serve the
// request.
func (l *lockingGateway) sendLockRequest(ctx context.Context, verb lock.Verb, claims []lock.Request) ([]lock.Request, error) {
	ctx, cancel := context.WithTimeout(ctx, renewWithin)
	defer cancel()
	req := &rpcclient.GatewayRequest{Session: &rpcclient.Session{}, LockVerb: verb, Locks: claims}
	rand.Read(req.Session.ID[:])
	res, err := l.Gateway.Execute(ctx, req, &sink{})
	if err != nil {
		return nil, err
	}
	return res.Locks, res.Err
}

// release releases all locks when the session closes. A failure is harmless, because locks that are
// not renewed expire.
func (l *lockingGateway) release(ctx context.Context) {
	l.mu.Lock()
	claims := l.claims
	l.claims, l.over = nil, true
	l.stopRenewing()
	l.mu.Unlock()
	if len(claims) > 0 {
		_, _ = l.sendLockRequest(ctx, lock.Release, claims)
	}
}
