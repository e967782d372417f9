package kafka

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// waitingFetch is a fetch of all partitions of a topic, in virtual time.
type waitingFetch struct {
	*fetcher
	backend  *fakeBackend
	producer *rawClient
	asked    *kmsg.FetchRequest
}

// withWaitingFetch calls f with a fetch without a session, with one that opens a session, and with a later one of a session.
func withWaitingFetch(t *testing.T, partitions, minBytes, maxBytes int32, f func(t *testing.T, w *waitingFetch)) {
	for name, epoch := range map[string]int32{"no session": sessionFinal, "new session": sessionInitial, "open session": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backend := newFakeBackend()
				topic := backend.create("orders", partitions)
				s := New(DefaultConfig(), backend, quiet, NewMetrics(nil), time.Now)
				dial := func() *rawClient {
					near, far := net.Pipe()
					t.Cleanup(func() { _ = near.Close() })
					go s.ServeConn(addressed{far}, plainClient, nil)
					return &rawClient{t: t, net: near}
				}
				w := &waitingFetch{fetcher: &fetcher{rawClient: dial(), version: 12, topic: topic}, backend: backend, producer: dial()}
				named := w.all()
				if epoch == 1 {
					w.fetch(named)
					named = nil
				}
				w.epoch = epoch
				w.wait = 1000
				w.asked = w.request(named)
				w.asked.MinBytes = minBytes
				w.asked.MaxBytes = maxBytes
				w.send(w.asked)
				synctest.Wait()
				f(t, w)
				if err := s.Shutdown(t.Context()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// produce appends a batch. It returns the calls of the Backend that the append has caused, and the files that are open afterwards.
func (w *waitingFetch) produce(partition int32, batch []byte) (calls, open int) {
	w.backend.change(func() {
		w.backend.fetches = 0
		w.backend.parkings = 0
	})
	q := produceOf(9, w.topic, -1, batch)
	q.Topics[0].Partitions[0].Partition = partition
	w.producer.ask(q)
	synctest.Wait()
	w.backend.mu.Lock()
	defer w.backend.mu.Unlock()
	return w.backend.fetches + w.backend.parkings, w.backend.lent
}

// answer returns the size of the records in the answer, and how long the client has waited for it since the last append.
func (w *waitingFetch) answer() (bytes int, waited time.Duration) {
	began := time.Now()
	for _, p := range w.receive(w.asked, w.correlation).(*kmsg.FetchResponse).Topics[0].Partitions {
		bytes += len(p.RecordBatches)
	}
	return bytes, time.Since(began)
}

func TestWaitingFetchReadsOnlyThePartitionOfAnAppend(t *testing.T) {
	const partitions = 20
	const batches = 50
	want := batches * len(batchOf(1, 100))
	withWaitingFetch(t, partitions, int32(want), 1<<20, func(t *testing.T, w *waitingFetch) {
		for i := range int32(batches - 1) {
			if calls, open := w.produce(i%partitions, batchOf(1, 100)); calls != 2 || open != 0 {
				t.Errorf("append %d has caused %d calls, and %d files are open; want 2 calls and no file", i, calls, open)
			}
		}
		w.produce(0, batchOf(1, 100))
		if got, waited := w.answer(); got != want || waited != 0 {
			t.Errorf("answer = %d bytes after %s, want %d bytes at once", got, waited, want)
		}
	})
}

func TestWaitingFetchGetsReleasedRecordsAfterMaxWait(t *testing.T) {
	withWaitingFetch(t, 3, 10_000, 1<<20, func(t *testing.T, w *waitingFetch) {
		w.produce(0, batchOf(1, 100))
		w.produce(2, batchOf(1, 100))
		want := 2 * len(batchOf(1, 100))
		if got, waited := w.answer(); got != want || waited != time.Second {
			t.Errorf("answer = %d bytes after %s, want %d bytes after 1s", got, waited, want)
		}
	})
}

func TestWaitingFetchKeepsSizeLimitOfAnswer(t *testing.T) {
	const maxBytes = 2500
	withWaitingFetch(t, 3, 10_000, maxBytes, func(t *testing.T, w *waitingFetch) {
		for partition := range int32(3) {
			w.produce(partition, batchOf(1, 1000))
		}
		if got, waited := w.answer(); got != maxBytes || waited != 0 {
			t.Errorf("answer = %d bytes after %s, want %d bytes at once", got, waited, maxBytes)
		}
	})
}
