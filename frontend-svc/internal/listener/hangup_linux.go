package listener

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hungUp reports whether the peer has closed its side of the connection, even if unread data
// precedes the close.
func hungUp(nc net.Conn) bool {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	err = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		if n, err := unix.Poll(fds, 0); err == nil && n > 0 {
			gone = fds[0].Revents&(unix.POLLRDHUP|unix.POLLHUP|unix.POLLERR) != 0
		}
	})
	return gone || err != nil
}

// hasPendingBytes reports whether the socket has unread or unsent bytes.
func hasPendingBytes(nc net.Conn) (some bool) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := sc.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			unread, _ := unix.IoctlGetUint32(int(fd), unix.SIOCINQ)
			unsent, _ := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQNSD)
			some = unread > 0 || unsent > 0
		})
	}
	return some
}
