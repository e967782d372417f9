// Package socket makes small reads and writes of TCP sockets without informing Go's scheduler.
//
// The runtime expects that any system call may block. So a call wakes the runtime's monitor thread, which then polls every 20 µs until
// the process is idle again. For a broker with a moderate load of small requests, that costs more than the calls. Go's sockets
// never block, so their calls need no monitor.
//
// A hidden call cannot be preempted, and delays the start of a garbage collection. So only calls of up to 64 KiB are hidden. Never
// pass a file to this package: its disk may hang.
package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
)

// Socket is a plain TCP connection on Linux. One goroutine at a time may read it, and one may write it.
type Socket struct {
	conn    *net.TCPConn
	raw     syscall.RawConn
	in, out transfer

	readable func(fd uintptr) bool // method readNow; stored, so that no call allocates a method value
	writable func(fd uintptr)      // method writeNow; stored for the same reason
}

// transfer has the argument and the results of a system call.
type transfer struct {
	bytes []byte
	n     int
	err   error
}

// Of returns the socket of a connection. It returns nil for TLS, for connections in memory, and on other systems than Linux.
func Of(c net.Conn) *Socket {
	tcp, ok := c.(*net.TCPConn)
	if !ok || runtime.GOOS != "linux" {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	s := &Socket{conn: tcp, raw: raw}
	s.readable = s.readNow
	s.writable = s.writeNow
	return s
}

// Read does the same as the Read of the connection: it waits for bytes until the connection's deadline.
func (s *Socket) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	s.in = transfer{bytes: p}
	err := s.raw.Read(s.readable)
	s.in.bytes = nil
	switch {
	case err != nil:
		return 0, s.readError(errors.Unwrap(err)) // the net.OpError would name the operation "raw-read"
	case s.in.err != nil:
		return 0, s.readError(os.NewSyscallError("read", s.in.err))
	case s.in.n == 0:
		return 0, io.EOF
	}
	return s.in.n, nil
}

func (s *Socket) readNow(fd uintptr) (done bool) {
	s.in.n, s.in.err = Read(fd, s.in.bytes)
	return !errors.Is(s.in.err, syscall.EAGAIN)
}

func (s *Socket) readError(err error) error {
	return &net.OpError{Op: "read", Net: "tcp", Source: s.conn.LocalAddr(), Addr: s.conn.RemoteAddr(), Err: err}
}

// TryWrite writes the bytes that the socket takes at once, and returns their number. It never waits, and ignores the connection's deadline.
// The caller passes the remaining bytes to the Write of the connection, which waits or returns the error. A nil Socket takes no bytes.
func (s *Socket) TryWrite(p []byte) int {
	if s == nil {
		return 0
	}
	s.out = transfer{bytes: p}
	_ = s.raw.Control(s.writable) // fails only if the connection is closed
	s.out.bytes = nil
	return s.out.n
}

func (s *Socket) writeNow(fd uintptr) {
	n, _ := write(fd, s.out.bytes)
	s.out.n = max(n, 0)
}
