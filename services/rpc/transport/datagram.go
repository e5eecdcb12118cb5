package transport

import (
	"context"
	"errors"

	"github.com/quic-go/quic-go"
)

// maxPosted is how many datagrams wait on a connection that takes none.
const maxPosted = 64

// Post sends a datagram to a node, if there is a connection to it, the datagram fits
// into a packet and not too many wait already; it tells whether. That it arrives
// nobody promises. b must not change any more.
func (e *Endpoint) Post(node string, b []byte) bool {
	e.mu.Lock()
	p := e.peers[node]
	e.mu.Unlock()
	if p == nil || len(b) > maxDatagram {
		return false
	}
	p.mu.Lock()
	l := p.newest()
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

// maxDatagram is what fits into the smallest packet that QUIC sends, 1,200 bytes on
// every path, less what QUIC needs of it.
const maxDatagram = 1150

// post sends what is posted until the link ends.
func (l *link) post() {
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

// receive hands datagrams on until the link ends.
func (l *link) receive(to func(Peer, []byte)) {
	for {
		b, err := l.conn.ReceiveDatagram(context.Background())
		if err != nil {
			return // the connection has ended
		}
		to(l.peer, b)
	}
}
