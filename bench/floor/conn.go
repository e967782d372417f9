package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

const maxFrameBytes = 100 << 20

// conn is a connection of a client. One goroutine reads and executes the requests, and sends the answers. With
// group commit, a second goroutine sends the answers instead. Group commit means that several batches share an fdatasync.
type conn struct {
	broker  *broker
	tcp     *net.TCPConn
	raw     syscall.RawConn
	answers chan *answer // answers for the writing goroutine; nil without group commit
	scratch answer       // used for every answer if conn.answers is nil
}

// answer is a response: bytes, with parts of log files between them.
type answer struct {
	bytes     []byte
	stretches []stretch
	after     []chan struct{} // each channel is closed after an fdatasync; the answer is sent once all are closed
}

// stretch is a part of a log file. It is sent after answer.bytes[:stretch.cut].
type stretch struct {
	cut         int
	file        *partition
	position, n int64
}

func newConn(b *broker, tcp *net.TCPConn) *conn {
	raw, err := tcp.SyscallConn()
	if err != nil {
		panic(err) // impossible: SyscallConn fails only for a closed connection
	}
	return &conn{broker: b, tcp: tcp, raw: raw}
}

func (c *conn) serve() {
	defer c.tcp.Close() //nolint:errcheck // the client has disconnected
	if c.broker.groupCommit {
		// Another goroutine writes the answers, so that several requests of a connection can share an fdatasync.
		c.answers = make(chan *answer, 64)
		defer close(c.answers)
		go c.write()
	}
	in := bufio.NewReaderSize(c.tcp, 64<<10)
	var length [4]byte
	for {
		if _, err := io.ReadFull(in, length[:]); err != nil {
			return
		}
		n := int(binary.BigEndian.Uint32(length[:]))
		if n < 10 || n > maxFrameBytes {
			return
		}
		frame := takeFrame(n)
		_, err := io.ReadFull(in, (*frame)[:n])
		if err == nil {
			err = c.handle((*frame)[:n])
		}
		giveFrame(frame)
		if err != nil {
			return
		}
	}
}

// write sends the answers in the order of their requests.
func (c *conn) write() {
	for a := range c.answers {
		for _, synced := range a.after {
			<-synced
		}
		if c.send(a) != nil {
			c.tcp.Close() //nolint:errcheck // ends the reading goroutine
		}
	}
}

// newAnswer starts an answer with space for its length.
func (c *conn) newAnswer(correlation int32) *answer {
	a := &c.scratch
	if c.answers != nil {
		a = &answer{}
	}
	a.stretches, a.after = a.stretches[:0], a.after[:0]
	a.bytes = binary.BigEndian.AppendUint32(append(a.bytes[:0], 0, 0, 0, 0), uint32(correlation))
	return a
}

func (c *conn) emit(a *answer) error {
	if c.answers == nil {
		return c.send(a)
	}
	c.answers <- a
	return nil
}

func (c *conn) send(a *answer) error {
	n := int64(len(a.bytes) - 4)
	for _, s := range a.stretches {
		n += s.n
	}
	binary.BigEndian.PutUint32(a.bytes, uint32(n))
	sent := 0
	for _, s := range a.stretches {
		if err := c.sendFile(a.bytes[sent:s.cut], s); err != nil {
			return err
		}
		sent = s.cut
	}
	if sent == len(a.bytes) {
		return nil
	}
	_, err := c.tcp.Write(a.bytes[sent:])
	return err
}

// sendFile sends the bytes in header, and then a part of a log file. Each call of sendfile gets the position in the
// file, because connections share the file descriptor.
func (c *conn) sendFile(header []byte, s stretch) error {
	var failed error
	err := c.raw.Write(func(fd uintptr) (done bool) {
		for len(header) > 0 || s.n > 0 {
			var n int
			var err error
			if len(header) > 0 {
				n, err = unix.SendmsgN(int(fd), header, nil, nil, unix.MSG_MORE)
			} else {
				position := s.position
				n, err = unix.Sendfile(int(fd), int(s.file.file.Fd()), &position, int(s.n))
			}
			switch {
			case errors.Is(err, unix.EAGAIN):
				return false
			case errors.Is(err, unix.EINTR):
			case err != nil:
				failed = err
				return true
			case len(header) > 0:
				header = header[n:]
			case n == 0:
				failed = io.ErrUnexpectedEOF // the topic was deleted
				return true
			default:
				s.position += int64(n)
				s.n -= int64(n)
			}
		}
		return true
	})
	return errors.Join(err, failed)
}

// versions lists the supported APIs. All versions have the request header without tagged fields, except for ApiVersions 3.
var versions = []struct{ key, lowest, highest int16 }{
	{0, 3, 8},  // Produce
	{1, 4, 11}, // Fetch
	{2, 1, 5},  // ListOffsets
	{3, 0, 8},  // Metadata
	{18, 0, 3}, // ApiVersions
	{19, 0, 4}, // CreateTopics
	{20, 0, 3}, // DeleteTopics
	{22, 0, 1}, // InitProducerId
}

// handle answers a request. The caller reuses the frame afterwards.
func (c *conn) handle(frame []byte) error {
	key, version := int16(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:]))
	body := frame[10:]
	if clientID := int16(binary.BigEndian.Uint16(frame[8:])); clientID > 0 {
		if int(clientID) > len(body) {
			return io.ErrUnexpectedEOF
		}
		body = body[clientID:]
	}
	a := c.newAnswer(int32(binary.BigEndian.Uint32(frame[4:])))
	switch key {
	case 0:
		return c.produce(a, version, body)
	case 1:
		return c.fetch(a, version, body)
	case 18:
		return c.apiVersions(a, version)
	}
	request := kmsg.RequestForKey(key)
	if request == nil {
		return fmt.Errorf("unknown API key %d", key)
	}
	request.SetVersion(version)
	if err := request.ReadFrom(body); err != nil {
		return err
	}
	response := c.broker.answer(request)
	if response == nil {
		return fmt.Errorf("API key %d is not served", key)
	}
	response.SetVersion(version)
	a.bytes = response.AppendTo(a.bytes)
	return c.emit(a)
}

// The array frames has a pool of buffers for each size of request: 4 KiB multiplied by a power of two.
var frames [18]sync.Pool

const smallestFrame = 4 << 10

func takeFrame(n int) *[]byte {
	class := bits.Len(uint(max(n, smallestFrame)-1) / smallestFrame)
	if class >= len(frames) {
		frame := make([]byte, n)
		return &frame
	}
	if frame, ok := frames[class].Get().(*[]byte); ok {
		return frame
	}
	frame := make([]byte, smallestFrame<<class)
	return &frame
}

func giveFrame(frame *[]byte) {
	class := bits.Len(uint(len(*frame)-1) / smallestFrame)
	if class < len(frames) && len(*frame) == smallestFrame<<class {
		frames[class].Put(frame)
	}
}
