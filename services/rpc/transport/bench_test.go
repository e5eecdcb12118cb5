package transport

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/rpc/wire"
)

// BenchmarkCall measures a call of 200 bytes and its response between two endpoints of one process.
// The results include the cost of both endpoints. test/bench compares with other transports.
func BenchmarkCall(b *testing.B) {
	for _, c := range []struct {
		name    string
		noYield bool
	}{{"", false}, {"no-yield/", true}} {
		for _, callers := range []int{1, 16, 128} {
			b.Run(fmt.Sprintf("%sc=%d", c.name, callers), func(b *testing.B) { benchmarkCall(b, callers, 200, c.noYield) })
		}
	}
}

// BenchmarkLargeAnswer measures a call with a 64 KiB response, which is sent in chunks.
func BenchmarkLargeAnswer(b *testing.B) { benchmarkCall(b, 16, 64<<10, false) }

func benchmarkCall(b *testing.B, callers, size int, noYield bool) {
	m := newMesh(b)
	with := func(c *Config) { c.NoYield = noYield }
	client, server := m.start("n1", with), m.start("n2", with)
	answer := make([]byte, size)
	server.Handle(func(context.Context, Peer, wire.Method, []byte, func([]byte) error) ([]byte, error) {
		return answer, nil
	})
	conn, body := client.Conn("n2"), make([]byte, 200)
	if _, err := conn.Call(b.Context(), wire.StorageExecute, body, nil); err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Hour)
	defer cancel()
	b.SetBytes(int64(size))
	b.ReportAllocs()
	b.ResetTimer()
	var next atomic.Int64
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for next.Add(1) <= int64(b.N) {
				if _, err := conn.Call(ctx, wire.StorageExecute, body, nil); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
