package cluster

import (
	"net"
	"sync"
)

// proxy forwards datagrams to a process's transport. It uses a separate socket for each sender, so
// that it can route the responses back.
type proxy struct {
	c      *Cluster
	p      *Process
	front  *net.UDPConn
	target *net.UDPAddr
	wg     sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	closed bool
	behind map[string]*net.UDPConn // by the sender's address
}

func newProxy(c *Cluster, p *Process) *proxy {
	front, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		c.t.Fatal(err)
	}
	x := &proxy{
		c: c, p: p, front: front, behind: map[string]*net.UDPConn{},
		target: &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: p.transport},
	}
	x.wg.Go(x.forward)
	return x
}

// Addr returns the address to which other processes send.
func (x *proxy) Addr() string { return x.front.LocalAddr().String() }

func (x *proxy) forward() {
	buf := make([]byte, 64<<10)
	for {
		n, from, err := x.front.ReadFromUDP(buf)
		if err != nil {
			return
		}
		sender := x.c.processNameByPort(from.Port)
		if x.c.isPartitioned(sender, x.p.Name) {
			continue
		}
		if conn := x.socketFor(from, sender); conn != nil {
			conn.Write(buf[:n])
		}
	}
}

// socketFor returns the forwarding socket for a sender, or nil if it cannot be opened.
func (x *proxy) socketFor(from *net.UDPAddr, sender string) *net.UDPConn {
	x.mu.Lock()
	defer x.mu.Unlock()
	if conn := x.behind[from.String()]; conn != nil || x.closed {
		return conn
	}
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}, x.target)
	if err != nil {
		return nil
	}
	x.behind[from.String()] = conn
	x.wg.Go(func() {
		buf := make([]byte, 64<<10)
		for {
			n, err := conn.Read(buf)
			if err != nil {
				if x.isClosed() {
					return
				}
				continue // the process is not listening at the moment
			}
			if !x.c.isPartitioned(x.p.Name, sender) {
				x.front.WriteToUDP(buf[:n], from)
			}
		}
	})
	return conn
}

func (x *proxy) isClosed() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.closed
}

// Close stops the proxy.
func (x *proxy) Close() {
	x.mu.Lock()
	x.closed = true
	x.front.Close()
	for _, conn := range x.behind {
		conn.Close()
	}
	x.mu.Unlock()
	x.wg.Wait()
}
