package native_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// disk is a backend whose fetches return parts of a real file.
type disk struct {
	*nativetest.Broker

	file    *os.File
	sent    *os.File // file that the kernel gets for sendfile; if nil, the kernel gets disk.file
	lent    atomic.Int32
	records map[int32]wire.Records // by partition
}

type lentFile struct {
	*os.File

	sent *os.File
	back *atomic.Int32
}

func (f lentFile) Descriptor() (uintptr, bool) { return f.sent.Fd(), true }
func (f lentFile) Release()                    { f.back.Add(-1) }

func (d *disk) Fetch(f *wire.Fetch) wire.Fetched {
	r := d.records[f.Partition]
	r.File = lentFile{d.file, cmp.Or(d.sent, d.file), &d.lent}
	d.lent.Add(1)
	return wire.Fetched{Records: r, Leader: wire.NoHint}
}

func newDisk(t *testing.T, size int) (*disk, []byte) {
	t.Helper()
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(i * 31 >> 3)
	}
	path := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return &disk{Broker: nativetest.New(), file: file}, content
}

// broker has all methods that the server of the native protocol calls.
type broker interface {
	native.Backend
	native.Forwarder
}

// overTCP serves a broker on a TCP port, and returns a client that is connected to this port.
func overTCP(t testing.TB, b broker) *rawClient {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return served(t, l, b)
}

// served serves a broker on a listener, and returns a client that is connected to this listener.
func served(t testing.TB, l net.Listener, b broker) *rawClient {
	t.Helper()
	s := native.New(native.DefaultConfig(), b, b, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
	stop := nativetest.Serve(s, l)
	t.Cleanup(func() {
		if err := stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return newRawClient(t, nc)
}

func TestFetchReturnsRecordsFromFile(t *testing.T) {
	const large = 3 << 20
	for _, over := range []string{"tcp", "pipe", "tcp without sendfile"} {
		t.Run(over, func(t *testing.T) {
			d, content := newDisk(t, large+1000)
			d.records = map[int32]wire.Records{
				0: {Position: 7, Length: 100},
				1: {Position: 500, Length: large}, // long enough for sendfile
				2: {Position: 0, Length: 0},
				3: {Position: 9, Length: 64<<10 - 1},
				4: {Position: 1, Length: 200 << 10},
				5: {Position: 0, Length: 1},
			}
			var p *rawClient
			if over == "tcp without sendfile" { // /proc/self/stat can be read, but not sent with sendfile
				var err error
				if d.sent, err = os.Open("/proc/self/stat"); err != nil {
					t.Skip(err)
				}
				defer func() { _ = d.sent.Close() }()
			}
			if over != "pipe" {
				p = overTCP(t, d)
			} else {
				near, far := net.Pipe()
				s := native.New(native.DefaultConfig(), d, d, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
				var serving sync.WaitGroup
				serving.Go(func() { s.ServeConn(far, plainClient, nil) })
				t.Cleanup(func() { _ = near.Close(); serving.Wait() })
				p = newRawClient(t, near)
			}
			p.greet()
			req := &wire.FetchRequest{MaxBytes: 1 << 30}
			var want []byte
			for i := range int32(len(d.records)) {
				req.Partitions = append(req.Partitions, wire.Fetch{Partition: i, MaxBytes: 1 << 30})
				r := d.records[i]
				want = append(want, content[r.Position:r.Position+int64(r.Length)]...)
			}
			for range 3 {
				var reply wire.FetchReply
				if f := p.ask(wire.KindFetch, req, &reply); !bytes.Equal(f.Payload, want) {
					t.Errorf("received records (%d bytes) differ from those in the file (%d bytes)", len(f.Payload), len(want))
				}
			}
			p.alive()
			if n := d.lent.Load(); n != 0 {
				t.Errorf("files still in use after the answer = %d, want 0", n)
			}
		})
	}
}

// deadlines is a listener that counts the write deadlines of its connections.
type deadlines struct {
	net.Listener

	set atomic.Int32
}

type countedConn struct {
	*net.TCPConn

	set *atomic.Int32
}

func (l *deadlines) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countedConn{c.(*net.TCPConn), &l.set}, nil
}

func (c countedConn) SetWriteDeadline(t time.Time) error {
	c.set.Add(1)
	return c.TCPConn.SetWriteDeadline(t)
}

func TestSendfileRenewsWriteDeadlineForEachPiece(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the server uses sendfile only on Linux")
	}
	const pieces = 20
	d, content := newDisk(t, pieces*256<<10)
	d.sent, d.file = d.file, nil // only the kernel can read the file: if the server copies the records, the fetch fails
	d.records = map[int32]wire.Records{0: {Length: len(content)}}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	counted := &deadlines{Listener: l}
	p := served(t, counted, d).greet()
	before := counted.set.Load()
	req := &wire.FetchRequest{MaxBytes: 1 << 30, Partitions: []wire.Fetch{{MaxBytes: 1 << 30}}}
	if f := p.ask(wire.KindFetch, req, &wire.FetchReply{}); !bytes.Equal(f.Payload, content) {
		t.Errorf("received records (%d bytes) differ from those in the file (%d bytes)", len(f.Payload), len(content))
	}
	if n := counted.set.Load() - before; n < pieces {
		t.Errorf("write deadlines for %d pieces of 256 KiB = %d, want one for each piece", pieces, n)
	}
}

func TestFetchFromTruncatedFileClosesConnection(t *testing.T) {
	for _, length := range []int{1000, 1 << 20} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			d, _ := newDisk(t, length-1)
			d.records = map[int32]wire.Records{0: {Length: length}}
			p := overTCP(t, d).greet()
			p.send(wire.KindFetch, &wire.FetchRequest{MaxBytes: 1 << 30, Partitions: []wire.Fetch{{MaxBytes: 1 << 30}}})
			if _, err := p.frames.Next(); err == nil {
				t.Error("the client received a complete answer, want a closed connection")
			}
			if n := d.lent.Load(); n != 0 {
				t.Errorf("files still in use after the connection was closed = %d, want 0", n)
			}
		})
	}
}
