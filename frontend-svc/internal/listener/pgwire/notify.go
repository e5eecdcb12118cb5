package pgwire

import (
	"encoding/binary"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/frontend-svc/internal/subscription"
)

// sendNotifications sends the session's pending notifications, and the events of its LIVE SELECTs. The
// last ones stay in the write buffer until the caller flushes it, which also reports a failed write.
func (c *conn) sendNotifications() {
	for _, n := range c.s.Notifications() {
		if c.sendNotification(n) != nil {
			return
		}
	}
	if c.s.Subscribed() {
		c.s.DeliverEvents(func(d *subscription.Delivery) error { return c.SendAsNotifications(d, c.sendNotification) })
	}
}

func (c *conn) sendNotification(n session.Notification) error {
	at := c.w.begin('A')
	c.w.buf = binary.BigEndian.AppendUint32(c.w.buf, uint32(n.PID))
	c.w.writeCString(n.Channel)
	c.w.writeCString(n.Payload)
	c.w.end(at)
	return c.w.flushIfFull()
}
