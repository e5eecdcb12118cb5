package listener

import (
	"encoding/binary"
	"io"

	"nodedb.internal/services/base/dberr"
)

// rejectWrongProtocol closes a connection whose first byte belongs to another protocol. The client has
// connected to the wrong port, and both sides would otherwise wait for each other. The error uses
// PostgreSQL's format, which a native client also reads as a complete frame.
func (c *Conn) rejectWrongProtocol(first byte) {
	err := dberr.New(dberr.ProtocolViolation, "this port is for %s", c.Listener.Protocol.Clients)
	c.Listener.Metrics.Refuse(err)
	if first == 0 {
		c.declineEncryption()
	}
	c.sendFinalError(err, func(error) error {
		fields := "SFATAL\x00VFATAL\x00C" + err.Code.SQLState() + "\x00M" + err.Message +
			"\x00HPostgreSQL clients connect to --pg-addr, port 6432 by default.\x00\x00"
		_, failed := c.Write(append(binary.BigEndian.AppendUint32([]byte{'E'}, uint32(4+len(fields))), fields...))
		return failed
	})
}

// declineEncryption declines PostgreSQL's GSSAPI and SSL requests, which are its only 8-byte
// startup packets. libpq does not display an error that it receives in response to them.
func (c *Conn) declineEncryption() {
	var head [8]byte
	for range 2 {
		if _, err := io.ReadFull(c, head[:]); err != nil || binary.BigEndian.Uint32(head[:]) != 8 {
			return
		}
		c.Write([]byte{'N'})
	}
}
