package txn

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Config has the limits and timeouts of transactions. The comments give the names of the Kafka settings.
type Config struct {
	MaxTimeout time.Duration // transaction.max.timeout.ms: the longest timeout that a producer may ask for
	// AbortInterval is the time between two searches for transactions that have taken too long
	// (transaction.abort.timed.out.transaction.cleanup.interval.ms).
	AbortInterval time.Duration
	Expiry        time.Duration // transactional.id.expiration.ms: how long an unused id is kept
	// FirstProducerID is the lowest id that a starting producer gets. The source of a mirror may have the lower ones too.
	FirstProducerID wire.ProducerID
}

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{MaxTimeout: 15 * time.Minute, AbortInterval: 10 * time.Second, Expiry: 7 * 24 * time.Hour}
}

// Limits that protect the memory of the broker.
const (
	maxIDs        = 500_000 // transactional ids of a coordinator
	maxIDBytes    = 10_000  // length of a transactional id
	maxPartitions = 10_000  // partitions of a transaction
	maxWaiting    = 100     // requests that wait for one transactional id
)

// How long requests wait for the end of the previous transaction or for a producer id, before the coordinator refuses them.
const (
	// initWaitLimit is for InitProducerID. It is long, because some clients do not repeat this request after
	// CONCURRENT_TRANSACTIONS. initWaitLimit is also for EndTxn requests that wait for a producer id.
	initWaitLimit = 5 * time.Second
	// waitLimit is for all other requests. It is short, because in TransactionV2 the leader of a partition sends AddPartitions,
	// and holds the producer's batch back until the answer.
	waitLimit = time.Second
)
