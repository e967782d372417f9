package record

import (
	"fmt"
	"math"
)

// walk validates the uncompressed records of a produced batch without decoding them. The broker does no other
// work for each record, so the speed of this type decides how fast the broker accepts records. Therefore its methods
// decode most short varints themselves, since uvarint is slower.
type walk struct {
	count         int32
	baseTimestamp int64
	oldest        int64 // lowest allowed timestamp; NoTimestamp is always allowed
	newest        int64 // highest allowed timestamp
	keyed         bool  // records must have a key

	maxTimestamp int64
	faults       []RecordError // invalid records, at most maxFaults
	badTimestamp bool          // a record has an invalid timestamp
}

// maxFaults is the maximum number of invalid records that an answer names.
//
// Kafka: names all invalid records, so its answer may be larger than the request.
const maxFaults = 100

func newWalk(h *Header) walk {
	return walk{
		count: h.Count, baseTimestamp: h.BaseTimestamp, maxTimestamp: NoTimestamp,
		oldest: math.MinInt64, newest: math.MaxInt64,
	}
}

// records validates b, which must have exactly w.count records with consecutive offsets.
func (w *walk) records(b []byte) error {
	at := 0
	for n := int32(0); ; n++ {
		if at, n = w.ordinary(b, at, n); n >= w.count {
			break
		}
		var size int32
		if size, at = varint32(b, at); at < 0 {
			return malformed(n)
		}
		if size < minRecordBytes-1 || int(size) > len(b)-at {
			return malformed(n)
		}
		if !w.record(b[at:at+int(size)], n) {
			return malformed(n)
		}
		at += int(size)
	}
	if at != len(b) {
		return fmt.Errorf("%d bytes after the last record: %w", len(b)-at, ErrRecord)
	}
	return nil
}

// ordinary validates the records from record n on, which begins at b[at], as long as they are valid and ordinary. An ordinary record has
// no headers, and its varints have at most two bytes. ordinary returns the position and the number of the first other record. It only
// saves time: record accepts the same records.
func (w *walk) ordinary(b []byte, at int, n int32) (int, int32) {
	const prefixBytes = 16 // enough for all fields before the key
	latest := w.maxTimestamp
	for ; n < w.count && at+prefixBytes <= len(b); n++ {
		prefix := b[at : at+prefixBytes]
		size, i := shortVarint(prefix, 0)
		end := at + i + size
		delta, i := shortVarint(prefix, i+1) // after the attributes
		offset, i := shortVarint(prefix, i)
		keyBytes, i := shortVarint(prefix, i)
		timestamp := w.baseTimestamp + int64(delta)
		if delta == tooLong || offset != int(n) || keyBytes < -1 || keyBytes == -1 && w.keyed || timestamp < w.oldest || timestamp > w.newest {
			break
		}
		if i += at + max(keyBytes, 0); i+2 > end || end > len(b) {
			break
		}
		valueBytes, i := shortVarint(b, i)
		if valueBytes < -1 || i+max(valueBytes, 0) != end-1 || b[end-1] != 0 { // the last byte is the number of headers
			break
		}
		at, latest = end, max(latest, timestamp)
	}
	w.maxTimestamp = latest
	return at, n
}

// tooLong is below the value of every varint with two bytes.
const tooLong = -1 << 20

// shortVarint decodes the varint at b[at:], and returns the position after it. b must have two bytes there. The value is tooLong if the
// varint has more than two bytes.
func shortVarint(b []byte, at int) (value, next int) {
	u := int(b[at])
	if u >= 0x80 {
		if at++; b[at] >= 0x80 {
			return tooLong, at
		}
		u += int(b[at])<<7 - 0x80
	}
	return u>>1 ^ -(u & 1), at + 1
}

func malformed(n int32) error { return fmt.Errorf("record %d: %w", n, ErrRecord) }

// record validates record n. b has exactly the bytes after the record's length field, and at least minRecordBytes-1 of
// them.
func (w *walk) record(b []byte, n int32) bool {
	at := 1 // after the attributes, which format 2 does not use
	delta := int64(0)
	switch {
	case b[at] < 0x80:
		delta = int64(b[at]>>1) ^ -int64(b[at]&1)
		at++
	case b[at+1] < 0x80:
		u := int64(b[at]&0x7f) | int64(b[at+1])<<7
		delta = u>>1 ^ -(u & 1)
		at += 2
	default:
		if delta, at = varint64(b, at); at < 0 {
			return false
		}
	}
	if at = w.offset(b, at, n); at < 0 {
		return false
	}
	timestamp := w.baseTimestamp + delta
	if timestamp < w.oldest || timestamp > w.newest {
		w.refuseTimestamp(n, timestamp)
	}
	w.maxTimestamp = max(w.maxTimestamp, timestamp)

	keyless := false
	if at, keyless = skip(b, at); at < 0 {
		return false
	}
	if keyless && w.keyed {
		w.fault(n, "the record has no key, which a compacted topic requires")
	}
	if at, _ = skip(b, at); at < 0 {
		return false
	}
	if at == len(b)-1 && b[at] == 0 {
		return true // the record has no headers, and no further bytes
	}
	return skipHeaders(b, at)
}

// offset checks that the varint at b[at:] is n. It returns the position after it, or -1.
func (w *walk) offset(b []byte, at int, n int32) int {
	u := uint32(n) << 1
	switch {
	case u < 1<<7:
		if at < len(b) && b[at] == byte(u) {
			return at + 1
		}
	case u < 1<<14:
		if at+1 < len(b) && b[at] == byte(u)|0x80 && b[at+1] == byte(u>>7) {
			return at + 2
		}
	}
	delta, at := varint32(b, at)
	if delta != n {
		return -1
	}
	return at
}

// skip skips a length and that many bytes. It returns the position after them, or -1.
func skip(b []byte, at int) (next int, null bool) {
	var size int32
	if at+1 < len(b) && b[at+1] < 0x80 && b[at] >= 0x80 {
		u := int32(b[at]&0x7f) | int32(b[at+1])<<7
		size = u>>1 ^ -(u & 1)
		at += 2
	} else if size, at = varint32(b, at); at < 0 {
		return -1, false
	}
	if size < 0 {
		if size < -1 {
			return -1, false
		}
		return at, true
	}
	if int(size) > len(b)-at {
		return -1, false
	}
	return at + int(size), false
}

func skipHeaders(b []byte, at int) bool {
	count, at := varint32(b, at)
	if at < 0 || count < 0 || int(count) > (len(b)-at)/2 {
		return false
	}
	for range count {
		null := false
		if at, null = skip(b, at); at < 0 || null {
			return false
		}
		if at, _ = skip(b, at); at < 0 {
			return false
		}
	}
	return at == len(b)
}

// refuseTimestamp adds a fault for record n, whose timestamp is outside the allowed range. It adds no fault for NoTimestamp.
func (w *walk) refuseTimestamp(n int32, timestamp int64) {
	if timestamp == NoTimestamp {
		return
	}
	w.badTimestamp = true
	w.fault(n, "the timestamp is outside the range that the topic allows")
}

func (w *walk) fault(n int32, message string) {
	if len(w.faults) < maxFaults {
		w.faults = append(w.faults, RecordError{Index: n, Message: message})
	}
}
