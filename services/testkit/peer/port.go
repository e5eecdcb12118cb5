package peer

import (
	"fmt"
	"net"
	"sync"
	"testing"
)

// Test servers use ports below the ephemeral range, allocated in blocks. A test process reserves a
// block by listening on its first port until the process exits. Two test processes therefore never
// choose the same port, even while the server that uses it is stopped or has not started yet.
const (
	firstPort  = 20_000
	portBlocks = 120
	blockPorts = 100
)

var ports struct {
	mu   sync.Mutex
	next int            // guarded by mu; the block of ports to try next
	free []int          // guarded by mu; reserved ports that no test is using
	held []net.Listener // guarded by mu; the first port of each reserved block
}

// Port returns a loopback port, for both TCP and UDP, that is reserved for the test until it ends.
func Port(t testing.TB) int {
	t.Helper()
	ports.mu.Lock()
	defer ports.mu.Unlock()
	for {
		if len(ports.free) == 0 && !takeBlock() {
			t.Fatalf("no port from %d to %d is free", firstPort, firstPort+portBlocks*blockPorts-1)
		}
		port := ports.free[0]
		ports.free = ports.free[1:]
		if !isPortFree(port) {
			continue // an unrelated program is using the port
		}
		t.Cleanup(func() {
			ports.mu.Lock()
			defer ports.mu.Unlock()
			ports.free = append(ports.free, port)
		})
		return port
	}
}

// takeBlock reserves a free block and adds its ports to the free list. The caller must hold
// ports.mu.
func takeBlock() bool {
	for ; ports.next < portBlocks; ports.next++ {
		first := firstPort + ports.next*blockPorts
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first))
		if err != nil {
			continue
		}
		ports.held = append(ports.held, l)
		for p := first + 1; p < first+blockPorts; p++ {
			ports.free = append(ports.free, p)
		}
		ports.next++
		return true
	}
	return false
}

func isPortFree(port int) bool {
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	defer l.Close()
	c, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	c.Close()
	return true
}
