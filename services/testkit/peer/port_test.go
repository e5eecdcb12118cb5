package peer

import (
	"fmt"
	"net"
	"testing"
)

// Port skips a block that another process has reserved, and never returns a port twice.
func TestPorts(t *testing.T) {
	first := Port(t)
	ports.mu.Lock()
	other := firstPort + ports.next*blockPorts
	ports.mu.Unlock()
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", other))
	if err == nil { // otherwise another process has already reserved it
		defer l.Close()
	}
	seen := map[int]bool{first: true}
	for range 2 * blockPorts {
		p := Port(t)
		if seen[p] {
			t.Fatalf("port %d is given twice", p)
		}
		if seen[p] = true; p >= other && p < other+blockPorts {
			t.Fatalf("port %d belongs to a block that is taken", p)
		}
	}
}
