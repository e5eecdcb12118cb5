package native

import (
	"cmp"
	"context"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/dberr"
)

// handleSubscribe starts a subscription, and returns its number in the Done frame.
func (c *conn) handleSubscribe(ctx context.Context) (err error) {
	from := cmp.Or(c.req.Source, new(protocol.Source))
	source := subscription.Source{
		Schema: c.req.Schema, Stream: from.Stream, Topic: from.Topic, Group: from.Group, After: from.After, Snapshot: from.Snapshot, Limit: c.req.Limit,
	}
	if c.req.SQL != "" {
		source.Live = &subscription.Statement{SQL: c.req.SQL}
	}
	if err := source.Validate(); err != nil {
		return err
	}
	if len(c.req.Params) > 0 {
		if err := c.bindLiveParams(ctx, source.Live); err != nil {
			return err
		}
	}
	mode := subscription.Continuous
	if from.Acknowledge {
		mode = subscription.Acknowledged
	}
	c.done.Subscription, err = c.s.Subscribe(ctx, source, mode)
	return err
}

// bindLiveParams stores the request's parameters in live.
func (c *conn) bindLiveParams(ctx context.Context, live *subscription.Statement) error {
	if live == nil {
		return dberr.New(dberr.InvalidParameterValue, "only the subscription to a LIVE SELECT takes parameters")
	}
	if err := c.s.Parse(ctx, "", live.SQL, nil); err != nil {
		return err
	}
	desc, err := c.s.Describe(ctx, "")
	if err == nil {
		live.Params, err = c.convertParams(desc)
	}
	return err
}

// sendEvents sends a message of a subscription.
func (c *conn) sendEvents(d *subscription.Delivery) error {
	reply := protocol.Reply{Subscription: d.Subscription}
	switch {
	case d.Mode == subscription.Notifying:
		return c.SendAsNotifications(d, c.sendNotification)
	case d.Err != nil:
		c.Listener.Metrics.Failure(d.Err)
		reply.Error = c.clientError("ERROR", d.Err)
	default:
		reply.Batch = &protocol.EventBatch{Events: make([]string, len(d.Batch.Events)), Position: d.Batch.Position, CaughtUp: d.Batch.CaughtUp}
		for i, e := range d.Batch.Events {
			reply.Batch.Events[i] = e.JSON
		}
	}
	return c.out.send(protocol.Events, reply)
}

func (c *conn) sendNotification(n session.Notification) error {
	return c.out.send(protocol.Notify, protocol.Reply{PID: int(n.PID), Channel: n.Channel, Payload: n.Payload})
}
