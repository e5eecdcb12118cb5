package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// quotas limits processes to a share of a core with cgroups(7), using either version 2 or the cpu
// controller of version 1.
type quotas struct {
	parent string
	v2     bool
	groups []string
}

// newQuotas detects the cgroup version. The owner's cleanup removes the groups, so their processes
// must have exited by then.
func newQuotas(o *owner) (*quotas, error) {
	const root = "/sys/fs/cgroup"
	q := &quotas{parent: root + "/cpu"}
	if b, err := os.ReadFile(root + "/cgroup.controllers"); err == nil && strings.Contains(string(b), "cpu") {
		q.parent, q.v2 = root, true
		if err := os.WriteFile(root+"/cgroup.subtree_control", []byte("+cpu"), 0); err != nil {
			return nil, skipped("no control groups: " + err.Error())
		}
	}
	o.Cleanup(func() {
		for _, g := range q.groups {
			os.Remove(g)
		}
	})
	return q, nil
}

// limitCPU limits a process to a share of a core, enforced in periods of 10 ms.
func (q *quotas) limitCPU(pid int, share float64) error {
	const period = 10_000 // µs
	group := filepath.Join(q.parent, fmt.Sprintf("nodedb-bench-%d", pid))
	if err := os.Mkdir(group, 0o755); err != nil {
		return skipped("no control groups: " + err.Error())
	}
	q.groups = append(q.groups, group)
	quota := int(share * period)
	files := [][2]string{{"cpu.cfs_period_us", fmt.Sprint(period)}, {"cpu.cfs_quota_us", fmt.Sprint(quota)}}
	if q.v2 {
		files = [][2]string{{"cpu.max", fmt.Sprintf("%d %d", quota, period)}}
	}
	for _, f := range append(files, [2]string{"cgroup.procs", fmt.Sprint(pid)}) {
		if err := os.WriteFile(filepath.Join(group, f[0]), []byte(f[1]), 0); err != nil {
			return err
		}
	}
	return nil
}
