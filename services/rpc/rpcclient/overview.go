package rpcclient

import (
	"context"
	"errors"
	"sync"
)

// Overview is how a cluster is, at one look.
type Overview struct {
	Status   *ClusterStatus `json:"status"`
	Nodes    []NodeOverview `json:"nodes"`
	Shards   []ShardStatus  `json:"shards"`
	Findings []Finding      `json:"findings"`
}

// NodeOverview is what membership says of a process, and what it says itself.
type NodeOverview struct {
	NodeStatus
	Phase    string   `json:"phase"`
	Ready    bool     `json:"ready"`
	Draining bool     `json:"draining"`
	Waiting  []string `json:"waiting,omitempty"`
	// Error is why its start has failed, or that it does not answer.
	Error string `json:"error,omitempty"`
}

// Overview has all that membership knows. While that has no leader it has no Nodes, and
// Findings say so.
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
