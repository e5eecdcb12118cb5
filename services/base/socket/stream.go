//go:build linux && !race

package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// longest is the maximum number of bytes that one raw system call may copy, because the scheduler
// cannot preempt it.
const longest = 64 << 10

// stream is a client's connection.
type stream struct {
	*net.TCPConn
	raw syscall.RawConn

	in, out         []byte // the buffers of the current calls
	read, written   int
	failed, refused syscall.Errno
	hasty           bool // set during Offer, whose write must not wait
	tryRead         func(fd uintptr) bool
	tryWrite        func(fd uintptr) bool
}

// Stream returns a connection that behaves like nc, or nc itself if it is not a TCP connection.
func Stream(nc net.Conn) net.Conn {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nc
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nc
	}
	s := &stream{TCPConn: tcp, raw: raw}
	// Unlike read(2) and write(2), these calls skip the kernel's file layer.
	s.tryRead = func(fd uintptr) bool {
		s.read, s.failed = call(unix.SYS_RECVFROM, fd, unsafe.Pointer(unsafe.SliceData(s.in)), len(s.in))
		return s.failed != syscall.EAGAIN
	}
	s.tryWrite = func(fd uintptr) bool {
		rest := s.out[s.written:]
		n, err := call(unix.SYS_SENDTO, fd, unsafe.Pointer(unsafe.SliceData(rest)), len(rest))
		if s.written, s.refused = s.written+n, err; err == syscall.EAGAIN {
			s.refused = 0
		}
		return s.hasty || s.refused != 0 || s.written == len(s.out)
	}
	return s
}

// Read implements net.Conn.
func (s *stream) Read(b []byte) (int, error) {
	if len(b) == 0 || len(b) > longest {
		return s.TCPConn.Read(b)
	}
	s.in = b
	err := s.raw.Read(s.tryRead)
	s.in = nil
	switch {
	case err != nil:
		return 0, err
	case s.failed != 0:
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError("read", s.failed)}
	case s.read == 0:
		return 0, io.EOF
	}
	return s.read, nil
}

// Write implements net.Conn.
func (s *stream) Write(b []byte) (int, error) {
	if len(b) == 0 || len(b) > longest {
		return s.TCPConn.Write(b)
	}
	s.out, s.written = b, 0
	err := s.raw.Write(s.tryWrite)
	s.out = nil
	if err == nil && s.refused != 0 {
		err = &net.OpError{Op: "write", Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError("write", s.refused)}
	}
	return s.written, err
}

// Offer writes as much of b as the socket takes without waiting.
func (s *stream) Offer(b []byte) (n int, err error) {
	s.hasty = true
	for end := 0; n == end && n < len(b) && err == nil; {
		var m int
		end = min(len(b), n+longest)
		m, err = s.Write(b[n:end])
		n += m
	}
	s.hasty = false
	return n, err
}
