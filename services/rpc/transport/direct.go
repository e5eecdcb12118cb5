package transport

import (
	"context"
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func loadService[T any](p *atomic.Pointer[T], service string) (T, error) {
	if impl := p.Load(); impl != nil {
		return *impl, nil
	}
	var none T
	return none, dberr.New(dberr.CannotConnectNow, "the %s service is not up yet", service)
}

type directMembership struct{ l *Loopback }

func (c directMembership) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	m, err := loadService(&c.l.membership, "membership")
	if err != nil {
		return err
	}
	return m.Watch(ctx, f)
}

func (c directMembership) Change(ctx context.Context, ch *catalog.Change) (uint64, error) {
	m, err := loadService(&c.l.membership, "membership")
	if err != nil {
		return 0, err
	}
	return m.Change(ctx, ch)
}

func (c directMembership) Timestamps(ctx context.Context, n int, oldest uint64) (uint64, error) {
	m, err := loadService(&c.l.membership, "membership")
	if err != nil {
		return 0, err
	}
	return m.Timestamps(ctx, n, oldest)
}

// Horizon implements rpcclient.Horizon. It returns 0 if the service does not implement that
// interface.
func (c directMembership) Horizon(ctx context.Context) (uint64, error) {
	m, err := loadService(&c.l.membership, "membership")
	if err != nil {
		return 0, err
	}
	if h, ok := m.(rpcclient.Horizon); ok {
		return h.Horizon(ctx)
	}
	return 0, nil
}

type directStorage struct{ l *Loopback }

func (c directStorage) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s, err := loadService(&c.l.storage, "storage")
	if err != nil {
		return nil, err
	}
	return s.Execute(ctx, req, sink)
}

// replicas returns the storage service as an rpcclient.Replicas.
func (c directStorage) replicas() (rpcclient.Replicas, error) {
	s, err := loadService(&c.l.storage, "storage")
	if err != nil {
		return nil, err
	}
	if r, ok := s.(rpcclient.Replicas); ok {
		return r, nil
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "this storage service does not support replica management")
}

func (c directStorage) Shard(ctx context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error) {
	r, err := c.replicas()
	if err != nil {
		return nil, err
	}
	return r.Shard(ctx, req)
}

func (c directStorage) Waits(ctx context.Context, w *wire.LockWaits) (wire.LockVictims, error) {
	r, err := c.replicas()
	if err != nil {
		return nil, err
	}
	return r.Waits(ctx, w)
}

type directGateway struct{ l *Loopback }

func (c directGateway) Describe(ctx context.Context, req *rpcclient.DescribeRequest) (*rpcclient.Description, error) {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return nil, err
	}
	return g.Describe(ctx, req)
}

func (c directGateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return nil, err
	}
	return g.Execute(ctx, req, sink)
}

func (c directGateway) CopyData(ctx context.Context, req *rpcclient.CopyDataRequest) (*rpcclient.Result, error) {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return nil, err
	}
	return g.CopyData(ctx, req)
}

func (c directGateway) End(ctx context.Context, session *rpcclient.Session, commit bool) (*rpcclient.Result, error) {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return nil, err
	}
	return g.End(ctx, session, commit)
}

func (c directGateway) Close(ctx context.Context, session rpcclient.SessionID) error {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return err
	}
	return g.Close(ctx, session)
}

func (c directGateway) Cancel(ctx context.Context, session rpcclient.SessionID) error {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return err
	}
	return g.Cancel(ctx, session)
}

func (c directGateway) Keyspace(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return nil, err
	}
	return g.Keyspace(ctx, req)
}

func (c directGateway) AwaitChanges(ctx context.Context, watches []rpcclient.ChangeWatch) ([]rpcclient.ChangeWatch, error) {
	g, err := loadService(&c.l.gateway, "gateway")
	if err != nil {
		return nil, err
	}
	return g.AwaitChanges(ctx, watches)
}
