package wire

import (
	"errors"
	"io"
	"syscall"
)

// Records is a part of a segment file that holds record batches v2, byte for byte as they were appended. It begins at the
// start of a batch. It may end in the middle of a batch, as in Kafka's answers to a fetch. The file stays open until
// Release.
type Records struct {
	File     RecordFile // nil if there are no records
	Position int64      // position of the first byte in File
	Length   int        // bytes
	// Count is the number of records. It is an estimate if a size limit has left out further records of this file.
	Count int
	// Omitted is 0, unless a large batch is left out because only its beginning fits within the reader's limit. Omitted is
	// then the size of this beginning. A fetch that waits for a minimum number of bytes counts these bytes, too.
	// Empty batches that a consumer does not get count in the same way.
	Omitted int
	// Remnants is set if the batches may include remnants of compaction: see record.Header.Remnant.
	Remnants bool

	// Sent counts the records that consumers of the topic have received. It may be nil.
	Sent *TrafficCounter
}

// CountSent counts the records as sent to a consumer.
func (r *Records) CountSent() {
	if r.Sent != nil && r.Length > 0 {
		r.Sent.RecordsOut.Add(int64(r.Count))
		r.Sent.BytesOut.Add(int64(r.Length))
		r.Sent.Fetched.Add(1)
	}
}

// Available returns how many bytes a fetch counts when it waits for a minimum number of bytes.
func (r *Records) Available() int { return r.Length + r.Omitted }

// RecordFile is a segment file lent to a reader.
type RecordFile interface {
	io.ReaderAt
	// Descriptor returns the file descriptor for sendfile, or false if the file has none.
	// The descriptor stays open until Release.
	Descriptor() (fd uintptr, ok bool)
	// Release ends the use of the file. It is called once for each Records.
	Release()
}

// ReadWatcher is a RecordFile that notices reads that hang. SendFile reads through the descriptor, which would bypass the file.
type ReadWatcher interface {
	// WatchRead returns read(socket), and counts this call as a read of the file. The call must not wait for the socket.
	WatchRead(read func(socket uintptr) bool, socket uintptr) bool
}

// Release ends the use of the file. A second call does nothing.
func (r *Records) Release() {
	if r.File != nil {
		r.File.Release()
		r.File, r.Length, r.Omitted = nil, 0, 0
	}
}

// MinSendfileBytes is the smallest size of records for which SendFile is cheaper than a copy.
const MinSendfileBytes = 64 << 10

// NoSendfile reports whether SendFile failed because the file system does not support it. The caller then has to copy the
// records.
func NoSendfile(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOSYS) ||
		errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ESPIPE)
}

// ReadInto reads the records into the first r.Length bytes of p.
func (r *Records) ReadInto(p []byte) error {
	n, err := r.File.ReadAt(p[:r.Length], r.Position)
	if n == r.Length {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return err
}
