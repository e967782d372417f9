package main

import (
	"github.com/IBM/sarama"

	"github.com/troupe-mq/troupe/bench/clients/gomod/driver"
)

func (c *client) Transact(r driver.Request) ([]driver.Record, error) {
	if err := c.begin(r.ID); err != nil {
		return nil, err
	}
	written := r.Records
	var records []driver.Record
	if r.Count > 0 {
		next := map[int32]int64{}
		var topic string
		err := c.member.take(r, func(got claimed) {
			records = append(records, fromMessage(got.message))
			topic, next[got.message.Partition] = got.message.Topic, got.message.Offset+1
		})
		if err != nil {
			return records, err
		}
		written = append(written, records...)
		var offsets []*sarama.PartitionOffsetMetadata
		for partition, offset := range next {
			offsets = append(offsets, &sarama.PartitionOffsetMetadata{Partition: partition, Offset: offset, LeaderEpoch: -1})
		}
		if len(offsets) > 0 {
			if err := c.producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{topic: offsets}, c.member.name); err != nil {
				return records, err
			}
		}
	}
	if err := send(c.producer, r.Topic, written); err != nil {
		return records, err
	}
	switch r.End {
	case "commit":
		return records, c.producer.CommitTxn()
	case "abort":
		return records, c.producer.AbortTxn()
	}
	return records, nil
}

// begin begins a transaction unless one is open. The first call creates the producer.
func (c *client) begin(id string) (err error) {
	if c.producer == nil {
		cfg := config()
		cfg.Producer.Idempotent, cfg.Net.MaxOpenRequests = true, 1
		cfg.Producer.RequiredAcks = sarama.WaitForAll
		cfg.Producer.Transaction.ID = id
		if c.producer, err = sarama.NewSyncProducer(c.bootstrap, cfg); err != nil {
			return err
		}
	}
	if c.producer.TxnStatus()&sarama.ProducerTxnFlagInTransaction != 0 {
		return nil
	}
	return c.producer.BeginTxn()
}
