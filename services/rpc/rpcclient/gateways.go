package rpcclient

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// gateways presents all gateways as a single Gateway. A session with an open transaction block or a
// running statement stays bound to its gateway. Any other statement goes to the less busy of two
// candidates, which stay the same for a session until the set of gateways changes.
type gateways struct {
	c *Cluster

	mu       sync.Mutex
	sessions map[SessionID]*binding
	visits   uint64         // guarded by mu; the last binding's generation number
	load     map[string]int // number of calls in flight, by node
	lanes    *idempotency.Pool
	catalog  atomic.Uint64 // the newest catalog version that any gateway has reported
	down     map[string]time.Time
}

var _ Gateway = (*gateways)(nil)

// binding ties a session to the gateway that holds its state.
type binding struct {
	node   string
	number uint64 // generation number, sent as Session.Generation
	uses   int    // number of calls in flight
	open   bool   // a transaction block or COPY is open at the gateway
}

// avoid is how long a gateway is not chosen after it could not be reached.
const avoid = time.Second

// These constants control the backoff between rounds in which no gateway could be reached.
const (
	gatewayWait    = 2 * time.Millisecond
	gatewayMaxWait = 100 * time.Millisecond
	gatewaySearch  = 30 * time.Second // total limit if the caller has no deadline
)

// acquireBinding returns the session's binding, and chooses a gateway if there is none. It chooses a gateway
// in tried only as a last resort. The caller must call leave afterwards.
func (g *gateways) acquireBinding(id SessionID, tried []string) (*binding, error) {
	nodes := g.c.nodesWithRole(catalog.RoleGateway)
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.sessions[id]
	if v == nil {
		if len(nodes) == 0 {
			return nil, dberr.New(dberr.CannotConnectNow, "no gateway is known")
		}
		g.visits++
		v = &binding{node: g.chooseGateway(id, nodes, tried), number: g.visits}
		g.sessions[id] = v
	}
	v.uses++
	g.load[v.node]++
	return v, nil
}

// seed makes the ranks of gateways differ between processes.
var seed = maphash.MakeSeed()

// chooseGateway returns the less busy of the two gateways that rank highest for the session. The caller
// must hold g.mu.
func (g *gateways) chooseGateway(id SessionID, nodes, tried []string) string {
	now := time.Now()
	var first, second candidate
	for _, n := range nodes {
		c := candidate{node: n, rank: gatewayRank(id, n)}
		c.bad = slices.Contains(tried, n) || now.Before(g.down[n]) || !g.c.dialer.Connected(n)
		switch {
		case c.isPreferredTo(first):
			first, second = c, first
		case c.isPreferredTo(second):
			second = c
		}
	}
	if second.node != "" && !second.bad && g.load[second.node] < g.load[first.node] {
		return second.node
	}
	return first.node
}

// candidate is a gateway that may be chosen. A bad candidate is the last resort. A failed gateway
// stays in the catalog for a while, so the state of its connection decides.
type candidate struct {
	node string
	bad  bool
	rank uint64
}

func (c candidate) isPreferredTo(d candidate) bool {
	switch {
	case d.node == "":
		return true
	case c.bad != d.bad:
		return d.bad
	}
	return c.rank > d.rank
}

// gatewayRank hashes a session and a gateway to the gateway's rank for that session.
func gatewayRank(id SessionID, node string) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	h.Write(id[:])
	h.WriteString(node)
	return h.Sum64()
}

// releaseBinding ends a call. The argument open says whether the session still has an open block or COPY at
// the gateway.
func (g *gateways) releaseBinding(id SessionID, v *binding, open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.load[v.node]--; g.load[v.node] <= 0 {
		delete(g.load, v.node)
	}
	v.open = open
	if v.uses--; v.uses <= 0 && !v.open && g.sessions[id] == v {
		delete(g.sessions, id)
	}
}

// markUnreachable records that a gateway is unreachable or is rejecting work. If gone is set, the session's
// binding is dropped, even if the gateway comes back.
func (g *gateways) markUnreachable(id SessionID, v *binding, gone bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.down == nil {
		g.down = map[string]time.Time{}
	}
	now := time.Now()
	for n, until := range g.down { // prune entries, because removed gateways never return
		if now.After(until) {
			delete(g.down, n)
		}
	}
	g.down[v.node] = now.Add(avoid)
	if gone && g.sessions[id] == v {
		delete(g.sessions, id)
	}
}

// SessionRenewInterval is how often a frontend renews its sessions' leases at their gateways.
const SessionRenewInterval = time.Second

// renewLeases renews session leases until ctx ends. A gateway ends the sessions that are no longer renewed
// because this process has died or considers the gateway dead.
func (g *gateways) renewLeases(ctx context.Context) {
	for {
		select {
		case <-time.After(clock.Until(SessionRenewInterval)):
		case <-ctx.Done():
			return
		}
		at := map[string]wire.SessionIDs{}
		g.mu.Lock()
		for id, v := range g.sessions {
			at[v.node] = append(at[v.node], id)
		}
		g.mu.Unlock()
		call, cancel := context.WithTimeout(ctx, SessionRenewInterval)
		var wg sync.WaitGroup
		for node, ids := range at {
			wg.Go(func() {
				for part := range slices.Chunk(ids, wire.MaxSessionIDs) {
					_, _ = g.c.dialer.Conn(node).Call(call, wire.GatewayRenewSessions, part.Append(nil), nil)
				}
			})
		}
		wg.Wait()
		cancel()
	}
}

func (g *gateways) clientFor(node string) Gateway { return NewGateway(g.c.dialer.Conn(node)) }

// attempt is one call at one gateway.
type attempt struct {
	// session is a copy of the caller's session with the binding's generation number.
	session *Session
	// begun is set once the caller has received part of the response, which rules out a retry.
	begun bool
	// repeat is set if the call may be retried elsewhere regardless of its outcome.
	repeat bool
	called bool // the response came from the gateway itself
	open   bool // the session keeps state at the gateway after the call
}

// callForSession makes a call for a session. It retries at another gateway if the call certainly did not
// start and the session has no open state.
func (g *gateways) callForSession(ctx context.Context, s *Session, f func(ctx context.Context, gw Gateway, a *attempt) error) error {
	if _, ok := ctx.Deadline(); !ok {
		// A statement may run indefinitely, but the search for a gateway must not.
		begin := time.Now()
		return g.tryGateways(ctx, s, func() bool { return time.Since(begin) < gatewaySearch }, f)
	}
	return g.tryGateways(ctx, s, func() bool { return true }, f)
}

func (g *gateways) tryGateways(ctx context.Context, s *Session, more func() bool, f func(context.Context, Gateway, *attempt) error) error {
	open := s.Block != NoBlock
	var tried []string
	for round := 0; ; round++ {
		v, err := g.acquireBinding(s.ID, tried)
		if err == nil {
			visiting := *s
			visiting.Generation = v.number
			a := attempt{session: &visiting, open: open}
			err = f(ctx, g.clientFor(v.node), &a)
			if err == nil || a.called {
				g.releaseBinding(s.ID, v, a.open)
				return err
			}
			switch safe := wasNotStarted(err); {
			case ctx.Err() != nil || a.begun:
				g.releaseBinding(s.ID, v, open)
				return err
			case safe:
				code := dberr.CodeOf(err)
				// A draining gateway rejects a session only if it has no state for it or is about to
				// exit.
				gone := code == dberr.CannotConnectNow || code == dberr.Draining
				g.markUnreachable(s.ID, v, gone)
				g.releaseBinding(s.ID, v, open && !gone)
				if open && gone {
					// The transaction block is lost with its gateway. Another gateway will report that.
					open = false
				}
			case dberr.CodeOf(err) == dberr.ConnectionFailure:
				g.markUnreachable(s.ID, v, true)
				g.releaseBinding(s.ID, v, false)
				if !a.repeat {
					return err
				}
				open = false // another gateway reports the outcome of the block
			default:
				g.releaseBinding(s.ID, v, open)
				return err
			}
			if !slices.Contains(tried, v.node) {
				tried = append(tried, v.node)
				if len(tried) < len(g.c.nodesWithRole(catalog.RoleGateway)) && !open {
					continue // try the next gateway without waiting
				}
			}
			tried = tried[:0]
		}
		if !more() {
			return err
		}
		if !backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(round, gatewayWait, gatewayMaxWait))) {
			return errors.Join(err, ctx.Err())
		}
	}
}

// recordCatalogVersion records a gateway's catalog version. Later requests require at least that version from
// every gateway.
func (g *gateways) recordCatalogVersion(res *Result) {
	for res != nil {
		v := g.catalog.Load()
		if res.Catalog <= v || g.catalog.CompareAndSwap(v, res.Catalog) {
			return
		}
	}
}

// outcomeKnown reports whether the outcome of a statement is known.
func outcomeKnown(res *Result, err error) bool {
	if err == nil && res != nil {
		err = res.Err
	}
	return err == nil || dberr.CodeOf(err).Safety() != dberr.Unknown
}

// Describe plans one statement without running it.
func (g *gateways) Describe(ctx context.Context, req *DescribeRequest) (d *Description, err error) {
	r := *req
	err = g.callForSession(ctx, req.Session, func(ctx context.Context, gw Gateway, a *attempt) error {
		a.repeat = true
		r.Session, r.Catalog = a.session, g.catalog.Load()
		d, err = gw.Describe(ctx, &r)
		return a.recordResult(nil, err)
	})
	return d, err
}

// Execute runs one statement.
func (g *gateways) Execute(ctx context.Context, req *GatewayRequest, sink Sink) (*Result, error) {
	res, err := g.executeWithEffect(ctx, req, guessEffect(req), sink)
	if err == nil && res.Unexpected {
		return g.executeWithEffect(ctx, req, wire.AnyEffect, sink)
	}
	return res, err
}

// executeWithEffect runs a statement, provided that its effect does not exceed the given one.
func (g *gateways) executeWithEffect(ctx context.Context, req *GatewayRequest, effect wire.Effect, sink Sink) (res *Result, err error) {
	// A statement that finds no transaction block open loses nothing with its gateway, even if
	// it was about to open one. If it has no effect either, another gateway can run it.
	repeatable := req.Session.Block == NoBlock && effect == wire.NoEffect
	// An idempotency key lets another gateway find out the outcome. Copy the request so that the
	// caller's is unchanged.
	r := *req
	r.Expected = effect
	keyed := effect == wire.KeyedEffect
	if keyed {
		r.Idempotency = g.lanes.Take()
	}
	err = g.callForSession(ctx, req.Session, func(ctx context.Context, gw Gateway, a *attempt) error {
		r.Session, r.Catalog = a.session, max(req.Catalog, g.catalog.Load())
		res, err = gw.Execute(ctx, &r, &trackingSink{sink, a})
		g.recordCatalogVersion(res)
		if dberr.CodeOf(err) == dberr.ConnectionFailure {
			a.repeat = keyed || repeatable
			if keyed {
				r.Idempotency = r.Idempotency.Try()
			}
		}
		return a.recordResult(res, err)
	})
	if err != nil && r.Idempotency.Tried() {
		err = dberr.Wrap(err, dberr.StatementCompletionUnknown,
			"the gateway failed while running the statement, and no other gateway could report its outcome")
	}
	if keyed && outcomeKnown(res, err) {
		g.lanes.Free(r.Idempotency)
	}
	return res, translateGatewayLoss(err, effect == wire.NoEffect)
}

// CopyData sends rows to the gateway where the COPY started.
func (g *gateways) CopyData(ctx context.Context, req *CopyDataRequest) (res *Result, err error) {
	r := *req
	last := req.Done || req.Fail != ""
	err = g.callForSession(ctx, req.Session, func(ctx context.Context, gw Gateway, a *attempt) error {
		a.begun = true
		r.Session = a.session
		res, err = gw.CopyData(ctx, &r)
		if err == nil && !last && (res == nil || res.Err == nil) {
			a.called, a.open = true, true // the COPY continues
			return nil
		}
		return a.recordResult(res, err)
	})
	return res, translateGatewayLoss(err, !req.Done || req.Session.Block != NoBlock)
}

// End ends the implicit transaction block of a session.
func (g *gateways) End(ctx context.Context, session *Session, commit bool) (res *Result, err error) {
	err = g.callForSession(ctx, session, func(ctx context.Context, gw Gateway, a *attempt) error {
		res, err = gw.End(ctx, a.session, commit)
		return a.recordResult(res, err)
	})
	return res, translateGatewayLoss(err, !commit)
}

// translateGatewayLoss translates the loss of a gateway during a statement. The error is a serialization failure
// if the statement certainly committed nothing, and an unknown outcome otherwise.
func translateGatewayLoss(err error, nothing bool) error {
	switch {
	case dberr.CodeOf(err) != dberr.ConnectionFailure:
		return err
	case nothing:
		return dberr.Wrap(err, dberr.SerializationFailure, "the gateway failed while running the statement; nothing was committed").
			WithHint("Run the transaction again.")
	}
	return dberr.Wrap(err, dberr.StatementCompletionUnknown, "the gateway failed while running the statement")
}

// Close ends the session at the gateway to which it is bound, if any.
func (g *gateways) Close(ctx context.Context, id SessionID) error {
	g.mu.Lock()
	v := g.sessions[id]
	delete(g.sessions, id)
	g.mu.Unlock()
	if v == nil {
		return nil
	}
	return g.clientFor(v.node).Close(ctx, id)
}

// Cancel stops what the session is running now.
func (g *gateways) Cancel(ctx context.Context, id SessionID) error {
	g.mu.Lock()
	v := g.sessions[id]
	g.mu.Unlock()
	if v == nil {
		return nil
	}
	return g.clientFor(v.node).Cancel(ctx, id)
}

// recordResult records whether the call left a transaction block or COPY open at the gateway.
func (a *attempt) recordResult(res *Result, err error) error {
	if err != nil {
		return err
	}
	a.called = true
	if res != nil {
		a.open = res.TxnStatus != Idle && res.TxnStatus != 0 || res.CopyIn != nil
	}
	return nil
}

// trackingSink is a Sink that records when output has reached the client.
type trackingSink struct {
	Sink
	a *attempt
}

// Columns marks the attempt as begun and forwards the call.
func (n *trackingSink) Columns(cols []Column) error {
	n.a.begun = true
	return n.Sink.Columns(cols)
}

// CopyOut marks the attempt as begun and forwards the call.
func (n *trackingSink) CopyOut(columns int, binary bool) error {
	n.a.begun = true
	return n.Sink.CopyOut(columns, binary)
}

// Notices marks the attempt as begun and forwards the call.
func (n *trackingSink) Notices(notices []Notice) error {
	n.a.begun = true
	return passNotices(n.Sink, notices)
}
