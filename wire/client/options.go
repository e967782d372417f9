package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Acks says which replicas must have a record before it counts as delivered.
type Acks = wire.Acks

// Levels of acknowledgement. With AcksLeader and AcksNone, a producer is not idempotent: a retry may write a record twice.
const (
	AcksAll    = wire.AcksAll    // every in-sync replica has the record, fsynced if the topic has durability=fsync
	AcksLeader = wire.AcksLeader // the leader has appended the record, and committed it if that needs no follower
	AcksNone   = wire.AcksNone   // the client has sent the record; the offset is unknown
)

// Compression is the compression codec of record batches.
type Compression = record.Codec

// Codecs that every Kafka client can read.
const (
	NoCompression = record.None
	Gzip          = record.Gzip
	Snappy        = record.Snappy
	LZ4           = record.LZ4
	Zstd          = record.Zstd
)

// ParseCompression returns the codec with this name, such as "zstd".
func ParseCompression(name string) (Compression, error) { return record.ParseCodec(name) }

// ProducerConfig configures a Producer. Change the result of DefaultProducerConfig, or pass options to NewProducer.
type ProducerConfig struct {
	// Acks is AcksAll by default.
	Acks Acks
	// NotIdempotent switches sequence numbers off. Retries may then write records twice or out of order.
	NotIdempotent bool
	// Linger is how long a record waits for other records to fill its batch. The producer sends a batch at once if it is full,
	// or if Flush or ProduceSync waits for it. Default: 5 ms, as in Kafka.
	Linger time.Duration
	// BatchBytes is the size of a full batch, before compression. Topics reject batches above their max.message.bytes.
	// Default: 512 KiB.
	BatchBytes int
	// MaxBufferedBytes limits the memory of unacknowledged records. Produce waits while the limit is reached. Default: 64 MiB.
	MaxBufferedBytes int
	// MaxInFlight is the maximum number of unacknowledged batches of a partition. It can be 5 at most, because brokers
	// remember only the producer's last five batches in each partition. They would not recognise the retry of an older
	// batch. Default: 5.
	MaxInFlight int
	// Compression and CompressionLevel select the codec. Level 0 is the codec's default.
	Compression      Compression
	CompressionLevel int
	// Partitioner chooses the partition of each record. Default: ByKey.
	Partitioner Partitioner
	// DeliveryTimeout limits the time from Produce to the acknowledgement, with all retries. The producer still waits for
	// the answer to a batch that is in flight when the time ends. Default: 2 min.
	DeliveryTimeout time.Duration
	// TransactionTimeout is the maximum time from the beginning to the end of a transaction. If a program dies during a
	// transaction, the coordinator aborts the transaction after this time. Until then, read_committed consumers cannot
	// read past the start of the transaction in each partition. Only transactional producers use this timeout.
	// Default: 1 min.
	TransactionTimeout time.Duration
}

// DefaultProducerConfig returns the configuration of a producer without options.
func DefaultProducerConfig() ProducerConfig {
	return ProducerConfig{
		Acks: AcksAll, Linger: 5 * time.Millisecond, BatchBytes: 512 << 10, MaxBufferedBytes: 64 << 20,
		MaxInFlight: 5, Partitioner: ByKey, DeliveryTimeout: 2 * time.Minute,
	}
}

// Validate returns an error if the configuration is invalid.
func (c *ProducerConfig) Validate() error {
	switch {
	case c.Acks != AcksAll && c.Acks != AcksLeader && c.Acks != AcksNone:
		return fmt.Errorf("producer: acks %d: want -1, 0 or 1", c.Acks)
	case c.Linger < 0:
		return errors.New("producer: Linger is negative")
	case c.BatchBytes <= 0 || c.BatchBytes > maxBatchBytes:
		return fmt.Errorf("producer: BatchBytes is %d: want 1 to %d", c.BatchBytes, maxBatchBytes)
	case c.MaxBufferedBytes <= 0:
		return errors.New("producer: MaxBufferedBytes must be positive")
	case c.MaxInFlight < 1 || c.MaxInFlight > 5:
		return fmt.Errorf("producer: MaxInFlight is %d: want 1 to 5", c.MaxInFlight)
	case c.DeliveryTimeout <= c.Linger:
		return fmt.Errorf("producer: DeliveryTimeout is %s and must be longer than Linger, %s", c.DeliveryTimeout, c.Linger)
	case !c.Compression.Known():
		return fmt.Errorf("producer: unknown compression %d", c.Compression)
	case c.Partitioner == nil:
		return errors.New("producer: Partitioner is nil")
	}
	return nil
}

// maxBatchBytes is more than any topic accepts. It is small enough that sums of lengths do not overflow.
const maxBatchBytes = 512 << 20

// ProducerOption changes a ProducerConfig.
type ProducerOption func(*ProducerConfig)

// WithProducerConfig replaces the whole configuration. Options that follow WithProducerConfig change the new configuration.
func WithProducerConfig(cfg ProducerConfig) ProducerOption {
	return func(c *ProducerConfig) { *c = cfg }
}

// WithAcks sets Acks.
func WithAcks(acks Acks) ProducerOption { return func(c *ProducerConfig) { c.Acks = acks } }

// WithLinger sets how long a record waits for other records to fill its batch.
func WithLinger(d time.Duration) ProducerOption { return func(c *ProducerConfig) { c.Linger = d } }

// WithBatchBytes sets the size of a full batch.
func WithBatchBytes(n int) ProducerOption { return func(c *ProducerConfig) { c.BatchBytes = n } }

// WithMaxBufferedBytes limits the memory of unacknowledged records.
func WithMaxBufferedBytes(n int) ProducerOption {
	return func(c *ProducerConfig) { c.MaxBufferedBytes = n }
}

// WithCompression sets the codec of record batches.
func WithCompression(codec Compression) ProducerOption {
	return func(c *ProducerConfig) { c.Compression = codec }
}

// WithPartitioner sets the function that chooses partitions.
func WithPartitioner(p Partitioner) ProducerOption {
	return func(c *ProducerConfig) { c.Partitioner = p }
}

// WithDeliveryTimeout limits the time from Produce to the acknowledgement.
func WithDeliveryTimeout(d time.Duration) ProducerOption {
	return func(c *ProducerConfig) { c.DeliveryTimeout = d }
}

// WithTransactionTimeout sets the maximum duration of a transaction. Brokers accept at most transaction.max.timeout.ms, which is
// 15 min by default.
func WithTransactionTimeout(d time.Duration) ProducerOption {
	return func(c *ProducerConfig) { c.TransactionTimeout = d }
}
