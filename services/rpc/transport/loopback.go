package transport

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// Mode selects how a Loopback passes messages.
type Mode uint8

const (
	Direct  Mode = iota // passes pointers
	Encoded             // sends everything through the codec
)

// ModeFromEnv returns the mode that NODEDB_TEST_TRANSPORT asks for: "direct"
// (the default) or "encoded".
func ModeFromEnv() (Mode, error) {
	switch m := os.Getenv("NODEDB_TEST_TRANSPORT"); m {
	case "", "direct":
		return Direct, nil
	case "encoded":
		return Encoded, nil
	default:
		return Direct, fmt.Errorf("NODEDB_TEST_TRANSPORT is %q: want direct or encoded", m)
	}
}

// Loopback is the Directory of a process that hosts all services. It is safe
// for concurrent use.
type Loopback struct {
	mode       Mode
	intercept  func(rpcclient.Conn) rpcclient.Conn
	membership atomic.Pointer[rpcclient.Membership]
	storage    atomic.Pointer[rpcclient.Storage]
	gateway    atomic.Pointer[rpcclient.Gateway]
	frontend   atomic.Pointer[rpcclient.Frontend]
}

var _ rpcclient.Directory = (*Loopback)(nil)

// NewLoopback returns a Loopback without any services.
func NewLoopback(mode Mode) *Loopback { return &Loopback{mode: mode} }

// Intercept returns an Encoded Loopback whose connection is wrapped by f. Tests use it to drop,
// duplicate and delay messages.
func Intercept(f func(rpcclient.Conn) rpcclient.Conn) *Loopback {
	return &Loopback{mode: Encoded, intercept: f}
}

// Serve registers impl as the service that the Loopback's clients reach. It panics unless impl is a
// Membership, a Storage, a Gateway or a Frontend.
func (l *Loopback) Serve(impl any) {
	known := false
	if m, ok := impl.(rpcclient.Membership); ok {
		l.membership.Store(&m)
		known = true
	}
	if s, ok := impl.(rpcclient.Storage); ok {
		l.storage.Store(&s)
		known = true
	}
	if g, ok := impl.(rpcclient.Gateway); ok {
		l.gateway.Store(&g)
		known = true
	}
	if f, ok := impl.(rpcclient.Frontend); ok {
		l.frontend.Store(&f)
		known = true
	}
	if !known {
		panic(fmt.Sprintf("transport: %T does not implement a service interface", impl))
	}
}

// Membership returns the client of the process's membership service.
func (l *Loopback) Membership() rpcclient.Membership {
	if l.mode == Encoded {
		return rpcclient.NewMembership(l.Conn())
	}
	return directMembership{l}
}

// Storage returns the client of the process's storage service. It ignores the node name.
func (l *Loopback) Storage(string) rpcclient.Storage {
	if l.mode == Encoded {
		return rpcclient.NewStorage(l.Conn())
	}
	return directStorage{l}
}

// Gateway returns the client of the process's gateway.
func (l *Loopback) Gateway() rpcclient.Gateway {
	if l.mode == Encoded {
		return rpcclient.NewGateway(l.Conn())
	}
	return directGateway{l}
}

// newEncodedConn returns a connection from the process to itself that encodes every message.
func (l *Loopback) newEncodedConn() encodedConn {
	return encodedConn{func(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
		return l.Server().Serve(ctx, m, body, part)
	}}
}

// Conn returns the connection that this process's clients use.
func (l *Loopback) Conn() rpcclient.Conn {
	if l.intercept != nil {
		return l.intercept(l.newEncodedConn())
	}
	return l.newEncodedConn()
}
