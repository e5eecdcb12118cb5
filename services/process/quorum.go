package process

import (
	"context"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
)

const (
	// quorumInterval is the time between two checks of the metadata quorum.
	quorumInterval = time.Second
	// quorumGrace is how long checks must fail before a running process stops being ready.
	// It is longer than an election, so that a failover does not take every process out of
	// its load balancer.
	quorumGrace = 5 * time.Second
	// quorumCheckTimeout bounds one check, and with it the delay that the first check adds
	// to a start without a quorum.
	quorumCheckTimeout = 2 * time.Second
)

var errNoQuorum = dberr.New(dberr.CannotConnectNow, "the process cannot reach a quorum of the metadata group").
	WithHint("Start the membership processes that are down, or repair the network between them and this process. Restarting this process does not help.")

// unavailableReason returns why a process that has started cannot do its work at the moment.
func (p *Process) unavailableReason() error {
	if p.noQuorum.Load() {
		return errNoQuorum
	}
	return nil
}

// watchQuorum keeps the process's readiness in step with the metadata quorum.
//
// Only readiness depends on the quorum. Startup completes, the liveness and startup probes
// succeed and the listeners stay open without it. An orchestrator therefore has no reason to
// restart the processes that the quorum needs in order to form again.
func (c *cluster) watchQuorum(env *Env) {
	// The first check is part of startup, so that the process is never ready before it.
	env.Hold(lifecycle.GatewayEnable, "check the metadata quorum", func(ctx context.Context) error {
		c.setQuorum(c.checkQuorum(ctx))
		return nil
	})
	env.Go(lifecycle.GatewayEnable, "metadata quorum", func(ctx context.Context) error {
		monitorQuorum(ctx, c.checkQuorum, c.setQuorum)
		return nil
	})
}

func (c *cluster) checkQuorum(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quorumCheckTimeout)
	defer cancel()
	return c.dir.ConfirmQuorum(ctx)
}

// setQuorum records the result of a check, and announces it if readiness has changed.
func (c *cluster) setQuorum(err error) {
	lost := err != nil
	if c.p.noQuorum.Swap(lost) == lost {
		return
	}
	if lost {
		c.p.log.Warn("not ready: the metadata group has no reachable quorum", "error", err)
	} else {
		c.p.log.Info("the metadata group has a reachable quorum")
	}
	c.p.control.Changed()
}

// monitorQuorum calls check until ctx ends. It reports every success, and every failure that
// comes at least quorumGrace after the first failure in a row.
func monitorQuorum(ctx context.Context, check func(context.Context) error, report func(error)) {
	var failingSince time.Time
	for {
		err := check(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			failingSince = time.Time{}
			report(nil)
		case failingSince.IsZero():
			// Counting from the end of the check ignores a pause of this process during it.
			failingSince = time.Now()
		case time.Since(failingSince) >= quorumGrace:
			report(err)
		}
		if !backoff.Sleep(ctx, clock.Until(quorumInterval)) {
			return
		}
	}
}
