package process

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

const (
	// defaultCheckEvery is the default interval between recovery checks.
	defaultCheckEvery = 10 * time.Minute
	// checkTime is how long a check waits for the metadata leader. At startup it waits only for
	// startCheckTime, because the election may need this very process to finish starting.
	checkTime      = 10 * time.Second
	startCheckTime = 500 * time.Millisecond
	// checkTries limits the attempts to compare a catalog that keeps changing.
	checkTries = 5
)

// checker runs the recovery check of a process. It runs the services' own checks, compares the
// process's catalog with the leader's, and compares the registries with that catalog. Checks may
// run concurrently.
type checker struct {
	p        *Process
	services []func(context.Context) ([]rpcclient.Repair, error)
	repaired []func()
	replace  chan replacement // nil if the process does not follow the catalog
	checks   prometheus.Counter
	findings *prometheus.CounterVec
}

func newChecker(p *Process) *checker {
	c := &checker{
		p:      p,
		checks: prometheus.NewCounter(prometheus.CounterOpts{Name: "nodedb_recovery_checks_total", Help: "Recovery checks that have run."}),
		findings: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nodedb_recovery_findings_total", Help: "Problems found by recovery checks, by the action taken.",
		}, []string{"action"}),
	}
	for _, a := range []rpcclient.Action{rpcclient.Repaired, rpcclient.SetAside, rpcclient.LeftAsItIs, rpcclient.NotChecked} {
		c.findings.WithLabelValues(string(a))
	}
	p.registry.MustRegister(c.checks, c.findings)
	return c
}

// Check adds a step to the recovery check. An error from f means that the process must stop
// serving. Call Check during Build.
func (e *Env) Check(f func(context.Context) ([]rpcclient.Repair, error)) {
	e.p.checker.services = append(e.p.checker.services, f)
}

// Repaired registers f to be called after the catalog or a registry was repaired, so that it can
// discard data derived from them. Call Repaired during Build.
func (e *Env) Repaired(f func()) { e.p.checker.repaired = append(e.p.checker.repaired, f) }

// scheduleChecks runs the check at startup and periodically afterwards.
func (c *checker) scheduleChecks(env *Env) {
	if c.services == nil && c.replace == nil {
		return
	}
	env.Hold(lifecycle.SanityCheck, "recovery check", func(ctx context.Context) error {
		_, err := c.run(ctx, startCheckTime)
		return err
	})
	env.Go(lifecycle.HealthLoop, "recovery checks", func(ctx context.Context) error {
		for {
			select {
			case <-time.After(cmp.Or(c.p.opts.CheckEvery, defaultCheckEvery)):
			case <-ctx.Done():
				return nil
			}
			if _, err := c.run(ctx, checkTime); err != nil {
				return err
			}
		}
	})
}

// run checks the process. The timeout applies to the leader's first response.
func (c *checker) run(ctx context.Context, patience time.Duration) ([]rpcclient.Repair, error) {
	defer c.checks.Inc()
	found, err := c.ofServices(ctx)
	if err != nil || c.replace == nil {
		return found, err
	}
	own, err := c.checkCatalog(ctx, patience)
	if err != nil {
		own = append(own, rpcclient.Repair{Subject: "catalog", Problem: "it was not compared with the leader's: " + err.Error(), Action: rpcclient.NotChecked})
	}
	for _, d := range c.p.registries.Repair(c.p.catalog.Current) {
		own = append(own, rpcclient.Repair{Subject: "registry " + d.Registry + ": " + d.Key, Problem: d.Problem, Action: rpcclient.Repaired})
	}
	if slices.ContainsFunc(own, func(r rpcclient.Repair) bool { return r.Action == rpcclient.Repaired }) {
		for _, forget := range c.repaired {
			forget()
		}
	}
	return append(found, c.reportFindings(ctx, own)...), nil
}

func (c *checker) ofServices(ctx context.Context) (all []rpcclient.Repair, err error) {
	for _, f := range c.services {
		found, err := f(ctx)
		if all = append(all, c.reportFindings(ctx, found)...); err != nil {
			return all, err
		}
	}
	return all, nil
}

// reportFindings adds the node name to the findings, and logs and counts them.
func (c *checker) reportFindings(ctx context.Context, found []rpcclient.Repair) []rpcclient.Repair {
	for i, r := range found {
		found[i].Node = c.p.id.Node
		level := slog.LevelWarn
		if r.Action == rpcclient.NotChecked {
			level = slog.LevelInfo
		}
		c.p.log.Log(ctx, level, "recovery check", "subject", r.Subject, "problem", r.Problem, "action", r.Action)
		c.findings.WithLabelValues(string(r.Action)).Inc()
	}
	return found
}

// checkCatalog compares the process's catalog with the leader's, first by digest and, if the digests
// differ, record by record.
func (c *checker) checkCatalog(ctx context.Context, patience time.Duration) ([]rpcclient.Repair, error) {
	leader := c.p.leaderConn()
	for try, doubt := 0, false; try < checkTries; try++ {
		own, same, err := c.compareDigests(ctx, patience, doubt)
		switch patience = checkTime; {
		case same || err != nil:
			return nil, err
		case own == nil:
		case !doubt: // The leader's copy may be the one that is wrong.
			doubt = true
		default:
			if found, done, err := c.fetchLeaderCatalog(ctx, rpcclient.NewMembership(leader), own); done || err != nil {
				return found, err
			}
		}
	}
	return nil, dberr.New(dberr.SchemaChanged, "the catalog keeps changing")
}

// compareDigests returns the process's catalog at the leader's version, and whether their digests match.
// The catalog is nil if the process already has a newer version.
func (c *checker) compareDigests(ctx context.Context, patience time.Duration, doubt bool) (own *catalog.Snapshot, same bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	want, err := rpcclient.NewSecurityAdmin(c.p.leaderConn()).Digest(ctx, doubt)
	if err != nil {
		return nil, false, err
	}
	if own, err = c.p.catalog.AtLeast(ctx, want.Version); err != nil || own.Version > want.Version {
		return nil, false, err
	}
	got, _ := own.Digest(false) // A catalog that cannot be encoded counts as different.
	return own, got == want.Whole || got == want.Public, nil
}

// fetchLeaderCatalog replaces a catalog that differs with the leader's. The result done is false if either
// catalog has changed in the meantime.
func (c *checker) fetchLeaderCatalog(ctx context.Context, leader rpcclient.Membership, own *catalog.Snapshot) (found []rpcclient.Repair, done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	right, err := firstOf(ctx, leader)
	if err != nil || right.Version != own.Version {
		return nil, false, err
	}
	action, advice := rpcclient.Repaired, ""
	if member := c.p.loop.Server().Membership; member != nil {
		replica, err := firstOf(ctx, member)
		if err != nil || replica.Version != own.Version {
			return nil, false, err
		}
		if len(catalog.Differences(replica, right)) > 0 { // A single member cannot tell which copy is right.
			own, action, advice = replica, rpcclient.LeftAsItIs, ", in this member's file as well: replace the member that differs from the others"
		}
	}
	for _, r := range catalog.Differences(own, right) {
		problem := "it differed from the leader's"
		if r.Value == nil {
			problem = "the leader does not have it"
		} else if own.Now(&r).Value == nil {
			problem = "it was missing"
		}
		found = append(found, rpcclient.Repair{Subject: "record " + r.Place(), Problem: problem + advice, Action: action})
	}
	if len(found) > 0 && action == rpcclient.Repaired && !c.installCatalog(ctx, right) {
		return nil, false, ctx.Err()
	}
	return found, true, nil
}

// firstOf fetches a member's current catalog.
func firstOf(ctx context.Context, m rpcclient.Membership) (first *catalog.Snapshot, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err = m.Watch(ctx, func(s *catalog.Snapshot) error {
		first = cmp.Or(first, s)
		cancel()
		return rpcclient.ErrEnough
	})
	if first == nil {
		return nil, errors.Join(err, dberr.New(dberr.CannotConnectNow, "no catalog was sent"))
	}
	return first, nil
}

// replacement is a request to replace the process's catalog.
type replacement struct {
	by   *catalog.Snapshot
	done chan bool // has capacity 1
}

func (c *checker) installCatalog(ctx context.Context, s *catalog.Snapshot) bool {
	r := replacement{s, make(chan bool, 1)}
	select {
	case c.replace <- r:
		return <-r.done
	case <-ctx.Done():
		return false
	}
}

// followCatalog keeps the process's catalog up to date until ctx ends. A replacement restarts the watch,
// because the watch sends only changes relative to what it sent before.
func (c *checker) followCatalog(ctx context.Context, m rpcclient.Membership, log *slog.Logger) {
	for ctx.Err() == nil {
		watch, stop := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			rpcclient.Follow(watch, m, &c.p.catalog, log)
		}()
		var r replacement
		select {
		case r = <-c.replace:
		case <-ctx.Done():
		}
		stop()
		if <-ended; r.by != nil {
			r.done <- c.p.catalog.Replace(r.by)
		}
	}
}

// CheckServices runs the parts of the recovery check that the process's services have registered.
func (e *Env) CheckServices(ctx context.Context) ([]rpcclient.Repair, error) {
	return e.p.checker.ofServices(ctx)
}

// onDemand runs the check at an operator's request. If it finds corrupt data, the process shuts
// down.
func (c *checker) onDemand(ctx context.Context) []rpcclient.Repair {
	if !c.p.seq.Ready() {
		return []rpcclient.Repair{{Node: c.p.id.Node, Subject: "process", Problem: "it is starting", Action: rpcclient.NotChecked}}
	}
	found, err := c.run(ctx, checkTime)
	if err != nil {
		found = append(found, rpcclient.Repair{Node: c.p.id.Node, Subject: "catalog", Problem: err.Error(), Action: rpcclient.LeftAsItIs})
	}
	if errors.Is(err, dberr.DataCorrupted) {
		c.p.fail(err)
	}
	return found
}

// CheckAll runs the recovery check in this process, and then in all others.
func (e *Env) CheckAll(ctx context.Context) []rpcclient.Repair {
	own := e.p.checker.onDemand(ctx)
	return append(own, slices.Concat(askOthers(ctx, e.p.cluster, 2*checkTime, func(ctx context.Context, node string, conn rpcclient.Conn) []rpcclient.Repair {
		found, err := rpcclient.CallJSON[[]rpcclient.Repair](ctx, conn, wire.ProcessCheck, nil)
		if err != nil {
			return []rpcclient.Repair{{Node: node, Subject: "process", Problem: "it does not answer: " + err.Error(), Action: rpcclient.NotChecked}}
		}
		return found
	})...)...)
}
