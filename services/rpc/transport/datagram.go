package transport

import (
	"context"
	"errors"

	"github.com/quic-go/quic-go"
)

// maxPosted is the number of datagrams that can be queued on a connection.
const maxPosted = 64

// Post queues a datagram for a node. It returns false if the node is not connected, the datagram
// does not fit into a packet, or the queue is full. Delivery is not guaranteed. The caller must not
// modify b afterwards.
func (e *Endpoint) Post(node string, b []byte) bool {
	e.mu.Lock()
	p := e.peers[node]
	e.mu.Unlock()
	if p == nil || len(b) > maxDatagram {
		return false
	}
	p.mu.Lock()
	l := p.newestLink()
	p.mu.Unlock()
	if l == nil {
		return false
	}
	select {
	case l.posted <- b:
		return true
	default:
		return false
	}
}

// maxDatagram is the 1,200-byte packet size that QUIC guarantees on every path, minus QUIC's
// overhead.
const maxDatagram = 1150

// sendDatagrams sends the queued datagrams until the link is closed.
func (l *link) sendDatagrams() {
	for {
		select {
		case b := <-l.posted:
			err := l.conn.SendDatagram(b) // waits while QUIC's queue of 32 is full
			var large *quic.DatagramTooLargeError
			if err != nil && !errors.As(err, &large) {
				return
			}
		case <-l.session.Done():
			return
		}
	}
}

// receiveDatagrams passes incoming datagrams to the callback until the link ends.
func (l *link) receiveDatagrams(to func(Peer, []byte)) {
	for {
		b, err := l.conn.ReceiveDatagram(context.Background())
		if err != nil {
			return // the connection has ended
		}
		to(l.peer, b)
	}
}
