//go:build !linux

package listener

import "net"

// hungUp cannot tell here; keep-alive and the next write find out.
func hungUp(net.Conn) bool { return false }

// underWay cannot tell either.
func underWay(net.Conn) bool { return false }
