package rpcclient

import (
	"context"
	"errors"
	"sync"
)

// Overview summarizes the state of a cluster.
type Overview struct {
	Status   *ClusterStatus `json:"status"`
	Nodes    []NodeOverview `json:"nodes"`
	Shards   []ShardStatus  `json:"shards"`
	Findings []Finding      `json:"findings"`
}

// NodeOverview combines membership's view of a process with the status that the process reports.
type NodeOverview struct {
	NodeStatus
	Phase    string   `json:"phase"`
	Ready    bool     `json:"ready"`
	Draining bool     `json:"draining"`
	Waiting  []string `json:"waiting,omitempty"`
	// Error says why the process failed to start, or that it does not respond.
	Error string `json:"error,omitempty"`
}

// Overview returns everything that membership knows. While the metadata group has no leader, Nodes
// is empty and Findings explains why.
func (c *Control) Overview(ctx context.Context, status *ClusterStatus) (*Overview, error) {
	o := &Overview{Status: status, Nodes: []NodeOverview{}}
	var errShards, errFindings error
	var wg sync.WaitGroup
	wg.Go(func() { o.Shards, errShards = c.Shards(ctx) })
	wg.Go(func() { o.Findings, errFindings = c.Explain(ctx) })
	nodes, err := c.Nodes(ctx)
	if status.Leader == "" {
		err = nil
	}
	for _, n := range nodes {
		o.Nodes = append(o.Nodes, NodeOverview{NodeStatus: n})
	}
	wg.Wait()
	return o, errors.Join(err, errShards, errFindings)
}
