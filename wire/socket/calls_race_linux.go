//go:build race

package socket

import (
	"errors"
	"syscall"
)

// The race detector must see the calls: they access memory, and a write happens before the read that returns its bytes.

// Read reads a socket of package net by its descriptor. The error is syscall.EAGAIN if no bytes have arrived.
func Read(fd uintptr, p []byte) (int, error) {
	for {
		n, err := syscall.Read(int(fd), p)
		if !errors.Is(err, syscall.EINTR) {
			return max(n, 0), err
		}
	}
}

func write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
