package main

import (
	"encoding/binary"
	"log"
	"os"
	"slices"
	"sort"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/troupe-mq/troupe/wire/record"
)

// Positions of the fields in a record batch v2. The checksum does not cover the base offset and the leader epoch, so
// they can be set without a new checksum.
const (
	atLength      = 8
	atLeaderEpoch = 12
	atMagic       = 16
	atLastDelta   = 23
	headerBytes   = 61
	beforeLength  = 12 // bytes that the length field does not count
)

const bytesPerIndexEntry = 4096

// partition is a log in a file. The mutex guards the fields below it, and append holds it while writing to the file.
// Reads and syncs of the file do not take the mutex. The fields "file" and "syncs" never change.
type partition struct {
	file  *os.File
	syncs chan chan struct{} // requests to the syncer; nil without group commit

	mu      sync.Mutex
	size    int64 // size of the file, which is the position of the next batch
	next    int64 // log end offset
	index   []indexEntry
	waiters []chan struct{} // channels of the fetches that wait for the next append
}

type indexEntry struct{ offset, position int64 }

// append validates a batch, sets its base offset and writes it. It changes the batch.
func (p *partition) append(batch []byte) (base int64, err *kerr.Error) {
	if len(batch) < headerBytes || batch[atMagic] != 2 || !record.VerifyCRC(batch) {
		return -1, kerr.CorruptMessage
	}
	records := int64(binary.BigEndian.Uint32(batch[atLastDelta:])) + 1
	binary.BigEndian.PutUint32(batch[atLeaderEpoch:], 0)

	p.mu.Lock()
	base = p.next
	binary.BigEndian.PutUint64(batch, uint64(base))
	if _, failed := p.file.WriteAt(batch, p.size); failed != nil {
		p.mu.Unlock()
		return -1, kerr.KafkaStorageError
	}
	if len(p.index) == 0 || p.size-p.index[len(p.index)-1].position >= bytesPerIndexEntry {
		p.index = append(p.index, indexEntry{base, p.size})
	}
	p.size += int64(len(batch))
	p.next += records
	waiters := p.waiters
	p.waiters = nil
	p.mu.Unlock()

	for _, w := range waiters {
		wake(w)
	}
	return base, nil
}

// synced returns a channel that is closed once all earlier appends are on the disk.
func (p *partition) synced() chan struct{} {
	done := make(chan struct{})
	p.syncs <- done
	return done
}

// syncer calls fdatasync once for all requests that arrived during the previous call.
func (p *partition) syncer() {
	var group []chan struct{}
	for first := range p.syncs {
		group = append(group[:0], first)
		for more := true; more; {
			select {
			case another := <-p.syncs:
				group = append(group, another)
			default:
				more = false
			}
		}
		if err := syscall.Fdatasync(int(p.file.Fd())); err != nil {
			log.Fatal(err) // after a failed fdatasync, the data may be lost
		}
		for _, done := range group {
			close(done)
		}
	}
}

// find returns the position of the batch that contains the given offset, the size of the log, and the log end offset. If
// there is no such batch yet, the position is the size of the log.
func (p *partition) find(offset int64) (position, end, logEndOffset int64) {
	p.mu.Lock()
	end, logEndOffset = p.size, p.next
	after := sort.Search(len(p.index), func(i int) bool { return p.index[i].offset > offset })
	if after > 0 {
		position = p.index[after-1].position
	}
	p.mu.Unlock()
	if offset >= logEndOffset {
		return end, end, logEndOffset
	}
	var header [headerBytes]byte
	for position < end {
		if _, err := p.file.ReadAt(header[:], position); err != nil {
			return end, end, logEndOffset
		}
		last := int64(binary.BigEndian.Uint64(header[:])) + int64(binary.BigEndian.Uint32(header[atLastDelta:]))
		if offset <= last {
			break
		}
		position += beforeLength + int64(binary.BigEndian.Uint32(header[atLength:]))
	}
	return position, end, logEndOffset
}

// batchBytes returns the length of the batch at a position in the file.
func (p *partition) batchBytes(position int64) int64 {
	var header [beforeLength]byte
	if _, err := p.file.ReadAt(header[:], position); err != nil {
		return 0
	}
	return beforeLength + int64(binary.BigEndian.Uint32(header[atLength:]))
}

func (p *partition) logEndOffset() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next
}

// park adds a channel to which the next append sends. It reports whether the log already contains the given offset.
func (p *partition) park(offset int64, w chan struct{}) (reached bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters = append(p.waiters, w)
	return p.next > offset
}

func (p *partition) unpark(w chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters = slices.DeleteFunc(p.waiters, func(other chan struct{}) bool { return other == w })
}

func wake(w chan struct{}) {
	select {
	case w <- struct{}{}:
	default:
	}
}
