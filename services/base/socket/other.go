//go:build !linux || race

package socket

import "net"

// Stream returns nc unchanged, because this platform has no optimized implementation.
func Stream(nc net.Conn) net.Conn { return nc }

// Packets returns c unchanged, because this platform has no optimized implementation.
func Packets(c *net.UDPConn) net.PacketConn { return c }
