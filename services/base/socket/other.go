//go:build !linux || race

package socket

import "net"

// Stream returns nc.
func Stream(nc net.Conn) net.Conn { return nc }

// Packets returns c.
func Packets(c *net.UDPConn) net.PacketConn { return c }
