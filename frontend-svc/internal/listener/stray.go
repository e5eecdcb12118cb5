package listener

import (
	"encoding/binary"
	"io"

	"nodedb.internal/services/base/dberr"
)

// sendAway ends a connection whose first byte is another protocol's: the client has the wrong
// port, and each side would wait for the other. It is told in PostgreSQL's tongue, which is
// none that a native client waits for more of.
func (c *Conn) sendAway(first byte) {
	err := dberr.New(dberr.ProtocolViolation, "this port is for %s", c.Door.Protocol.Clients)
	c.Door.Metrics.Refuse(err)
	if first == 0 {
		c.declineEncryption()
	}
	c.farewell(err, func(error) error {
		fields := "SFATAL\x00VFATAL\x00C" + err.Code.SQLState() + "\x00M" + err.Message +
			"\x00HPostgreSQL clients connect to --pg-addr, port 6432 by default.\x00\x00"
		_, failed := c.Write(append(binary.BigEndian.AppendUint32([]byte{'E'}, uint32(4+len(fields))), fields...))
		return failed
	})
}

// declineEncryption answers PostgreSQL's requests for GSSAPI and SSL, which are all that has
// eight bytes: libpq does not show an error that comes in place of their answer.
func (c *Conn) declineEncryption() {
	var head [8]byte
	for range 2 {
		if _, err := io.ReadFull(c, head[:]); err != nil || binary.BigEndian.Uint32(head[:]) != 8 {
			return
		}
		c.Write([]byte{'N'})
	}
}
