//go:build !linux

package listener

import "net"

// hungUp cannot detect a closed connection on this platform. TCP keep-alive or the next write
// detects it instead.
func hungUp(net.Conn) bool { return false }

// hasPendingBytes cannot inspect the socket's queues on this platform.
func hasPendingBytes(net.Conn) bool { return false }
