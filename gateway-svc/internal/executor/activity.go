package executor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	functions "nodedb.internal/services/sql/expr/session"
)

var (
	_ functions.Backend = (*sessionView)(nil)
	_ pgcatalog.Monitor = (*sessionView)(nil)
)

// peerTimeout is how long another process may take to respond to a monitoring request.
const peerTimeout = 3 * time.Second

// askAll sends a request to all processes of a role in parallel. A process that does not respond is
// omitted with a warning, because an outage is when an operator most needs the other responses.
func askAll[T any](ctx context.Context, x *execution, role catalog.Role, ask func(context.Context, rpcclient.Conn) (T, error)) ([]T, error) {
	if x.g.deps.Peers == nil {
		return nil, nil
	}
	peers := x.g.deps.Peers(role)
	answers, errs := make([]T, len(peers)), make([]error, len(peers))
	soon, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var wg panics.WaitGroup
	for i, p := range peers {
		wg.Go(func() { answers[i], errs[i] = ask(soon, p.Conn) })
	}
	wg.Wait()
	for i, err := range errs {
		if ctx.Err() != nil || dberr.CodeOf(err) == dberr.InsufficientPrivilege {
			return nil, cmp.Or(ctx.Err(), err)
		} else if err != nil {
			x.warnOnce(fmt.Sprintf("%s %s did not respond and is omitted from the result", role, peers[i].Node))
		}
	}
	return answers, nil
}

// warnOnce adds a warning unless the result already has it. It is for conditions that can recur
// with every row.
func (x *execution) warnOnce(message string) {
	const most = 100
	if len(x.res.Notices) < most && !slices.ContainsFunc(x.res.Notices, func(n rpcclient.Notice) bool { return n.Message == message }) {
		x.warn(dberr.Warning, message)
	}
}

// Sessions returns the sessions of all frontends.
func (v *sessionView) Sessions(ctx context.Context) (wire.Activities, error) {
	lists, err := askAll(ctx, v.x, catalog.RoleFrontend, func(ctx context.Context, c rpcclient.Conn) (wire.Activities, error) {
		return rpcclient.NewFrontend(c).Sessions(ctx)
	})
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b wire.Activity) int { return cmp.Compare(a.PID, b.PID) })
	return all, err
}

// Interrupt cancels a session's statement or terminates the session, on whichever frontend it is.
func (v *sessionView) Interrupt(ctx context.Context, pid int32, terminate bool, wait time.Duration) (bool, error) {
	req := &wire.Interruption{PID: pid, Terminate: terminate, User: v.User()}
	if terminate && pid == v.BackendPID() {
		wait = peerTimeout // The statement must not succeed before its session is terminated.
	}
	for deadline, first := time.Now().Add(wait), true; ; first = false {
		answers, err := askAll(ctx, v.x, catalog.RoleFrontend, func(ctx context.Context, c rpcclient.Conn) (bool, error) {
			return rpcclient.NewFrontend(c).Interrupt(ctx, req)
		})
		switch found := slices.Contains(answers, true); {
		case err != nil:
			return false, err
		case !found && first:
			v.x.warnOnce(fmt.Sprintf("PID %d is not a PostgreSQL backend process", pid))
			return false, nil
		case !found || wait == 0:
			return true, nil
		case time.Now().After(deadline):
			v.x.warnOnce(fmt.Sprintf("backend with PID %d did not terminate within %d milliseconds", pid, wait.Milliseconds()))
			return false, nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}
