package host

import (
	"context"
	"sync"

	"nodedb.internal/services/rpc/wire"
)

// Announcer notifies gateways when this node becomes the leader of a shard. It is safe for
// concurrent use.
type Announcer struct {
	node string
	send func(context.Context, *wire.Leaderships)

	mu   sync.Mutex
	news []wire.Leadership // guarded by mu
	more chan struct{}
}

// NewAnnouncer returns an Announcer for a node that delivers its announcements by calling send.
func NewAnnouncer(node string, send func(context.Context, *wire.Leaderships)) *Announcer {
	return &Announcer{node: node, send: send, more: make(chan struct{}, 1)}
}

// AnnounceLeadership queues the announcement that this node leads a shard. It does not block.
func (a *Announcer) AnnounceLeadership(shard uint32, term uint64) {
	a.mu.Lock()
	a.news = append(a.news, wire.Leadership{Shard: shard, Term: term})
	a.mu.Unlock()
	select {
	case a.more <- struct{}{}:
	default:
	}
}

// Run sends announcements until ctx ends. It batches those that are queued at the same time.
func (a *Announcer) Run(ctx context.Context) error {
	for {
		select {
		case <-a.more:
		case <-ctx.Done():
			return nil
		}
		a.mu.Lock()
		news := a.news
		a.news = nil
		a.mu.Unlock()
		a.send(ctx, &wire.Leaderships{Node: a.node, Shards: news})
	}
}
