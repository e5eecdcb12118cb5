package txn

import "runtime"

// growStack enlarges the stack of a new goroutine to what a read of a shard in the same process needs.
// Otherwise the runtime doubles the stack several times during the read, and adjusts every frame each time.
//
//go:noinline
func growStack() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}
