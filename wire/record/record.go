package record

import (
	"bytes"

	"github.com/troupe-mq/troupe/wire"
)

// ErrRecord is the error of a batch whose records are malformed or do not match its header.
var ErrRecord = wire.Errorf(wire.InvalidRecord, "a record in the batch is malformed")

// minRecordBytes is the size of the shortest record: six varints of one byte, and the attributes.
const minRecordBytes = 7

// Record is one record of a batch. A null key or value is nil. The key, the value and the values of the headers alias the batch, or the
// memory of the Reader if the batch is compressed.
type Record struct {
	Offset     wire.Offset
	Timestamp  int64 // milliseconds since 1970, or NoTimestamp
	Key        []byte
	Value      []byte
	Headers    []RecordHeader
	Attributes int8 // unused in format 2
}

// RecordHeader is a header of a record. Several headers may have the same key.
type RecordHeader struct { //nolint:revive // the type Header is the header of a batch
	Key   string
	Value []byte // nil for null
}

// Reader reads the records of the batch that is passed to Reset. Call Reset again to read another batch:
//
//	var reader record.Reader
//	defer reader.Close()
//	if err := reader.Reset(batch, maxDecompressed); err != nil { ... }
//	for reader.Next(&rec) { ... }
//	return reader.Err()
//
// Records of a compressed batch are valid until the next Reset or Close. To use them longer, drop the Reader without a call of Close
// or Reset. The garbage collector then frees its memory.
type Reader struct {
	header  Header
	records []byte // uncompressed
	at      int    // position of the next record
	read    int32  // number of records read
	last    int64  // offset delta of the previous record, or -1
	memory  *wire.Buffer
	err     error
}

// Reset opens a batch, so that Next returns its first record. It does not verify the checksum. It returns ErrTruncated if the batch is
// incomplete, and ErrDecompressed if the decompressed records have more than maxDecompressed bytes.
func (r *Reader) Reset(batch []byte, maxDecompressed int) error {
	r.Close()
	h, batch, _, err := Next(batch)
	if err != nil {
		r.err = err
		return err
	}
	r.header, r.records, r.last = h, batch[HeaderBytes:], -1
	if codec := h.Codec(); codec != None {
		if r.memory, err = decompress(codec, r.records, maxDecompressed); err != nil {
			r.err = err
			return err
		}
		r.records = r.memory.Bytes
	}
	return nil
}

// Close releases the memory of the Reader. Afterwards the Reader can be reused.
func (r *Reader) Close() {
	r.memory.Release()
	*r = Reader{}
}

// Size returns the size of the records after decompression, in bytes.
func (r *Reader) Size() int { return len(r.records) }

// Contains reports whether the bytes of the records contain a text. If not, no key, value or header contains it either. Contains is
// much faster than a search in each record.
func (r *Reader) Contains(text []byte) bool { return bytes.Contains(r.records, text) }

// Rewind goes back to the first record without decompressing the batch again. After an error it does nothing.
func (r *Reader) Rewind() {
	if r.err == nil {
		r.at, r.read, r.last = 0, 0, -1
	}
}

// Header returns the header of the batch.
func (r *Reader) Header() Header { return r.header }

// Err returns the error of the last Reset or Next, or nil if there was none.
func (r *Reader) Err() error { return r.err }

// Next reads the next record into rec. It returns false at the end of the batch and after an error. Next reuses rec.Headers: to keep the
// headers of a record, set rec.Headers to nil before the next call. Next allocates memory only for headers whose keys differ from those of
// the previous record.
func (r *Reader) Next(rec *Record) bool {
	if r.err != nil {
		return false
	}
	if r.read >= r.header.Count {
		if r.at != len(r.records) || r.header.Count < 0 {
			r.err = ErrRecord
		}
		return false
	}
	size, at := varint32(r.records, r.at)
	if at < 0 || size < 0 || int(size) > len(r.records)-at {
		r.err = ErrRecord
		return false
	}
	end := at + int(size)
	timestampDelta, offsetDelta, ok := rec.parse(r.records[at:end:end])
	// Compaction leaves gaps between offsets, but keeps their order.
	if !ok || int64(offsetDelta) <= r.last || offsetDelta > r.header.LastOffsetDelta {
		r.err = ErrRecord
		return false
	}
	rec.Offset = r.header.BaseOffset + wire.Offset(offsetDelta)
	if r.header.LogAppendTime() {
		rec.Timestamp = r.header.MaxTimestamp
	} else {
		rec.Timestamp = r.header.BaseTimestamp + timestampDelta
	}
	r.at, r.last = end, int64(offsetDelta)
	r.read++
	return true
}

// parse decodes the record b, which has exactly the bytes after the record's length field.
func (rec *Record) parse(b []byte) (timestampDelta int64, offsetDelta int32, ok bool) {
	if len(b) == 0 {
		return 0, 0, false
	}
	rec.Attributes = int8(b[0])
	timestampDelta, at := varint64(b, 1)
	if at < 0 {
		return 0, 0, false
	}
	if offsetDelta, at = varint32(b, at); at < 0 {
		return 0, 0, false
	}
	if rec.Key, at = nullable(b, at); at < 0 {
		return 0, 0, false
	}
	if rec.Value, at = nullable(b, at); at < 0 {
		return 0, 0, false
	}
	count, at := varint32(b, at)
	// A header is at least two bytes long.
	if at < 0 || count < 0 || int(count) > (len(b)-at)/2 {
		return 0, 0, false
	}
	if at = rec.parseHeaders(b, at, int(count)); at != len(b) {
		return 0, 0, false
	}
	return timestampDelta, offsetDelta, true
}

func (rec *Record) parseHeaders(b []byte, at, count int) int {
	headers := rec.Headers[:0]
	for range count {
		var key, value []byte
		if key, at = nullable(b, at); at < 0 || key == nil {
			return -1
		}
		if value, at = nullable(b, at); at < 0 {
			return -1
		}
		if len(headers) < cap(headers) {
			headers = headers[:len(headers)+1]
		} else {
			headers = append(headers, RecordHeader{})
		}
		h := &headers[len(headers)-1]
		// Most records of a batch have the same header keys. So the string of the previous record can often be reused.
		if h.Key != string(key) {
			h.Key = string(key)
		}
		h.Value = value
	}
	rec.Headers = headers
	return at
}

// nullable reads a length and that many bytes. A length of -1 means null.
//
// Kafka: reads every negative length as null. Troupe rejects a length below -1, which no client writes.
func nullable(b []byte, at int) ([]byte, int) {
	size, at := varint32(b, at)
	switch {
	case at < 0 || size < -1 || int(size) > len(b)-at:
		return nil, -1
	case size == -1:
		return nil, at
	}
	end := at + int(size)
	return b[at:end:end], end
}

// Iterate calls fn for every record of a batch. It stops at the first error of fn and returns it. The record is valid only
// during the call. Iterate does not verify the checksum.
func Iterate(batch []byte, maxDecompressed int, fn func(Record) error) error {
	var r Reader
	defer r.Close()
	if err := r.Reset(batch, maxDecompressed); err != nil {
		return err
	}
	var rec Record
	for r.Next(&rec) {
		if err := fn(rec); err != nil {
			return err
		}
	}
	return r.Err()
}
