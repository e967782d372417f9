package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// connect returns both ends of a TCP connection.
func connect(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	near, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	far, err = listener.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	return near, far
}

func TestTryWriteReturnsWhenOtherEndDoesNotRead(t *testing.T) {
	for _, size := range []int{10_001, 1 << 20} { // hidden from the scheduler, and not hidden
		near, far := connect(t)
		s := Of(near)
		var sent []byte
		for i := byte(0); ; i++ {
			piece := bytes.Repeat([]byte{i}, size)
			n := s.TryWrite(piece)
			sent = append(sent, piece[:n]...)
			if n < size {
				break
			}
		}
		near.Close()
		got, err := io.ReadAll(Of(far))
		if err != nil || len(got) == 0 || !bytes.Equal(got, sent) {
			t.Errorf("pieces of %d bytes: read %d bytes, %v; want the %d bytes that TryWrite has counted", size, len(got), err, len(sent))
		}
		if n := s.TryWrite([]byte("late")); n != 0 {
			t.Errorf("TryWrite after Close = %d, want 0", n)
		}
	}
}

func TestReadFailsLikeConnection(t *testing.T) {
	for want, cause := range map[error]func(near, far *net.TCPConn) error{
		os.ErrDeadlineExceeded: func(near, _ *net.TCPConn) error { return near.SetReadDeadline(time.Now().Add(time.Millisecond)) },
		net.ErrClosed:          func(near, _ *net.TCPConn) error { return near.Close() },
		syscall.ECONNRESET:     func(_, far *net.TCPConn) error { return errors.Join(far.SetLinger(0), far.Close()) },
	} {
		near, far := connect(t)
		s := Of(near)
		if err := cause(near, far); err != nil {
			t.Fatal(err)
		}
		n, err := s.Read(make([]byte, 10))
		if n != 0 || !errors.Is(err, want) || !strings.HasPrefix(err.Error(), "read tcp 127.0.0.1:") {
			t.Errorf("Read = %d, %v; want 0, and %q with the addresses", n, err, want)
		}
	}
}

func TestConnectionInMemoryTakesNoBytesAtOnce(t *testing.T) {
	near, _ := net.Pipe()
	if s := Of(near); s != nil || s.TryWrite([]byte("a")) != 0 {
		t.Errorf("socket of a pipe = %v, want nil, which takes no bytes", s)
	}
}
