package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// This file reads consumer groups and commits their offsets for a session.
//
// A receipt is kept in two places. The block records what its reads have issued, and savepoints restore
// that record. The frontend records what has reached the client, and sends it with each request. The two
// differ if the client has not fetched all rows of a read, or has lost its receipt through ROLLBACK TO. The
// transaction may then have processed only some of the events, so it can neither commit nor continue the read.

var _ group.Host = (*sessionView)(nil)

// receipts returns the receipts that the client holds, including those of the running statement.
func (x *execution) receipts() group.Token {
	if x.res.ReceiptChanged {
		return group.Token(x.res.Receipt)
	}
	return group.Token(x.req.Session.Receipt)
}

func (x *execution) setReceipts(t group.Token) {
	if t != x.receipts() {
		x.res.ReceiptChanged, x.res.Receipt = true, string(t)
	}
}

// Receipt returns the token for the events that the transaction has read from consumer groups.
func (tx *Tx) Receipt() string { return string(tx.r.x.receipts()) }

// storeReceipt makes r the receipt of a group, both issued and held.
func (x *execution) storeReceipt(g *catalog.Group, r group.Receipt) {
	x.setReceipts(x.receipts().With(g.ID, r))
	x.block.mu.Lock()
	defer x.block.mu.Unlock()
	x.block.issued = x.block.issued.With(g.ID, r)
}

// currentReceipt returns the receipt that the client holds for a group, and whether the block has issued it.
func (x *execution) currentReceipt(g *catalog.Group) (r group.Receipt, held, issued bool, err error) {
	x.block.mu.Lock()
	last, _, _ := x.block.issued.Receipt(g.ID)
	x.block.mu.Unlock()
	r, held, err = x.receipts().Receipt(g.ID)
	if issued = len(last.Ranges) > 0; err == nil && issued && !last.Equal(r) {
		err = group.ErrNoReceipt(g)
	}
	return r, held, issued, err
}

// findSource resolves the name of a change stream or a topic.
func (v *sessionView) findSource(ctx context.Context, n ast.Name, kinds group.SourceKinds) (source *group.Source, err error) {
	if n.Schema != "" {
		if err := v.x.requirePrivilege(plan.RequiredPrivilege{Schema: n.Schema, Privileges: catalog.UsagePrivilege}); err != nil {
			return nil, err
		}
	}
	err = v.retryWhileLocked(ctx, func() error {
		source, err = group.FindSource(v.snap, v.schemasToSearch(n.Schema), n.Name, kinds)
		return err
	})
	return source, err
}

// findGroup resolves the name of a consumer group.
func (v *sessionView) findGroup(ctx context.Context, n ast.GroupName, kinds group.SourceKinds) (g *catalog.Group, source *group.Source, err error) {
	if source, err = v.findSource(ctx, n.Source, kinds); err != nil {
		return nil, nil, err
	}
	err = v.retryWhileLocked(ctx, func() error {
		g, err = source.Group(v.snap, n.Name)
		return err
	})
	return g, source, err
}

// asMember calls do in the statement's transaction, if the current user may use the group.
func (x *execution) asMember(ctx context.Context, command string, name ast.GroupName, kinds group.SourceKinds, do func(*group.Member) error) error {
	if x.inStableRoutine() {
		return notInStableFunction(command)
	}
	if err := x.requireWritable(command); err != nil {
		return err
	}
	g, source, err := x.view.findGroup(ctx, name, kinds)
	if err != nil {
		return err
	}
	log := groupLog{x: x, group: g}
	if err := log.checkMember(); err != nil {
		return err
	}
	return x.withTx(ctx, func(tx *Tx) error {
		return do(&group.Member{Group: g, Source: source, Session: string(x.req.Session.ID[:]), Tx: tx, Log: log})
	})
}

// groupLog implements group.Log for a statement.
type groupLog struct {
	x     *execution
	group *catalog.Group
}

func (l groupLog) checkMember() error {
	return group.CheckMember(l.x.privileges(), l.x.currentRole(), l.group)
}

// ReadEvents checks the membership for each read, because a statement can wait for a long time.
func (l groupLog) ReadEvents(ctx context.Context, req feed.EventRequest) (*feed.Events, error) {
	if group.SourceOf(l.x.g.deps.Catalog.Current().Committed(), req.Source) == nil && l.x.view.snap.Viewer() != "" {
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "the source of consumer group \"%s\" cannot be read by the transaction that creates it", l.group.Name)
	}
	if now := l.x.view.snap.Group(l.group.ID); now != nil {
		l.group = now
	}
	if err := l.checkMember(); err != nil {
		return nil, err
	}
	return l.x.readEventsAs(ctx, l.group.Owner, req)
}

func (l groupLog) Await(ctx context.Context, logs []catalog.ID, after uint64) error {
	if err := capacity.Release(ctx); err != nil {
		return err
	}
	return l.x.g.deps.Feed.Await(ctx, logs, after)
}

func (l groupLog) Now(ctx context.Context) (uint64, error) { return l.x.g.deps.Feed.Now(ctx) }

// ReadGroup implements group.Host.
func (v *sessionView) ReadGroup(ctx context.Context, req group.ReadRequest) (rows [][]value.Value, err error) {
	x := v.x
	if x.running.readGroup { // A second run of the node would return other events.
		return nil, unsupportedError("a query that reads a consumer group repeatedly")
	}
	x.running.readGroup = true
	wait, err := changeWait(req.Wait)
	if err != nil {
		return nil, err
	}
	name, kind := ast.GroupName{Name: req.Group}, group.Topics
	if req.Topic != nil {
		name.Source = *req.Topic
	} else {
		id, err := x.findStream(req.Stream)
		if err != nil {
			return nil, err
		}
		stream := v.snap.Stream(id)
		name.Source, kind = ast.Name{Schema: stream.Schema, Name: stream.Name}, group.Streams
	}
	waiting, stop := x.g.limitWait(ctx, wait)
	defer stop()
	err = x.asMember(ctx, "a read of a consumer group", name, kind, func(m *group.Member) error {
		earlier, _, issued, err := x.currentReceipt(m.Group)
		if err != nil {
			return err
		} else if !issued {
			earlier = group.Receipt{}
		}
		batch, err := m.Read(ctx, waiting, earlier, req.Limit)
		if err != nil {
			return err
		}
		x.storeReceipt(m.Group, batch.Receipt)
		x.res.Progress = &wire.Progress{Frontier: batch.Frontier}
		for _, log := range batch.Logs {
			x.res.Progress.Logs = append(x.res.Progress.Logs, uint32(log))
		}
		x.g.deps.Metrics.groups.CountRead(batch)
		rows = batch.Rows
		return nil
	})
	return rows, err
}

// CommitOffsets implements group.Host.
func (v *sessionView) CommitOffsets(ctx context.Context, name ast.GroupName, token *group.Token) error {
	x := v.x
	err := x.asMember(ctx, "COMMIT OFFSETS", name, group.AnySource, func(m *group.Member) (err error) {
		if token != nil {
			err = m.CommitToken(ctx, *token)
		} else if r, held, _, failed := x.currentReceipt(m.Group); failed != nil || !held {
			err = group.ErrNoReceipt(m.Group)
		} else {
			err = m.Commit(r)
		}
		if err != nil {
			return err
		}
		x.setReceipts(x.receipts().Without(m.Group.ID))
		x.block.mu.Lock()
		defer x.block.mu.Unlock()
		x.block.issued = x.block.issued.Without(m.Group.ID)
		return nil
	})
	x.g.deps.Metrics.groups.CountCommit(err)
	return err
}

// CommitOffset implements group.Host. The receipt no longer covers the partition afterwards, so the next
// read starts at the new offset.
func (v *sessionView) CommitOffset(ctx context.Context, name ast.GroupName, partition int, to *change.Position) error {
	x := v.x
	err := x.asMember(ctx, "COMMIT OFFSET", name, group.AnySource, func(m *group.Member) error {
		if err := m.CommitPartition(ctx, partition, to); err != nil {
			return err
		}
		switch r, held, issued, err := x.currentReceipt(m.Group); {
		case err != nil || !held: // The client has not used a receipt, so it does not need one.
		case issued:
			x.storeReceipt(m.Group, r.Without(partition))
		default:
			x.setReceipts(x.receipts().With(m.Group.ID, r.Without(partition)))
		}
		return nil
	})
	x.g.deps.Metrics.groups.CountCommit(err)
	return err
}
