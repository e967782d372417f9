package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pipeTo connects a client to the listener without a network. It returns the listener's side before the handshake.
func pipeTo(t *testing.T, a *testAuthority, listener *Source, wrap func(net.Conn) net.Conn) (client *tls.Conn, server *Conn) {
	t.Helper()
	cfg := openClient(t, map[string]string{trustStoreLocation: a.trust}).TLS()
	cfg.ServerName = "localhost"
	near, far := net.Pipe()
	return tls.Client(near, cfg), listener.Server(wrap(far))
}

func unwrapped(c net.Conn) net.Conn { return c }

// countedWrites counts the calls of Write.
type countedWrites struct {
	net.Conn
	n int
}

func (c *countedWrites) Write(p []byte) (int, error) {
	c.n++
	return c.Conn.Write(p)
}

func TestLargeAnswerTakesFewWrites(t *testing.T) {
	a := newTestAuthority(t, "ours")
	counted := &countedWrites{}
	client, server := pipeTo(t, a, openListener(t, map[string]string{keyStoreLocation: a.store(t, "broker", "localhost")}), func(c net.Conn) net.Conn {
		counted.Conn = c
		return counted
	})
	answer := bytes.Repeat([]byte("0123456789"), 30_000)
	wrote := make(chan error, 1)
	go func() {
		err := server.HandshakeContext(t.Context())
		counted.n = 0
		for _, part := range [][]byte{answer[:10], answer[10:]} {
			if err == nil {
				_, err = server.Write(part)
			}
		}
		_ = server.Close()
		wrote <- err
	}()
	got, err := io.ReadAll(client)
	if err != nil || !bytes.Equal(got, answer) {
		t.Errorf("client received %d bytes, %v; want the %d bytes of the answer", len(got), err, len(answer))
	}
	if err := <-wrote; err != nil {
		t.Error(err)
	}
	if want := 1 + 3 + 1; counted.n != want { // the small part, 300 KB in parts of up to 128 KiB, and the end of the connection
		t.Errorf("writes to the socket for %d bytes = %d, want %d", len(answer), counted.n, want)
	}
}

func TestLargeWriteReportsBrokenSocket(t *testing.T) {
	a := newTestAuthority(t, "ours")
	client, server := pipeTo(t, a, openListener(t, map[string]string{keyStoreLocation: a.store(t, "broker", "localhost")}), unwrapped)
	go func() {
		_ = client.HandshakeContext(t.Context())
		_ = client.NetConn().Close()
	}()
	if err := server.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n, err := server.Write(make([]byte, 2*recordBytes)); err == nil {
		t.Errorf("write to a client that has closed its connection = %d without an error, want an error", n)
	}
}

// slowSigner counts the signatures that are computed at the same time.
type slowSigner struct {
	crypto.Signer

	mu        sync.Mutex
	now, most int
}

// count adds a signature that begins, or removes one that has ended.
func (s *slowSigner) count(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now += change
	s.most = max(s.most, s.now)
}

func (s *slowSigner) Sign(random io.Reader, digest []byte, options crypto.SignerOpts) ([]byte, error) {
	s.count(1)
	defer s.count(-1)
	time.Sleep(time.Second) // virtual time: during this second, the listener begins as many handshakes as its limit allows
	return s.Signer.Sign(random, digest, options)
}

func TestNumberOfConcurrentHandshakesIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAuthority(t, "ours")
		listener := openListener(t, map[string]string{keyStoreLocation: a.store(t, "broker", "localhost")})
		pair := &listener.present.Load().config.Certificates[0]
		signer := &slowSigner{Signer: pair.PrivateKey.(crypto.Signer)}
		pair.PrivateKey = signer
		// The listener limits how many handshakes it computes at the same time. A client that sends nothing must not count toward this limit.
		_, silent := pipeTo(t, a, listener, unwrapped)
		go func() { _ = silent.HandshakeContext(t.Context()) }()
		var clients sync.WaitGroup
		for range 3 * cap(listener.turns) {
			client, server := pipeTo(t, a, listener, unwrapped)
			clients.Go(func() {
				go func() { _, _ = io.Copy(io.Discard, client) }()
				if err := server.HandshakeContext(t.Context()); err != nil {
					t.Errorf("handshake: %v", err)
				}
				_ = server.NetConn().Close()
			})
		}
		clients.Wait()
		if got := signer.most; got != cap(listener.turns) || len(listener.turns) != 0 {
			t.Errorf("handshakes at the same time = %d, want %d; handshakes still counted at the end = %d, want 0",
				got, cap(listener.turns), len(listener.turns))
		}
		_ = silent.NetConn().Close()
	})
}

// A read may wait until many bytes of a large request have arrived at the socket. It must not wait for bytes that
// crypto/tls already has in its buffer, or that the client never sends.
func TestLargeRequestsArriveWhole(t *testing.T) {
	a := newTestAuthority(t, "ours")
	listener := openListener(t, map[string]string{keyStoreLocation: a.store(t, "broker", "localhost")})
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	sizes := []int{1, gatheredBytes - 1, gatheredBytes + 2*recordBytes, 10, gatheredBytes + 2*recordBytes + 1, 1 << 20, 3*gatheredBytes + 7, 5}
	sent := make(chan error, 1)
	go func() {
		cfg := openClient(t, map[string]string{trustStoreLocation: a.trust}).TLS()
		cfg.ServerName = "localhost"
		client, err := tls.Dial("tcp", port.Addr().String(), cfg)
		for _, size := range sizes {
			for left := size; left > 0 && err == nil; left -= 1000 { // in small parts, so that the broker often waits for the next one
				_, err = client.Write(make([]byte, min(left, 1000)))
			}
			if err == nil { // no further bytes arrive before the answer
				_, err = client.Read(make([]byte, 1))
			}
		}
		if err == nil { // the beginning of a request that the client never completes
			_, err = client.Write(make([]byte, 10))
			err = errors.Join(err, client.Close())
		}
		sent <- err
	}()
	raw, err := port.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c := listener.Server(raw)
	defer c.Close()
	if err := raw.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 1<<20)
	read := func(size int) error {
		for have := 0; have < size; {
			c.Expect(size - have)
			n, err := c.Read(buffer[have:size])
			if have += n; err != nil {
				return err
			}
		}
		return nil
	}
	for _, size := range sizes {
		if err := read(size); err != nil {
			t.Fatalf("read of a request with %d bytes = %v, want no error", size, err)
		}
		if _, err := c.Write([]byte{1}); err != nil {
			t.Fatal(err)
		}
	}
	if err := read(1 << 20); !errors.Is(err, io.EOF) {
		t.Errorf("read of a request that the client does not finish = %v, want EOF", err)
	}
	if err := <-sent; err != nil {
		t.Errorf("error of the client = %v, want none", err)
	}
}
