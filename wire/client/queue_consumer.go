package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Delivery is a record that a QueueConsumer processes.
type Delivery struct {
	Record

	Attempt int // number of deliveries of the record, including this one
}

// ErrReject is for the function process that a program passes to QueueConsumer.Run. If process returns an error that
// wraps ErrReject, the record is not delivered again:
//
//	return fmt.Errorf("%w: %w", client.ErrReject, err)
var ErrReject = errors.New("client: record rejected")

// ErrLockLost means that this member has lost the record, for example because the partition has got another leader.
// QueueConsumer.Run then ends the context of process with this error as its context.Cause. The record may have gone
// to another member.
var ErrLockLost = errors.New("client: the member no longer has the record")

// QueueConfig configures a QueueConsumer. Change the result of DefaultQueueConfig, or pass options to NewQueueConsumer.
type QueueConfig struct {
	// Consumer names the topics in its field Topics. MaxWait and MaxPartitionBytes limit a fetch. Pattern, Partitions and
	// Start must be empty: the group assigns the partitions, and its configuration share.auto.offset.reset says where a new
	// group begins.
	Consumer ConsumerConfig
	// Workers is the number of records that are processed at the same time. Default: 1.
	Workers int
	// Grace is how long calls of process may continue after the context of Run has ended. Then their contexts end, too.
	// Default: 30 s.
	Grace time.Duration
	// ClientID names the program in descriptions of the group. Default: the Software of the Client.
	ClientID string
}

// DefaultQueueConfig returns the configuration of a queue consumer without options.
func DefaultQueueConfig() QueueConfig {
	return QueueConfig{Consumer: DefaultConsumerConfig(), Workers: 1, Grace: 30 * time.Second}
}

// Validate returns an error if the configuration is invalid.
func (c *QueueConfig) Validate() error {
	if err := c.Consumer.Validate(); err != nil {
		return err
	}
	switch {
	case c.Consumer.Pattern != nil, len(c.Consumer.Partitions) > 0:
		return errors.New("queue consumer: the group assigns the partitions: name topics instead")
	case c.Consumer.Start != Start{}:
		return errors.New("queue consumer: the configuration share.auto.offset.reset of the group says where the group begins")
	case c.Workers <= 0:
		return fmt.Errorf("queue consumer: Workers is %d and must be positive", c.Workers)
	case c.Grace < 0:
		return fmt.Errorf("queue consumer: Grace is %s and must not be negative", c.Grace)
	}
	return nil
}

// QueueOption changes a QueueConfig. Every ConsumerOption is a QueueOption too.
type QueueOption interface{ applyToQueue(c *QueueConfig) }

func (o ConsumerOption) applyToQueue(c *QueueConfig) { o(&c.Consumer) }

type queueOption func(*QueueConfig)

func (o queueOption) applyToQueue(c *QueueConfig) { o(c) }

// WithQueueConfig replaces the whole configuration. Later options change the new configuration.
func WithQueueConfig(cfg QueueConfig) QueueOption {
	return queueOption(func(c *QueueConfig) { *c = cfg })
}

// Workers sets the number of records that a queue consumer processes at the same time.
func Workers(n int) QueueOption { return queueOption(func(c *QueueConfig) { c.Workers = n }) }

// QueueConsumer uses topics as a queue. It is a member of a share group (KIP-932): each record goes to one member. If this member fails, the
// record is delivered again, usually to another member. The program passes a function process to Run:
//
//	process() returns nil       the record is done
//	process() returns an error  the record is delivered again, up to group.share.delivery.count.limit times in total
//	the error wraps ErrReject   the record is not delivered again
//	the program dies            the record is delivered again, at the latest when its lock expires
//
// While process runs, the consumer renews the lock of the record. Records with the same key can be processed in any order,
// and at the same time.
type QueueConsumer struct {
	client *Client
	cfg    QueueConfig
	group  wire.GroupID
}

// NewQueueConsumer returns a consumer for Run. The options name the topics:
//
//	q, err := c.NewQueueConsumer("workers", client.Topics("jobs"), client.Workers(8))
func (cl *Client) NewQueueConsumer(group string, options ...QueueOption) (*QueueConsumer, error) {
	cfg := DefaultQueueConfig()
	for _, option := range options {
		option.applyToQueue(&cfg)
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if group == "" {
		return nil, errors.New("queue consumer: the group has no name")
	}
	orDefault(&cfg.ClientID, cl.cfg.Software)
	return &QueueConsumer{client: cl, cfg: cfg, group: wire.GroupID(group)}, nil
}

// Run joins the group, and calls process for each record that the group gives to this member, until ctx ends. Then it
// waits for the calls of process that still run, gives back all other records, leaves the group, and returns nil. The
// context of process ends later than ctx: see QueueConfig.Grace.
//
// Run returns an error if the group rejects the member, or ErrClosed if the client was closed. If Run retries after a failure, it reports
// the failure to Config.OnRetry. Each call of Run is a separate member of the group, also if several calls run at the same time.
func (q *QueueConsumer) Run(ctx context.Context, process func(context.Context, Delivery) error) error {
	r := newQueueRun(q, process)
	if err := q.client.subscribe(r); err != nil {
		return err
	}
	defer q.client.unsubscribe(r)
	for _, name := range q.cfg.Consumer.Topics {
		q.client.refresh.want(name, false)
	}
	q.client.refresh.request()
	return r.run(ctx)
}
