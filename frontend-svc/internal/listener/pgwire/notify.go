package pgwire

import "encoding/binary"

// sendNotifications sends the session's pending notifications. The last ones stay in the write buffer
// until the caller flushes it.
func (c *conn) sendNotifications() {
	for _, n := range c.s.Notifications() {
		at := c.w.begin('A')
		c.w.buf = binary.BigEndian.AppendUint32(c.w.buf, uint32(n.PID))
		c.w.writeCString(n.Channel)
		c.w.writeCString(n.Payload)
		c.w.end(at)
		if c.w.flushIfFull() != nil {
			return
		}
	}
}
