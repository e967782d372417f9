//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// maxHiddenBytes is the size of the largest call that the scheduler does not see.
const maxHiddenBytes = 64 << 10

// Read reads a socket of package net by its descriptor. The error is syscall.EAGAIN if no bytes have arrived.
func Read(fd uintptr, p []byte) (int, error) { return call(syscall.SYS_READ, fd, p) }

func write(fd uintptr, p []byte) (int, error) { return call(syscall.SYS_WRITE, fd, p) }

func call(trap, fd uintptr, p []byte) (int, error) {
	for {
		var n uintptr
		var errno syscall.Errno
		if len(p) <= maxHiddenBytes {
			n, _, errno = syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
		} else {
			n, _, errno = syscall.Syscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
		}
		if errno == 0 {
			return int(n), nil
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}
