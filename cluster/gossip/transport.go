package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/troupe-mq/troupe/wire"
)

// transport carries memberlist's traffic over the cluster port: packets over UDP, and streams over TCP connections
// that start with Preface.
type transport struct {
	advertise net.IP
	port      int
	label     []byte // start of every packet of this cluster
	conn      net.PacketConn
	dial      func(ctx context.Context, address string) (net.Conn, error)
	now       func() time.Time
	log       *slog.Logger

	packets     chan *memberlist.Packet
	streams     chan net.Conn
	openStreams atomic.Int32 // number of open streams that other processes opened
	foreign     foreignPackets
	readErrors  wire.LogLimit // limits log lines about read errors

	dialed       context.Context // ends when the streams that this process opened must close
	closeStreams context.CancelFunc

	stopped chan struct{}
	once    sync.Once
	task    sync.WaitGroup
}

const (
	// maxStreams limits the streams that memberlist reads at the same time. Each may need some megabytes before it is
	// recognised as invalid.
	maxStreams = 32
	// maxPacketBytes is the size of the largest UDP packet.
	maxPacketBytes = 65536
	// readPause is the pause after a temporary read error.
	readPause = 50 * time.Millisecond
	// receiveBuffer is the size in bytes of the socket's buffer. It holds a burst of packets while the process is
	// suspended.
	receiveBuffer = 2 << 20
)

// labelByte is the first byte of a packet that has a label, in memberlist's format. The length of the label and
// the label follow.
const labelByte = 244

func newTransport(cfg Config, logger *slog.Logger) *transport {
	t := &transport{
		advertise: cfg.Advertise.Addr().Unmap().AsSlice(), port: int(cfg.Advertise.Port()),
		label: append([]byte{labelByte, byte(len(cfg.ClusterID))}, cfg.ClusterID...),
		conn:  cfg.Packets, dial: cfg.Dial, now: cfg.Now, log: logger,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), stopped: make(chan struct{}),
	}
	t.dialed, t.closeStreams = context.WithCancel(context.Background())
	if udp, ok := cfg.Packets.(*net.UDPConn); ok {
		_ = udp.SetReadBuffer(receiveBuffer) // best effort: the system may limit the size
	}
	t.task.Go(t.read)
	return t
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise, t.port, nil
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo sends a packet, and returns the time at which the packet was sent. Memberlist measures round trips from
// this time on.
func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.conn.WriteTo(b, to)
	return t.now(), err
}

// DialTimeout opens a stream to another broker's cluster port. Calling closeStreams closes the stream.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.dialed, timeout)
	defer cancel()
	c, err := t.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	err = c.SetDeadline(deadline)
	if err == nil {
		_, err = c.Write(Preface[:])
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open a stream to %s: %w", address, err), c.Close())
	}
	stop := context.AfterFunc(t.dialed, func() { _ = c.Close() })
	return &stream{Conn: c, closed: func() { stop() }}, nil
}

// read passes packets to memberlist until the socket is closed. It drops packets without this cluster's label.
func (t *transport) read() {
	buffer := make([]byte, maxPacketBytes)
	for {
		n, from, err := t.conn.ReadFrom(buffer)
		at := t.now()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			if skipped, ok := t.readErrors.Allow("", at); ok {
				t.log.Warn("cannot read gossip packets", "err", err, "not_logged", skipped)
			}
			if !t.pause() {
				return
			}
			continue
		case !bytes.HasPrefix(buffer[:n], t.label):
			t.foreign.count(t.log, from, at)
			continue
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: bytes.Clone(buffer[:n]), From: from, Timestamp: at}:
		case <-t.stopped:
			return
		}
	}
}

func (t *transport) pause() bool {
	timer := time.NewTimer(readPause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-t.stopped:
		return false
	}
}

// serve passes a connection to memberlist, which reads and closes it. If maxStreams streams are open already, serve closes the connection.
func (t *transport) serve(c net.Conn) {
	if t.openStreams.Add(1) > maxStreams {
		t.openStreams.Add(-1)
		_ = c.Close()
		return
	}
	s := &stream{Conn: c, closed: func() { t.openStreams.Add(-1) }}
	select {
	case t.streams <- s:
	case <-t.stopped:
		_ = s.Close()
	}
}

// stream is a connection with a callback: the first call of Close also calls closed.
type stream struct {
	net.Conn
	once   sync.Once
	closed func()
}

func (s *stream) Close() error {
	s.once.Do(s.closed)
	return s.Conn.Close()
}

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() error {
	var err error
	t.once.Do(func() {
		t.closeStreams()
		close(t.stopped)
		err = t.conn.Close()
		t.task.Wait()
	})
	return err
}

// foreignPackets counts the received packets that do not begin with this cluster's label.
type foreignPackets struct {
	total  uint64
	repeat wire.LogLimit
}

// count counts a packet. Only the goroutine that runs transport.read may call it.
func (f *foreignPackets) count(log *slog.Logger, from net.Addr, now time.Time) {
	f.total++
	if _, ok := f.repeat.Allow("", now); ok {
		log.Warn("cluster port receives packets that are not from this cluster", "from", from.String(), "total", f.total)
	}
}
