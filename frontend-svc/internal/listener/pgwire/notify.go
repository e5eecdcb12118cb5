package pgwire

import "encoding/binary"

// notifications sends those that wait for the session; the last of them stay in the buffer.
func (c *conn) notifications() {
	for _, n := range c.s.Notifications() {
		at := c.w.begin('A')
		c.w.buf = binary.BigEndian.AppendUint32(c.w.buf, uint32(n.PID))
		c.w.cstring(n.Channel)
		c.w.cstring(n.Payload)
		c.w.end(at)
		if c.w.relieve() != nil {
			return
		}
	}
}
