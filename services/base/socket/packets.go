//go:build linux && !race

package socket

import (
	"encoding/binary"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// packets is a UDP socket.
type packets struct {
	*net.UDPConn
	raw syscall.RawConn
	v6  bool // an IPv6 socket, which reaches IPv4 through mapped addresses
	in  batch
	out sync.Pool // holds *message values
}

// address is a sockaddr_in or a sockaddr_in6.
type address = unix.RawSockaddrInet6

// batch holds the buffers for receiving several packets with one recvmmsg(2).
type batch struct {
	headers [8]struct {
		unix.Msghdr
		len uint32
	}
	buffers [8]unix.Iovec
	names   [8]address
	ask     int
	got     int
	failed  syscall.Errno
	receive func(fd uintptr) bool
	senders map[address]*net.UDPAddr
}

// message holds the arguments of one sendmsg(2) call.
type message struct {
	header unix.Msghdr
	buffer unix.Iovec
	name   address
	sent   int
	failed syscall.Errno
	send   func(fd uintptr) bool
}

// Packets returns a connection that behaves like c and can also receive packets in batches, which
// package quic uses.
func Packets(c *net.UDPConn) net.PacketConn {
	raw, err := c.SyscallConn()
	if err != nil {
		return c
	}
	s := &packets{UDPConn: c, raw: raw}
	var domain int
	if cerr := raw.Control(func(fd uintptr) { domain, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN) }); cerr != nil || err != nil {
		return c
	}
	s.v6 = domain == unix.AF_INET6
	s.in.senders = map[address]*net.UDPAddr{}
	s.in.receive = func(fd uintptr) bool {
		s.in.got, s.in.failed = call(unix.SYS_RECVMMSG, fd, unsafe.Pointer(&s.in.headers), s.in.ask)
		return s.in.failed != syscall.EAGAIN
	}
	s.out.New = func() any {
		m := &message{}
		m.send = func(fd uintptr) bool {
			m.sent, m.failed = call(unix.SYS_SENDMSG, fd, unsafe.Pointer(&m.header), 0)
			return m.failed != syscall.EAGAIN
		}
		return m
	}
	return s
}

// ReadBatch reads the available messages that fit in ms, waiting for at least one. It must not be
// called concurrently. The caller must not modify the sender addresses, which are shared.
func (s *packets) ReadBatch(ms []ipv4.Message, _ int) (int, error) {
	in := &s.in
	in.ask = min(len(ms), len(in.headers))
	for i := range in.ask {
		h, m := &in.headers[i], &ms[i]
		b := &in.buffers[i]
		b.Base = unsafe.SliceData(m.Buffers[0])
		b.SetLen(len(m.Buffers[0]))
		h.Iov = b
		h.SetIovlen(1)
		h.Name, h.Namelen = (*byte)(unsafe.Pointer(&in.names[i])), uint32(unsafe.Sizeof(in.names[i]))
		h.Control = unsafe.SliceData(m.OOB)
		h.SetControllen(len(m.OOB))
	}
	err := s.raw.Read(in.receive)
	if err == nil && in.failed != 0 {
		err = &net.OpError{Op: "read", Net: "udp", Source: s.LocalAddr(), Err: os.NewSyscallError("recvmmsg", in.failed)}
	}
	if err != nil {
		return 0, err
	}
	for i := range in.got {
		h, m := &in.headers[i], &ms[i]
		m.N, m.NN, m.Flags, m.Addr = int(h.len), int(h.Controllen), int(h.Flags), in.sender(&in.names[i])
	}
	return in.got, nil
}

// sender converts a sender's address, using a cache to avoid allocations.
func (in *batch) sender(name *address) *net.UDPAddr {
	if name.Family == unix.AF_INET {
		clear((*[unsafe.Sizeof(*name)]byte)(unsafe.Pointer(name))[unsafe.Sizeof(unix.RawSockaddrInet4{}):])
	}
	a := in.senders[*name]
	if a != nil {
		return a
	}
	a = &net.UDPAddr{Port: int(binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(&name.Port))[:]))}
	if name.Family == unix.AF_INET {
		v4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(name))
		a.IP = append(net.IP(nil), v4.Addr[:]...)
	} else {
		a.IP = append(net.IP(nil), name.Addr[:]...)
		if name.Scope_id != 0 {
			if i, err := net.InterfaceByIndex(int(name.Scope_id)); err == nil {
				a.Zone = i.Name
			}
		}
	}
	if len(in.senders) >= 256 {
		clear(in.senders)
	}
	in.senders[*name] = a
	return a
}

// WriteMsgUDP behaves like (*net.UDPConn).WriteMsgUDP.
func (s *packets) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	m := s.out.Get().(*message)
	defer s.out.Put(m)
	if !m.to(to, s.v6) || len(b) == 0 {
		return s.UDPConn.WriteMsgUDP(b, oob, to)
	}
	m.buffer.Base = unsafe.SliceData(b)
	m.buffer.SetLen(len(b))
	m.header.Iov = &m.buffer
	m.header.SetIovlen(1)
	m.header.Control = unsafe.SliceData(oob)
	m.header.SetControllen(len(oob))
	err = s.raw.Write(m.send)
	m.buffer.Base, m.header.Control = nil, nil
	if err == nil && m.failed != 0 {
		err = &net.OpError{Op: "write", Net: "udp", Source: s.LocalAddr(), Addr: to, Err: os.NewSyscallError("sendmsg", m.failed)}
	}
	if err != nil {
		return 0, 0, err
	}
	return m.sent, len(oob), nil
}

// to sets the destination, and reports whether the address is supported.
func (m *message) to(a *net.UDPAddr, v6 bool) bool {
	if a == nil || a.Zone != "" {
		return false
	}
	m.name = address{}
	m.header.Name = (*byte)(unsafe.Pointer(&m.name))
	binary.BigEndian.PutUint16((*[2]byte)(unsafe.Pointer(&m.name.Port))[:], uint16(a.Port))
	if v6 {
		m.name.Family = unix.AF_INET6
		m.header.Namelen = uint32(unsafe.Sizeof(m.name))
		return copy(m.name.Addr[:], a.IP.To16()) == net.IPv6len
	}
	v4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(&m.name))
	v4.Family = unix.AF_INET
	m.header.Namelen = uint32(unsafe.Sizeof(*v4))
	return copy(v4.Addr[:], a.IP.To4()) == net.IPv4len
}
