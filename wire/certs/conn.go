package certs

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// Conn is the listener's side of a connection with TLS. It differs from a *tls.Conn in two ways:
//   - It passes many records of TLS to the socket at once. A *tls.Conn writes each record with a system call of its own, which costs a
//     fifth of the CPU time of a fetch.
//   - Only a limited number of handshakes run at the same time, and the others wait for their turn. So a burst of new clients does not
//     slow down the connected clients.
type Conn struct {
	*tls.Conn
	socket  *socket
	writing sync.Mutex // held during Write
}

const (
	recordBytes    = 16 << 10  // maximum size of the content of a record
	collectedBytes = 128 << 10 // maximum size of the records that a socket collects
	gatheredBytes  = 128 << 10 // bytes for which a read waits in the middle of a large request
)

// Server returns the listener's side of a new connection, with the present certificates. The connections of a listener share one configuration,
// so a client can resume its session, which saves CPU time in the handshake. A session ends when the certificates are replaced, because a new
// configuration has new keys for session tickets. So a client cannot resume a session after the authority that signed its certificate
// was removed.
func (s *Source) Server(raw net.Conn) *Conn {
	w := &socket{Conn: raw, turns: s.turns, least: 1}
	return &Conn{Conn: tls.Server(w, s.present.Load().config), socket: w}
}

// HandshakeContext authenticates the broker and, if the listener wants client certificates, the client.
func (c *Conn) HandshakeContext(ctx context.Context) error {
	defer c.socket.endTurn()
	return c.Conn.HandshakeContext(ctx)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(p) <= recordBytes {
		return c.Conn.Write(p)
	}
	c.socket.collect()
	n, err := c.Conn.Write(p)
	if failed := c.socket.send(); err == nil && failed != nil {
		return 0, failed
	}
	return n, err
}

// Expect implements wire.Expecter: it makes reads wait until many of the n expected bytes have arrived. Clients send each TLS record with
// its own system call. Without Expect, each TLS record of a large request would wake the goroutine that reads the connection.
func (c *Conn) Expect(n int) {
	least := 1
	if n >= gatheredBytes+2*recordBytes { // crypto/tls may have read some of the n bytes from the socket already
		least = gatheredBytes
	}
	if least != c.socket.least {
		c.socket.least = least
		setLeast(c.socket.Conn, least)
	}
}

// newTurns returns the semaphore that limits the concurrent handshakes of a listener. All cores but one can compute handshakes at the same time.
func newTurns() chan struct{} { return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)) }

// awaitTurn waits until the broker may compute the answer to a ClientHello, which is the expensive part of a handshake. crypto/tls calls
// awaitTurn when the ClientHello has arrived completely. The turn ends when the answer is written, so a slow client does not delay others.
func awaitTurn(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	w, ok := hello.Conn.(*socket)
	if !ok {
		return nil, nil //nolint:nilnil // nil stands for the present configuration
	}
	select {
	case w.turns <- struct{}{}:
		w.hasTurn.Store(true)
		return nil, nil //nolint:nilnil // as above
	case <-hello.Context().Done():
		return nil, hello.Context().Err()
	}
}

// socket carries the records of a Conn. It can collect records, and write them together. crypto/tls writes a record in
// one call. The mutex is needed because Read and Close of the Conn may also write records, while another goroutine is in
// Conn.Write.
type socket struct {
	net.Conn
	turns   chan struct{} // one entry for each handshake that has its turn
	hasTurn atomic.Bool
	least   int // number of bytes that must arrive before a waiting Read returns

	mu        sync.Mutex   // guards the fields below
	collected *wire.Buffer // nil unless the socket collects records
	used      int          // bytes of records in collected
}

// Write implements net.Conn.
func (w *socket) Write(record []byte) (int, error) {
	w.endTurn()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.collected == nil {
		return w.Conn.Write(record)
	}
	if w.used+len(record) > len(w.collected.Bytes) {
		if err := w.flush(); err != nil {
			return 0, err
		}
	}
	w.used += copy(w.collected.Bytes[w.used:], record)
	return len(record), nil
}

// Close implements net.Conn.
func (w *socket) Close() error {
	w.endTurn()
	return w.Conn.Close()
}

func (w *socket) endTurn() {
	if w.hasTurn.CompareAndSwap(true, false) {
		<-w.turns
	}
}

// collect makes Write keep the TLS records in memory, until send writes them together.
func (w *socket) collect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.collected = wire.NewBuffer(collectedBytes)
}

// send writes the collected records.
func (w *socket) send() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.flush()
	w.collected.Release()
	w.collected = nil
	return err
}

func (w *socket) flush() error {
	_, err := w.Conn.Write(w.collected.Bytes[:w.used])
	w.used = 0
	return err
}
