package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// DefaultMaxDecompressed limits the decompressed size of the records in a produced batch, in bytes. A topic can have a lower
// limit, max.decompressed.message.bytes. All readers of stored batches accept this size, also those of released versions.
//
// Kafka: has only the limit of the topic. Troupe returns MessageTooLarge for a batch above the limit. Java's client then splits
// the batch and sends the parts.
const DefaultMaxDecompressed = 64 << 20

// The size of decompressed records is not known in advance, and most batches need far less memory than the limit. So the first
// attempt claims usualRatio times the compressed size, but at least smallDecompressed bytes. Each further attempt claims
// claimGrowth times as much.
const (
	smallDecompressed = 1 << 20
	usualRatio        = 256
	claimGrowth       = 8
)

func maxDecompressed(limits *wire.RecordLimits) int {
	if limits.MaxDecompressedBytes > 0 {
		return min(DefaultMaxDecompressed, limits.MaxDecompressedBytes)
	}
	return DefaultMaxDecompressed
}

// Checker checks the batches of one request, and counts the work for them.
type Checker struct {
	Work *wire.Budget // memory for decompressed records; nil for no limit
	// Decompressed is the number of bytes that the checks have decompressed. A failed attempt counts with all the memory that
	// it has claimed.
	Decompressed int64

	// The result of Registry.Current, once CheckProduced has called it.
	current    Subjects
	currentErr error
}

// Exhausted reports whether the checks have decompressed all that a request of the given size may cause. A batch of a few
// kilobytes can grow to DefaultMaxDecompressed, and one request can have tens of thousands of such batches.
func (c *Checker) Exhausted(requestBytes int64) bool {
	return c.Decompressed > DefaultMaxDecompressed+usualRatio*requestBytes
}

// decompress is like the function decompress, but first waits until the budget has memory for the records. Unless it returns
// an error, the caller must give the claim back.
func (c *Checker) decompress(codec Codec, src []byte, limit int) (*wire.Buffer, wire.Claim, error) {
	for size := min(limit, max(smallDecompressed, usualRatio*len(src))); ; size = min(limit, claimGrowth*size) {
		claim, ok := c.Work.Claim(int64(size))
		if !ok {
			return nil, claim, errStopping
		}
		memory, err := decompress(codec, src, size)
		if err == nil {
			c.Decompressed += int64(len(memory.Bytes))
			return memory, claim, nil
		}
		c.Decompressed += int64(size)
		claim.Give() // before the next claim, or two requests could wait for each other
		if size == limit || !errors.Is(err, ErrDecompressed) {
			return nil, claim, err
		}
	}
}

// Checked is a batch that Check has accepted.
type Checked struct {
	Batches      []byte // the batch to append
	Rewritten    bool   // whether the field Batches is a copy, and not the memory passed to Check
	Header       Header // header of Batches
	Records      int32
	Bytes        int   // len(Batches)
	MaxTimestamp int64 // largest timestamp of the records, or NoTimestamp
}

// RecordError is the error of one record in a batch.
type RecordError struct { //nolint:revive // Kafka's name for it in the protocol
	Index   int32 // position in the batch, from 0 on
	Message string
}

// InvalidRecordsError is the error of a batch with invalid records.
type InvalidRecordsError struct {
	Code    wire.ErrorCode // InvalidRecord, or InvalidTimestamp
	Records []RecordError  // the first invalid records, at most maxFaults
}

func (e *InvalidRecordsError) Error() string { return e.Unwrap().Error() }

// Unwrap returns a CodedError. So errors.Is can find the error code, and wire.Sentence can find the message for the client.
func (e *InvalidRecordsError) Unwrap() error {
	first := RecordError{}
	if len(e.Records) > 0 {
		first = e.Records[0]
	}
	return &wire.CodedError{
		Code:    e.Code,
		Message: fmt.Sprintf("the batch has invalid records, the first is record %d: %s", first.Index, first.Message),
	}
}

var (
	errStopping       = wire.Errorf(wire.NotLeaderOrFollower, "the broker is stopping")
	errEmpty          = wire.Errorf(wire.InvalidRecord, "the request has no record batch for the partition")
	errSeveral        = wire.Errorf(wire.InvalidRecord, "the request has more than one record batch for the partition")
	errControl        = wire.Errorf(wire.InvalidRecord, "clients cannot write control records")
	errDeleteHorizon  = wire.Errorf(wire.InvalidRecord, "clients cannot set the delete horizon")
	errLogAppendTime  = wire.Errorf(wire.InvalidTimestamp, "clients cannot set the timestamp type to LogAppendTime")
	errTimestampRange = wire.Errorf(wire.InvalidTimestamp, "the timestamps of the batch are outside the range that the topic allows")
)

// Check validates the batch that a client produces to one partition. The parameter "limits" has the limits of the topic.
// The batch needs no earlier validation.
//
// Check may change the bytes in place: it sets the timestamp if the topic uses LogAppendTime, and corrects a wrong largest
// timestamp. If the topic has another codec than the batch, or Java's client could not read the batch, Check returns a
// recompressed copy.
//
// Check reads all records of an uncompressed batch. It decompresses a batch only for such a copy, if the topic requires it, or if the
// header is implausible: see needsRecords and implausible. Of all other compressed batches, it checks only the headers and
// the checksum. If the records of such a batch are malformed, although the checksum is valid, only consumers find the error.
//
// Kafka: decompresses every batch, and so checks all timestamps. Troupe does so if limits.CheckCompressed is set.
// Otherwise it checks only the first and the largest timestamp of a batch that it does not decompress.
func Check(batches []byte, limits *wire.RecordLimits, nowMillis int64) (Checked, error) {
	return CheckWithin(nil, batches, limits, nowMillis)
}

// CheckWithin is like Check. If the batch must be decompressed, CheckWithin first waits until the budget has memory for the
// records.
func CheckWithin(work *wire.Budget, batches []byte, limits *wire.RecordLimits, nowMillis int64) (Checked, error) {
	return (&Checker{Work: work}).Check(batches, limits, nowMillis)
}

// Check is like CheckWithin with the budget c.Work.
func (c *Checker) Check(batches []byte, limits *wire.RecordLimits, nowMillis int64) (Checked, error) {
	return c.check(batches, limits, nil, nowMillis)
}

// check also checks the schema ids, unless ids is nil. It does not change a batch that it refuses.
func (c *Checker) check(batches []byte, limits *wire.RecordLimits, ids *idWalk, nowMillis int64) (Checked, error) {
	h, batch, err := onlyBatch(batches, limits)
	if err != nil {
		return Checked{}, err
	}
	if err := checkHeader(&h); err != nil {
		return Checked{}, err
	}
	w := newWalk(&h)
	w.keyed = limits.Compacted
	if !limits.LogAppendTime {
		w.limitTimestamps(limits, nowMillis)
	}
	target, recode, err := targetCodec(&h, limits)
	if err != nil {
		return Checked{}, err
	}

	records := batch[HeaderBytes:]
	recode = recode || !portable(h.Codec(), records)
	walked, needed := true, ids != nil || needsRecords(limits, recode)
	switch {
	case h.Codec() == None:
	case needed || implausible(&h, limits):
		memory, claim, err := c.decompress(h.Codec(), records, maxDecompressed(limits))
		if errors.Is(err, ErrDecompressed) && !needed && !tooManyRecords(&h) {
			// The topic would accept this batch with a right header. Clients that send the wrong one cannot split a batch.
			h.MaxTimestamp, walked = max(h.BaseTimestamp, nowMillis), false
			break
		}
		if err != nil {
			return Checked{}, err
		}
		defer claim.Give()
		defer memory.Release()
		records = memory.Bytes
	default:
		walked = false
	}
	if walked {
		err = w.records(records)
	} else {
		err = w.batchTimestamps(&h)
	}
	if err == nil {
		err = w.verdict()
	}
	if err == nil && ids != nil {
		err = ids.records(records)
	}
	if err != nil {
		return Checked{}, err
	}
	if recode {
		h.Attributes = h.Attributes&^AttributeCodec | int16(target)
		batch = encode(nil, &h, limits.CompressionLevel, records)
		if len(batch) > limits.MaxBatchBytes {
			return Checked{}, wire.Errorf(wire.MessageTooLarge,
				"the broker had to recompress the batch, and then %s", wire.Sentence(tooLarge(len(batch), limits)))
		}
	}
	return checked(batch, recode, &w, limits.LogAppendTime, nowMillis), nil
}

// needsRecords reports whether a topic needs the records of every compressed batch. recode says whether the batch must be
// recompressed.
func needsRecords(limits *wire.RecordLimits, recode bool) bool {
	return recode || limits.Compacted || limits.CheckCompressed
}

// implausible reports whether the header of a compressed batch alone shows that it probably contradicts the records.
// Retention and searches by time rely on the largest timestamp, and offsets rely on the count.
func implausible(h *Header, limits *wire.RecordLimits) bool {
	return h.UnderstatesTime() && !limits.LogAppendTime || tooManyRecords(h)
}

// tooManyRecords reports whether a compressed batch counts more records than fit into it at the best compression ratio.
func tooManyRecords(h *Header) bool {
	return int64(h.Count)*minRecordBytes > int64(h.Size()-HeaderBytes)*bestRatio
}

// targetCodec returns the codec that the topic requires, and whether the batch has another codec.
func targetCodec(h *Header, limits *wire.RecordLimits) (target Codec, recode bool, err error) {
	if limits.Compression == "" || limits.Compression == "producer" {
		return h.Codec(), false, nil
	}
	target, err = ParseCodec(limits.Compression)
	return target, target != h.Codec(), err
}

// onlyBatch checks that a request has exactly one batch for the partition, and returns it. It also checks the size and the checksum.
//
// Kafka: returns InvalidRecord for older formats. Troupe returns UnsupportedForMessageFormat, which names the cause.
func onlyBatch(batches []byte, limits *wire.RecordLimits) (Header, []byte, error) {
	if len(batches) == 0 {
		return Header{}, nil, errEmpty
	}
	h, batch, rest, err := Next(batches)
	switch {
	case h.Magic == Magic && h.Size() > limits.MaxBatchBytes:
		return h, nil, tooLarge(h.Size(), limits)
	case err != nil:
		return h, nil, err
	case len(rest) > 0:
		return h, nil, errSeveral
	case !VerifyCRC(batch):
		return h, nil, ErrCRC
	}
	return h, batch, nil
}

func tooLarge(size int, limits *wire.RecordLimits) error {
	if limits.MaxBatchBytes == wire.LargestBatchBytes {
		return wire.Errorf(wire.MessageTooLarge,
			"the batch has %d bytes, and brokers accept at most %d, even with a higher max.message.bytes", size, limits.MaxBatchBytes)
	}
	return wire.Errorf(wire.MessageTooLarge, "the batch has %d bytes, max.message.bytes of the topic allows %d", size, limits.MaxBatchBytes)
}

// checkHeader validates the fields of the header that a client sets.
func checkHeader(h *Header) error {
	switch {
	case !h.Codec().Known():
		return ErrCodec
	case h.Control():
		return errControl
	// Kafka: ignores the delete horizon of a produced batch. Troupe refuses such a batch.
	case h.HasDeleteHorizon():
		return errDeleteHorizon
	case h.LogAppendTime():
		return errLogAppendTime
	case h.Count <= 0 || int64(h.Count) != int64(h.LastOffsetDelta)+1:
		return wire.Errorf(wire.InvalidRecord, "the batch has a count of %d records, but a last offset delta of %d", h.Count, h.LastOffsetDelta)
	case h.HasProducer() && (h.ProducerEpoch < 0 || h.BaseSequence < 0):
		return wire.Errorf(wire.InvalidRecord, "the batch of producer %d has the invalid epoch %d or sequence %d",
			h.Producer, h.ProducerEpoch, h.BaseSequence)
	case h.Transactional() && !h.HasProducer():
		return wire.Errorf(wire.InvalidRecord, "the batch is transactional, but has no producer id")
	}
	return nil
}

func (w *walk) limitTimestamps(limits *wire.RecordLimits, nowMillis int64) {
	if limits.TimestampBefore >= 0 {
		w.oldest = nowMillis - limits.TimestampBefore.Milliseconds()
	}
	if limits.TimestampAfter >= 0 {
		w.newest = nowMillis + limits.TimestampAfter.Milliseconds()
	}
}

// batchTimestamps checks the first and the largest timestamp of a batch that is not decompressed.
func (w *walk) batchTimestamps(h *Header) error {
	w.maxTimestamp = h.MaxTimestamp
	tooOld := func(timestamp int64) bool { return timestamp < w.oldest && timestamp != NoTimestamp }
	if h.MaxTimestamp > w.newest || tooOld(h.BaseTimestamp) || tooOld(h.MaxTimestamp) {
		return errTimestampRange
	}
	return nil
}

// verdict returns the invalid records as an error, or nil.
func (w *walk) verdict() error {
	switch {
	case w.badTimestamp:
		return &InvalidRecordsError{Code: wire.InvalidTimestamp, Records: w.faults}
	case len(w.faults) > 0:
		return &InvalidRecordsError{Code: wire.InvalidRecord, Records: w.faults}
	}
	return nil
}

// checked sets the timestamps of an accepted batch and returns it.
func checked(batch []byte, rewritten bool, w *walk, logAppendTime bool, nowMillis int64) Checked {
	switch {
	case logAppendTime:
		stampLogAppendTime(batch, nowMillis)
	case w.maxTimestamp != int64(binary.BigEndian.Uint64(batch[MaxTimestampAt:])):
		setMaxTimestamp(batch, w.maxTimestamp)
	}
	h, _ := ParseHeader(batch) // cannot fail, since the batch is valid
	return Checked{
		Batches: batch, Rewritten: rewritten, Header: h,
		Records: h.Count, Bytes: len(batch), MaxTimestamp: h.MaxTimestamp,
	}
}
