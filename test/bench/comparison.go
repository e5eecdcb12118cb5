package main

import (
	"flag"
	"fmt"
	"time"

	"nodedb.internal/test/cluster"
)

const etcdName = "etcd, three members"

// loadTime is how long each side is measured in one round of a load benchmark.
var loadTime = flag.Duration("load", time.Second, "duration of each side's load in one round of the cluster/, nodes/ and redis benchmarks")

// etcdComparison is a NodeDB cluster and an etcd cluster on the same disk.
type etcdComparison struct {
	fixture
	etcd, sql, rpc *store
}

func init() {
	// Three processes that each run all services.
	nodes := clusterOf(0, 0, 4)
	nodes.Nodes = 3
	for name, cfg := range map[string]cluster.Config{
		"cluster": clusterOf(1, 1, 4), // three membership and three storage processes, a gateway and a frontend
		"nodes":   nodes,
	} {
		b := &etcdComparison{}
		b.start = func(o *owner) error { return b.open(o, cfg) }
		for _, n := range []int{1, 16, 128, 1000} {
			bound := map[int]float64{1: 0.7, 128: 3, 1000: 3}[n]
			for _, op := range []operation{puts, gets} {
				for _, over := range []struct {
					name  string
					store **store
				}{{"pgwire", &b.sql}, {"rpcclient", &b.rpc}} {
					register(Benchmark{
						Name: fmt.Sprintf("%s/%s-%d-%s", name, op, n, over.name), Unit: "op/s", Reference: etcdName,
						AtLeast: bound, With: &b.fixture, Start: b.compareThroughput(op, n, over.store),
					})
				}
			}
		}
	}
}

func (b *etcdComparison) open(o *owner, cfg cluster.Config) error {
	e, err := startEtcd(o)
	if err != nil {
		return err
	}
	b.etcd = &store{pids: e.pids, connect: func() (client, error) { return e.newClient(o) }}
	c := cluster.Start(o, cfg)
	if b.sql, err = sqlStore(o, c); err != nil {
		return err
	}
	if b.rpc, err = rpcStore(o, c); err != nil {
		return err
	}
	if err = b.sql.fillKeys(); err != nil {
		return err
	}
	return b.etcd.fillKeys()
}

// compareThroughput compares the throughput of NodeDB and etcd with n clients.
func (b *etcdComparison) compareThroughput(op operation, n int, ours **store) func(string) (Run, error) {
	return compareStores(op, n, ours, &b.etcd)
}

// compareStores compares the throughput of two stores with n clients. The stores are passed by
// pointer because a fixture opens them later.
func compareStores(op operation, n int, ours, reference **store) func(string) (Run, error) {
	return func(string) (Run, error) {
		for _, s := range []*store{*ours, *reference} {
			if _, err := s.ensureClients(n); err != nil {
				return Run{}, err
			}
		}
		return alternateSides(func(i int) (loadResult, error) { return [...]*store{*ours, *reference}[i].runLoad(op, n, *loadTime) }), nil
	}
}

// alternateSides returns a run whose rounds load side 0, which is NodeDB, and then side 1.
func alternateSides(side func(i int) (loadResult, error)) Run {
	var all [2][]loadResult
	return Run{
		Round: func() (float64, float64, error) {
			us, err := side(0)
			if err != nil {
				return 0, 0, err
			}
			them, err := side(1)
			all[0], all[1] = append(all[0], us), append(all[1], them)
			return us.rate, them.rate, err
		},
		CPU: func() (c CPU) {
			c.Client, c.Server = medianCPU(all[0])
			c.ReferenceClient, c.ReferenceServer = medianCPU(all[1])
			return c
		},
	}
}

func medianCPU(all []loadResult) (client, server float64) {
	var c, s []float64
	for _, f := range all {
		c, s = append(c, f.client), append(s, f.server)
	}
	return median(c), median(s)
}
