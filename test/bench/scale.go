package main

import (
	"fmt"
	"time"

	"nodedb.internal/test/cluster"
)

// cpuLimited is two clusters whose frontends and gateways are limited to a quarter of a core each. One
// cluster has one of each, and the other has two.
var cpuLimited struct {
	fixture
	one, two *store
}

// idleCluster is an idle cluster with 64 shards.
var idleCluster struct {
	fixture
	c *cluster.Cluster
}

func init() {
	cpuLimited.start = startCPULimited
	idleCluster.start = func(o *owner) error {
		idleCluster.c = cluster.Start(o, clusterOf(1, 1, 64))
		idleCluster.c.AwaitEven("storage-1", "storage-2", "storage-3")
		return nil
	}
	for _, op := range []operation{gets, puts} {
		register(Benchmark{Name: fmt.Sprintf("cluster/two-of-each-%s", op), Unit: "op/s", Reference: "one gateway and frontend",
			AtLeast: 1.6, With: &cpuLimited.fixture, Start: scaleRun(op)})
	}
	register(
		Benchmark{Name: "cluster/idle-storage", Unit: "core", Reference: "0.05 core", AtMost: 1, With: &idleCluster.fixture,
			Start: idleClusterRun(cluster.Storage)},
		Benchmark{Name: "cluster/idle-membership", Unit: "core", Reference: "0.05 core", With: &idleCluster.fixture,
			Start: idleClusterRun(cluster.Membership)},
	)
}

func startCPULimited(o *owner) error {
	q, err := newQuotas(o)
	if err != nil {
		return err
	}
	for n, s := range map[int]**store{1: &cpuLimited.one, 2: &cpuLimited.two} {
		c := cluster.Start(o, clusterOf(n, n, 4))
		if *s, err = sqlStore(o, c); err != nil {
			return err
		}
		if err := (*s).fillKeys(); err != nil {
			return err
		}
		for _, p := range append(c.Of(cluster.Gateway), c.Of(cluster.Frontend)...) {
			if err := q.limitCPU(p.PID(), 0.25); err != nil {
				return err
			}
		}
	}
	return nil
}

func scaleRun(op operation) func(string) (Run, error) {
	const clients = 1000
	return func(string) (Run, error) {
		return Run{Round: func() (float64, float64, error) {
			two, err := cpuLimited.two.runLoad(op, clients, *loadTime)
			if err != nil {
				return 0, 0, err
			}
			one, err := cpuLimited.one.runLoad(op, clients, *loadTime)
			return two.rate, one.rate, err
		}}, nil
	}
}

// idleClusterRun measures the total CPU usage, as a fraction of one core, of an idle cluster's
// processes with the given role.
func idleClusterRun(role string) func(string) (Run, error) {
	const span = 8 * time.Second
	return func(string) (Run, error) {
		return Run{Round: func() (float64, float64, error) {
			pids := pidsOf(idleCluster.c.Of(role))
			before, err := cpuOfAll(pids)
			if err != nil {
				return 0, 0, err
			}
			time.Sleep(span)
			after, err := cpuOfAll(pids)
			return (after - before).Seconds() / span.Seconds(), 0.05, err
		}}, nil
	}
}
