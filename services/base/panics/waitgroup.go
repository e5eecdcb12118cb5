package panics

import (
	"sync"
	"sync/atomic"
)

// WaitGroup is a sync.WaitGroup that passes a panic of one of its goroutines on to the goroutine that
// waits. Work that is spread over goroutines then fails in the same way as work that is not.
type WaitGroup struct {
	group sync.WaitGroup
	first atomic.Pointer[Panic]
}

// Go calls f in a new goroutine.
func (g *WaitGroup) Go(f func()) {
	g.group.Add(1)
	go func() {
		defer g.recoverAndFinish()
		f()
	}()
}

func (g *WaitGroup) recoverAndFinish() {
	if recovered := recover(); recovered != nil {
		g.first.CompareAndSwap(nil, Capture(recovered))
	}
	g.group.Done()
}

// Wait waits for all goroutines. If one of them panicked, Wait panics with the first such panic.
func (g *WaitGroup) Wait() {
	g.group.Wait()
	if p := g.first.Swap(nil); p != nil {
		panic(p)
	}
}
