package membership

import (
	"errors"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/rpc/rpcclient"
)

// controls caches connections to the control interfaces of other processes, keyed by address.
type controls struct {
	mu     sync.Mutex // guards the fields below
	conns  map[string]*grpc.ClientConn
	closed bool
}

func (c *controls) connectTo(addr string, creds credentials.TransportCredentials) (*grpc.ClientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, lifecycle.ErrDraining
	}
	if conn := c.conns[addr]; conn != nil {
		return conn, nil
	}
	if creds == nil {
		creds = insecure.NewCredentials()
	}
	conn, err := rpcclient.DialControl(addr, creds)
	if err != nil {
		return nil, err
	}
	if c.conns == nil {
		c.conns = map[string]*grpc.ClientConn{}
	}
	c.conns[addr] = conn
	return conn, nil
}

// closeAllExcept closes the connections to all addresses that are not in addrs.
func (c *controls) closeAllExcept(addrs map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, conn := range c.conns {
		if !addrs[addr] {
			_ = conn.Close()
			delete(c.conns, addr)
		}
	}
}

func (c *controls) close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	var errs []error
	for _, conn := range c.conns {
		errs = append(errs, conn.Close())
	}
	c.conns = nil
	return errors.Join(errs...)
}

// Control connects to the control interface of a process.
func (s *Service) Control(node string) (grpc.ClientConnInterface, error) {
	if err := s.checkReady(); err != nil {
		return nil, err
	}
	snap := s.group.State().Catalog
	n := snap.Node(node)
	switch {
	case n == nil:
		return nil, dberr.New(dberr.UndefinedObject, "there is no node %q", node)
	case n.Control == "":
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "node %q has no control interface", node)
	}
	addrs := map[string]bool{}
	for _, n := range snap.Nodes() {
		addrs[n.Control] = true
	}
	s.controls.closeAllExcept(addrs)
	return s.controls.connectTo(n.Control, s.credentials)
}
