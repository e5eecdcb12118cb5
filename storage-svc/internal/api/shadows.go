package api

import (
	"context"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// reportShadows executes a plan.ReportShadows.
func (a *API) reportShadows(sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if reports := a.Shadows.Report(); len(reports) > 0 && sink != nil {
		if err := sink(plan.ShadowReportRows(reports)); err != nil {
			return nil, err
		}
	}
	return &wire.ExecuteReply{}, nil
}

// roomInterval is the interval at which a process asks the other replicas for their index memory.
const roomInterval = 500 * time.Millisecond

// WatchIndexMemory limits the growth of indexes to what the other replicas of this node's shards have
// room for, until ctx ends. A node that does not respond sets no limit.
func (a *API) WatchIndexMemory(ctx context.Context) error {
	for backoff.Sleep(ctx, roomInterval) {
		if a.Shadows.IsEmpty() {
			a.Shadows.LimitTo("", 0)
		} else {
			a.Shadows.LimitTo(a.fullestPeer(ctx))
		}
	}
	return nil
}

// fullestPeer returns the node with the least free index memory among those that share a shard with
// this one, or "" if none has reported.
func (a *API) fullestPeer(ctx context.Context) (fullest string, room int64) {
	var peers []string
	for _, d := range a.catalog.Current().Shards() {
		if d.On(a.node) {
			peers = append(peers, d.Replicas...)
		}
	}
	slices.Sort(peers)
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, node := range slices.Compact(peers) {
		if node == a.node {
			continue
		}
		wg.Go(func() {
			req := &wire.ExecuteRequest{Op: &plan.ReportShadows{}, TimeoutMS: statusTimeout.Milliseconds()}
			_, _ = a.directory.Storage(node).Execute(ctx, req, func(b *value.Batch) error {
				mu.Lock()
				defer mu.Unlock()
				for _, r := range plan.AppendShadowReports(nil, b) {
					if fullest == "" || r.NodeRoom < room {
						fullest, room = node, r.NodeRoom
					}
				}
				return nil
			})
		})
	}
	wg.Wait()
	return fullest, room
}
