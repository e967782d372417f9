package coordinator

import "sync"

// inFlight counts the batches that the present shard and earlier shards of one partition are still appending. A shard is
// the actor that manages the groups or transactional ids in one partition (doc.go). A shard may end while its last batches are being
// appended. So a new shard does not read the log before the count is 0. From then on, no more records of earlier shards can appear in
// the log.
type inFlight struct {
	mu    sync.Mutex
	count int
	none  chan struct{} // closed when count becomes 0
}

func (f *inFlight) begin() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count == 0 {
		f.none = make(chan struct{})
	}
	f.count++
}

func (f *inFlight) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count--; f.count == 0 {
		close(f.none)
	}
}

// done returns a channel that is closed once no batch is being appended.
func (f *inFlight) done() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.none == nil {
		f.none = make(chan struct{})
		close(f.none)
	}
	return f.none
}
