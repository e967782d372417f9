package kafka

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// prefixed returns a frame with the given length field, which may be wrong.
func prefixed(length int32, body ...byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(length)), body...)
}

// rawRequest returns a request with a header without tagged fields.
func rawRequest(key, version int16, body ...byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	b = append(b, 0, 0, 0, 1, 0xff, 0xff) // correlation id, no client id
	b = append(b, body...)
	return append(prefixed(int32(len(b))), b...)
}

// The server must count and log each malformed frame, and continue to serve other connections.
func TestMalformedFrameClosesConnection(t *testing.T) {
	huge := []byte{0x7f, 0xff, 0xff, 0xff}
	for name, c := range map[string]struct {
		bytes []byte
		kind  refusal
	}{
		"length 0":                      {prefixed(0), badFrameSize},
		"length -1":                     {prefixed(-1), badFrameSize},
		"length 2^31-1":                 {prefixed(1<<31-1, 0, 18), badFrameSize},
		"first frame too long":          {prefixed(firstFrameMax+1, 0, 18), badFrameSize},
		"length too short for a header": {prefixed(7, 0, 18, 0, 0, 0, 0, 0), badFrameSize},
		"HTTP":                          {[]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), badFrameSize},
		"TLS":                           {[]byte{0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}, badFrameSize},
		"unknown api":                   {rawRequest(999, 0), badAPI},
		"negative api":                  {rawRequest(-1, 0), badAPI},
		"api not advertised":            {rawRequest(4, 0), badAPI},
		"version too high":              {rawRequest(3, 14), badVersion},
		"version too low":               {rawRequest(1, 3), badVersion},
		"negative version":              {rawRequest(3, -1), badVersion},
		"client id too long":            {append(prefixed(12), 0, 3, 0, 0, 0, 0, 0, 1, 0x7f, 0xff, 1, 2), badHeader},
		"huge topic count":              {rawRequest(3, 1, huge...), badBody},
		"negative topic count":          {rawRequest(3, 1, 0xff, 0xff, 0xff, 0xfe), badBody},
		"produce with huge topic count": {rawRequest(0, 3, append([]byte{0xff, 0xff, 0, 1, 0, 0, 0, 0}, huge...)...), badBody},
		"produce records too long":      {rawRequest(0, 3, append([]byte{0xff, 0xff, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1, 'a', 0, 0, 0, 1, 0, 0, 0, 0}, huge...)...), badBody},
		"produce without a body":        {rawRequest(0, 3), badBody},
		"fetch without a body":          {rawRequest(1, 11), badBody},
		"huge tag count in the header":  {rawRequest(3, 12, 0xff, 0xff, 0xff, 0xff, 0x0f), badHeader},
	} {
		t.Run(name, func(t *testing.T) {
			backend, topic := fakeBroker()
			h := start(t, backend)
			other := h.dial(t)
			client := h.dial(t)
			client.write(c.bytes)
			client.expectClosed()
			if got := counted(t, h.metrics, c.kind); got != 1 {
				t.Errorf("metric of refused input %s = %v, want 1", c.kind, got)
			}
			if line := h.log.String(); !strings.Contains(line, "kind="+string(c.kind)) {
				t.Errorf("log = %q, want the kind of refused input", line)
			}
			if a := produced(t, other.ask(produceOf(9, topic, -1, batchOf(1, 10)))); a.ErrorCode != 0 {
				t.Errorf("error for another client = %v, want none", wire.ErrorCode(a.ErrorCode))
			}
		})
	}
}

func TestTruncatedFrameIsCountedAndIgnored(t *testing.T) {
	backend, topic := fakeBroker()
	h := start(t, backend)
	frame := frameOf(produceOf(9, topic, -1, batchOf(1, 1000)), 1)
	for cut := 1; cut < len(frame); cut += 97 {
		n, err := net.Dial("tcp", h.addr)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = n.Write(frame[:cut])
		_ = n.(*net.TCPConn).CloseWrite()
		if b, err := io.ReadAll(n); err != nil || len(b) > 0 {
			t.Errorf("frame truncated at %d: received %d bytes and error %v, want a closed connection", cut, len(b), err)
		}
		_ = n.Close()
	}
	if len(backend.stored(topic.ID, 0)) != 0 {
		t.Error("records of a truncated request were appended, want none")
	}
	if got := counted(t, h.metrics, badTruncated); got == 0 {
		t.Error("metric of truncated frames = 0, want them counted")
	}
}

// The client first sends a small valid request, since the server refuses a first frame of more than 64 KiB.
func TestAnnouncedLengthAllocatesLittleMemory(t *testing.T) {
	backend, _ := fakeBroker()
	h := start(t, backend)
	client := h.dial(t)
	client.ask(kmsg.NewPtrApiVersionsRequest())
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	client.write(prefixed(100<<20, make([]byte, 100_000)...))
	_ = client.net.(*net.TCPConn).CloseWrite()
	client.expectClosed()
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > 1<<20 {
		t.Errorf("bytes allocated for 100,000 received bytes = %d, want at most 1 MiB", took)
	}
}

func TestVeryLargeFrameIsAccepted(t *testing.T) {
	backend, _ := fakeBroker()
	topic := backend.create("large", 1)
	topic.Limits.MaxBatchBytes = 64 << 20
	h := start(t, backend)
	client := h.dial(t)
	client.ask(kmsg.NewPtrApiVersionsRequest())
	if a := produced(t, client.ask(produceOf(9, topic, -1, batchOf(1, 10<<20)))); a.ErrorCode != 0 {
		t.Errorf("error for a frame of 10 MiB = %v, want none", wire.ErrorCode(a.ErrorCode))
	}
}

// FuzzFrame sends arbitrary bytes to a connection. The server may answer, or close the connection. It must not panic, hang, or leak files
// or memory.
func FuzzFrame(f *testing.F) {
	_, topic := fakeBroker()
	eachVersion(func(a *api, version int16) {
		q := requestFor(a.key, topic)
		q.SetVersion(version)
		f.Add(frameOf(q, 1))
	})
	f.Add(prefixed(-1))
	f.Add(rawRequest(3, 1, 0x7f, 0xff, 0xff, 0xff))
	f.Fuzz(func(t *testing.T, stream []byte) {
		backend, _ := fakeBroker()
		backend.autoErr = wire.UnknownTopicOrPartition
		cfg := DefaultConfig()
		cfg.IdleTimeout = 5 * time.Millisecond // also limits how long a fetch waits for records
		s := New(cfg, tame{backend}, quiet, NewMetrics(nil), time.Now)
		s.serveStream(&sink{}, stream)
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := counted(t, s.metrics, crashed); got != 0 {
			t.Error("the connection's goroutine panicked, want no panic")
		}
		if backend.lent != 0 || s.budget.Used() != 0 {
			t.Errorf("open files = %d and bytes in flight = %d after Shutdown, want 0 and 0", backend.lent, s.budget.Used())
		}
	})
}

// serveStream serves a client that sends the given bytes and then closes the connection.
func (s *Server) serveStream(out *sink, stream []byte) {
	s.ServeConn(&replay{sink: out, stream: stream}, plainClient, nil)
}

// replay is a connection over which a client sends the bytes of replay.stream. Once at most 40 bytes are left,
// each Read returns at most 3 of them, so that the server also gets frames in small pieces.
type replay struct {
	*sink
	stream []byte
}

func (r *replay) Read(p []byte) (int, error) {
	if len(r.stream) == 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), 3)], r.stream)
	if len(r.stream) > 40 {
		n = copy(p, r.stream)
	}
	r.stream = r.stream[n:]
	return n, nil
}

// tame is a backend for fuzz tests. It creates no topics, since a request with random bytes may ask for billions of
// partitions.
type tame struct{ *fakeBackend }

func (tame) CreateTopics(_ context.Context, topics []wire.NewTopic, _ bool) []wire.CreatedTopic {
	return make([]wire.CreatedTopic, len(topics))
}
