package testbed

import (
	"fmt"
	"syscall"
)

// reserve reserves a port among the processes that use this package. It returns false if another process has reserved the port.
// Without reservations, brokers of two clusters could get the same port, one after the other, and a client could write to the wrong cluster.
//
// The reservation is a socket with a name in Linux's abstract namespace. It ends with this process. Processes that this process starts do
// not inherit it.
func reserve(port int) bool {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return true // without this system call, only the check for a free port is left
	}
	if syscall.Bind(fd, &syscall.SockaddrUnix{Name: fmt.Sprintf("@troupe-testbed-%d", port)}) != nil {
		_ = syscall.Close(fd)
		return false
	}
	return true // the socket stays open
}
