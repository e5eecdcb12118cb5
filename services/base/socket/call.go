//go:build linux && !race

package socket

import (
	"syscall"
	"unsafe"
)

// call makes a non-blocking system call, and retries it if a signal interrupts it.
func call(number, fd uintptr, p unsafe.Pointer, n int) (int, syscall.Errno) {
	for {
		r, _, err := syscall.RawSyscall6(number, fd, uintptr(p), uintptr(n), 0, 0, 0)
		switch err {
		case 0:
			return int(r), 0
		case syscall.EINTR:
		default:
			return 0, err
		}
	}
}
