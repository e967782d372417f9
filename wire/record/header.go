package record

import (
	"encoding/binary"

	"github.com/troupe-mq/troupe/wire"
)

// HeaderBytes is the size of the header in front of the records.
const HeaderBytes = 61

// The positions of the fields in the header. All numbers are big endian.
const (
	BaseOffsetAt      = 0
	LengthAt          = 8
	LeaderEpochAt     = 12
	MagicAt           = 16
	CRCAt             = 17
	AttributesAt      = 21
	LastOffsetDeltaAt = 23
	BaseTimestampAt   = 27
	MaxTimestampAt    = 35
	ProducerIDAt      = 43
	ProducerEpochAt   = 51
	BaseSequenceAt    = 53
	CountAt           = 57
)

// Magic is the number of the batch format that this package reads.
const Magic = 2

const (
	lengthOverhead = LeaderEpochAt                // bytes that the length field does not count
	minLength      = HeaderBytes - lengthOverhead // length field of a batch without records
)

// The bits of a batch's attributes.
const (
	AttributeCodec         = 0x07 // Codec
	AttributeLogAppendTime = 0x08 // MaxTimestamp is the timestamp of every record
	AttributeTransactional = 0x10
	AttributeControl       = 0x20 // the only record of the batch is a transaction marker
	AttributeDeleteHorizon = 0x40 // BaseTimestamp is the time from which compaction may delete tombstones and markers
)

// NoTimestamp means that a record has no timestamp.
const NoTimestamp int64 = -1

// The errors of a batch. Each wraps the ErrorCode for the producer.
var (
	ErrTruncated = wire.Errorf(wire.CorruptMessage, "the bytes end within a record batch")
	ErrLength    = wire.Errorf(wire.CorruptMessage, "the length field of the record batch is too small for a header")
	ErrMagic     = wire.Errorf(wire.UnsupportedForMessageFormat, "the record batch is not of format 2")
	ErrCRC       = wire.Errorf(wire.CorruptMessage, "the checksum of the record batch is wrong")
	ErrHeader    = wire.Errorf(wire.CorruptMessage, "the header of the record batch has contradictory fields")
)

// Header has the fields of a batch's header.
type Header struct {
	BaseOffset      wire.Offset
	Length          int32 // number of bytes after the length field
	LeaderEpoch     wire.LeaderEpoch
	Magic           int8
	CRC             uint32
	Attributes      int16
	LastOffsetDelta int32
	BaseTimestamp   int64
	MaxTimestamp    int64
	Producer        wire.ProducerID
	ProducerEpoch   wire.ProducerEpoch
	BaseSequence    wire.Sequence
	Count           int32 // number of records; may be less than LastOffsetDelta+1 after compaction
}

// Size returns the size of the whole batch in bytes.
func (h *Header) Size() int { return lengthOverhead + int(h.Length) }

// LastOffset returns the offset of the last record that the batch had before compaction.
func (h *Header) LastOffset() wire.Offset { return h.BaseOffset + wire.Offset(h.LastOffsetDelta) }

// NextOffset returns the first offset after the batch.
func (h *Header) NextOffset() wire.Offset { return h.LastOffset() + 1 }

// LastSequence returns the sequence number of the last record, or -1 if the batch has no sequence numbers.
func (h *Header) LastSequence() wire.Sequence {
	if h.BaseSequence < 0 {
		return -1
	}
	return h.BaseSequence.Next(h.LastOffsetDelta)
}

// Codec returns the codec of the records. It may be a number that no codec has.
func (h *Header) Codec() Codec { return Codec(h.Attributes & AttributeCodec) }

// Transactional reports whether the batch belongs to a transaction.
func (h *Header) Transactional() bool { return h.Attributes&AttributeTransactional != 0 }

// Control reports whether the batch has a transaction marker.
func (h *Header) Control() bool { return h.Attributes&AttributeControl != 0 }

// LogAppendTime reports whether the broker has set the timestamp. MaxTimestamp is then the timestamp of all records.
func (h *Header) LogAppendTime() bool { return h.Attributes&AttributeLogAppendTime != 0 }

// HasDeleteHorizon reports whether BaseTimestamp is the time from which compaction deletes the tombstones and markers of the
// batch.
func (h *Header) HasDeleteHorizon() bool { return h.Attributes&AttributeDeleteHorizon != 0 }

// UnderstatesTime reports whether the largest timestamp in the header is below the base timestamp, which clients take
// from the first record. Sarama up to 1.45.0 sends such headers, with the largest timestamp -1.
func (h *Header) UnderstatesTime() bool {
	return h.MaxTimestamp < h.BaseTimestamp && !h.LogAppendTime() && !h.HasDeleteHorizon()
}

// HasProducer reports whether the batch comes from an idempotent producer.
func (h *Header) HasProducer() bool { return h.Producer > wire.NoProducer }

// Consistent returns ErrHeader if an offset is negative or overflows, or if the batch has more records than offsets.
func (h *Header) Consistent() error {
	if h.BaseOffset < 0 || h.LastOffsetDelta < 0 || h.NextOffset() < 0 ||
		h.Count < 0 || int64(h.Count) > int64(h.LastOffsetDelta)+1 {
		return ErrHeader
	}
	return nil
}

// ParseHeader reads the header at the beginning of b. The records may be missing. ParseHeader returns ErrMagic for other formats,
// ErrTruncated if b is shorter than a header, and ErrLength if the length field is smaller than that of an empty batch. After an
// error, the Header has the fields that could be read.
func ParseHeader(b []byte) (Header, error) {
	if len(b) < HeaderBytes {
		// Formats 0 and 1 have shorter headers with the magic at the same position.
		if len(b) > MagicAt && int8(b[MagicAt]) != Magic {
			return Header{Magic: int8(b[MagicAt])}, ErrMagic
		}
		return Header{}, ErrTruncated
	}
	b = b[:HeaderBytes:HeaderBytes]
	h := Header{
		BaseOffset:      wire.Offset(binary.BigEndian.Uint64(b[BaseOffsetAt:])),
		Length:          int32(binary.BigEndian.Uint32(b[LengthAt:])),
		LeaderEpoch:     wire.LeaderEpoch(binary.BigEndian.Uint32(b[LeaderEpochAt:])),
		Magic:           int8(b[MagicAt]),
		CRC:             binary.BigEndian.Uint32(b[CRCAt:]),
		Attributes:      int16(binary.BigEndian.Uint16(b[AttributesAt:])),
		LastOffsetDelta: int32(binary.BigEndian.Uint32(b[LastOffsetDeltaAt:])),
		BaseTimestamp:   int64(binary.BigEndian.Uint64(b[BaseTimestampAt:])),
		MaxTimestamp:    int64(binary.BigEndian.Uint64(b[MaxTimestampAt:])),
		Producer:        wire.ProducerID(binary.BigEndian.Uint64(b[ProducerIDAt:])),
		ProducerEpoch:   wire.ProducerEpoch(binary.BigEndian.Uint16(b[ProducerEpochAt:])),
		BaseSequence:    wire.Sequence(binary.BigEndian.Uint32(b[BaseSequenceAt:])),
		Count:           int32(binary.BigEndian.Uint32(b[CountAt:])),
	}
	if h.Magic != Magic {
		return h, ErrMagic
	}
	if h.Length < minLength {
		return h, ErrLength
	}
	return h, nil
}

// append appends the encoded header to b.
func (h *Header) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(h.BaseOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(h.Length))
	b = binary.BigEndian.AppendUint32(b, uint32(h.LeaderEpoch))
	b = append(b, byte(h.Magic))
	b = binary.BigEndian.AppendUint32(b, h.CRC)
	b = binary.BigEndian.AppendUint16(b, uint16(h.Attributes))
	b = binary.BigEndian.AppendUint32(b, uint32(h.LastOffsetDelta))
	b = binary.BigEndian.AppendUint64(b, uint64(h.BaseTimestamp))
	b = binary.BigEndian.AppendUint64(b, uint64(h.MaxTimestamp))
	b = binary.BigEndian.AppendUint64(b, uint64(h.Producer))
	b = binary.BigEndian.AppendUint16(b, uint16(h.ProducerEpoch))
	b = binary.BigEndian.AppendUint32(b, uint32(h.BaseSequence))
	return binary.BigEndian.AppendUint32(b, uint32(h.Count))
}

// Next splits b into its first batch and the rest. It returns ErrTruncated if b ends within the batch, which is normal at the end
// of a fetch answer. Even after ErrTruncated, the returned Header is valid if b has the whole header.
func Next(b []byte) (h Header, batch, rest []byte, err error) {
	if h, err = ParseHeader(b); err != nil {
		return h, nil, b, err
	}
	size := h.Size()
	if size > len(b) {
		return h, nil, b, ErrTruncated
	}
	return h, b[:size:size], b[size:], nil
}

// SetBaseOffset sets the offset of the first record. The CRC does not cover it.
func SetBaseOffset(batch []byte, offset wire.Offset) {
	binary.BigEndian.PutUint64(batch[BaseOffsetAt:], uint64(offset))
}

// SetLeaderEpoch sets the leader epoch in which the batch is appended. The CRC does not cover it.
func SetLeaderEpoch(batch []byte, epoch wire.LeaderEpoch) {
	binary.BigEndian.PutUint32(batch[LeaderEpochAt:], uint32(epoch))
}

// SetProducer changes the producer fields of a whole batch and updates the CRC. A client that gets a new producer id
// calls SetProducer for the batches that it has already encoded.
func SetProducer(batch []byte, producer wire.ProducerID, epoch wire.ProducerEpoch, base wire.Sequence) {
	binary.BigEndian.PutUint64(batch[ProducerIDAt:], uint64(producer))
	binary.BigEndian.PutUint16(batch[ProducerEpochAt:], uint16(epoch))
	binary.BigEndian.PutUint32(batch[BaseSequenceAt:], uint32(base))
	setCRC(batch)
}

// stampLogAppendTime sets the timestamp of all records in a whole batch to nowMillis, and updates the CRC. The timestamps in the
// records stay, but readers ignore them.
func stampLogAppendTime(batch []byte, nowMillis int64) {
	attributes := binary.BigEndian.Uint16(batch[AttributesAt:]) | AttributeLogAppendTime
	binary.BigEndian.PutUint16(batch[AttributesAt:], attributes)
	setMaxTimestamp(batch, nowMillis)
}

// setMaxTimestamp sets the largest timestamp of a whole batch and updates the CRC.
func setMaxTimestamp(batch []byte, millis int64) {
	binary.BigEndian.PutUint64(batch[MaxTimestampAt:], uint64(millis))
	setCRC(batch)
}
