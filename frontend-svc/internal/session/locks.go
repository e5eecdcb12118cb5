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

// locking is the gateway of one session, and has its advisory locks: it adds them to each
// statement, and renews them through whichever gateway there is. Where that fails it ends the
// session, before anybody else can get them.
type locking struct {
	rpcclient.Gateway
	end func(why *dberr.Error)

	mu      sync.Mutex   // guards all below
	claims  []lock.Claim // replaced, never changed
	running int          // statements
	// gone are claims that the keeper does not have. A statement that runs may have released them.
	gone    map[uint64]bool
	trusted time.Time          // until when the others are certain
	stop    context.CancelFunc // ends the renewals; nil: there are none
	over    bool
}

// Execute runs a statement.
func (l *locking) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if !l.enter(req) {
		return nil, rpcclient.ErrLocksLost
	}
	res, err := l.Gateway.Execute(ctx, req, sink)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running--; res != nil && len(res.Locks) > 0 {
		l.change(res.Locks)
	}
	l.judge(false)
	if err != nil && unanswered(err) && (rpcclient.TakesLocks(req.SQL) || req.Prepared != nil && rpcclient.TakesLocks(req.Prepared.SQL)) {
		l.lose()
		return nil, rpcclient.ErrLocksLost
	}
	return res, err
}

// unanswered tells whether a call that failed may have run at a gateway.
func unanswered(err error) bool {
	code := dberr.CodeOf(err)
	return code == dberr.SerializationFailure || code.Safety() == dberr.Unknown
}

// enter begins a statement, unless locks are lost.
func (l *locking) enter(req *rpcclient.GatewayRequest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil && time.Until(l.trusted) < 0 { // this process has slept
		l.renew(context.Background())
	}
	if l.over {
		return false
	}
	req.Locks = l.claims
	l.running++
	return true
}

// change takes over what a statement has done. Caller holds l.mu.
func (l *locking) change(changed []lock.Claim) {
	all := map[uint64]lock.Claim{}
	for _, c := range slices.Concat(l.claims, changed) {
		if all[c.ID] = c; c.Count == 0 {
			delete(all, c.ID)
		}
	}
	switch l.claims = slices.Collect(maps.Values(all)); {
	case len(all) == 0:
		l.rest()
	case l.stop == nil && !l.over:
		var ctx context.Context
		ctx, l.stop = context.WithCancel(context.Background())
		l.trusted = time.Now().Add(lock.Trust)
		go l.keep(ctx)
	}
}

// rest ends the renewals. Caller holds l.mu.
func (l *locking) rest() {
	if l.stop != nil {
		l.stop()
	}
	l.stop, l.gone = nil, nil
}

func (l *locking) keep(ctx context.Context) {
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

// renewWithin is how long one gateway is waited for.
const renewWithin = 3 * lock.RenewEvery / 2

// renew renews the claims once. Caller holds l.mu, which is let go meanwhile.
func (l *locking) renew(ctx context.Context) {
	claims, sent := l.claims, time.Now()
	l.mu.Unlock()
	gone, err := l.tend(ctx, lock.Renew, claims)
	l.mu.Lock()
	late := time.Until(l.trusted) < 0
	switch {
	case ctx.Err() != nil:
	case err == nil:
		l.trusted, l.gone = sent.Add(lock.Trust), map[uint64]bool{}
		for _, c := range gone {
			l.gone[c.ID] = true
		}
		l.judge(late)
	case late:
		l.lose()
	}
}

// judge ends the session if a claim is gone that it has not released, or, if the renewal came late,
// may not have. Caller holds l.mu.
func (l *locking) judge(late bool) {
	if (late || l.running == 0) && len(l.gone) > 0 && slices.ContainsFunc(l.claims, func(c lock.Claim) bool { return l.gone[c.ID] }) {
		l.lose()
	}
}

func (l *locking) lose() {
	l.over = true
	l.rest()
	l.end(rpcclient.ErrLocksLost)
}

// tend asks as a session of its own, which any gateway serves.
func (l *locking) tend(ctx context.Context, verb lock.Verb, claims []lock.Claim) ([]lock.Claim, error) {
	ctx, cancel := context.WithTimeout(ctx, renewWithin)
	defer cancel()
	req := &rpcclient.GatewayRequest{Session: &rpcclient.Session{}, Tend: verb, Locks: claims}
	rand.Read(req.Session.ID[:])
	res, err := l.Gateway.Execute(ctx, req, &sink{})
	if err != nil {
		return nil, err
	}
	return res.Locks, res.Err
}

// release gives up all locks for good. It need not succeed: nobody renews them.
func (l *locking) release(ctx context.Context) {
	l.mu.Lock()
	claims := l.claims
	l.claims, l.over = nil, true
	l.rest()
	l.mu.Unlock()
	if len(claims) > 0 {
		_, _ = l.tend(ctx, lock.Release, claims)
	}
}
