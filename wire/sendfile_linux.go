package wire

import (
	"errors"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// SendfileSocket returns the socket of a connection for SendFile, or nil if the connection is not plain TCP.
func SendfileSocket(c net.Conn) syscall.RawConn {
	if _, ok := c.LocalAddr().(*net.TCPAddr); !ok {
		return nil
	}
	if tcp, ok := c.(syscall.Conn); ok { // an interface instead of *net.TCPConn, so that a test can wrap the connection to observe it
		if socket, err := tcp.SyscallConn(); err == nil {
			return socket
		}
	}
	return nil
}

// SendFile writes a header and the records r to a socket. The kernel takes the records directly from the file with the
// descriptor fd. Connections share this descriptor, so SendFile cannot use the descriptor's own position. It passes r.Position
// to each sendfile call instead. After each system call that has sent bytes, SendFile calls wrote with their number.
//
// After an error, r is the part of the records that was not sent. If NoSendfile reports true for the error, the header was
// sent, and the caller can send r in another way. After any other error, the caller must close the connection, since the
// client expects the full size.
func SendFile(socket syscall.RawConn, header []byte, fd uintptr, r *Records, wrote func(n int)) error {
	var failed error
	send := func(socket uintptr) bool {
		for len(header) > 0 || r.Length > 0 {
			var n int
			var err error
			if len(header) > 0 {
				n, err = unix.SendmsgN(int(socket), header, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL)
			} else {
				n, err = unix.Sendfile(int(socket), int(fd), &r.Position, r.Length)
			}
			switch {
			case errors.Is(err, unix.EAGAIN):
				return false
			case errors.Is(err, unix.EINTR):
				continue
			case err != nil:
				failed = err
				return true
			case n == 0:
				failed = io.ErrUnexpectedEOF // the file has been truncated
				return true
			}
			if len(header) > 0 {
				header = header[n:]
			} else {
				r.Length -= n
			}
			wrote(n)
		}
		return true
	}
	err := socket.Write(func(socket uintptr) bool {
		if file, ok := r.File.(ReadWatcher); ok {
			return file.WatchRead(send, socket)
		}
		return send(socket)
	})
	if err != nil {
		return err
	}
	return failed
}
