package client

import (
	"context"
	"slices"
)

// A GroupConsumer reads its partitions with a Consumer. This file has the methods with which the GroupConsumer adds partitions to the
// Consumer, and removes them.

// assignedPartition is a partition that the group has assigned to the member.
type assignedPartition struct {
	PartitionName

	id        partitionID
	committed Offset // NoOffset if the group has committed none
	start     Start
	err       error // why the consumer does not read the partition until the program calls Seek; nil if it can be read at once
}

// addAssigned starts to read more partitions.
func (c *Consumer) addAssigned(partitions []assignedPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range partitions {
		c.add(&topic{name: g.Topic, id: g.id.topic}, g.Partition, g.start)
		if p := c.partitions[g.Topic][g.Partition]; g.err != nil {
			p.stop(g.err)
		}
	}
	signal(c.wake)
}

// withhold stops reading partitions that the member is about to give back, and keeps their positions.
func (c *Consumer) withhold(partitions []PartitionName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range partitions {
		if p := c.find(name); p != nil {
			p.withheld = true
		}
	}
}

// firstOffsets returns the offsets at which reading of these partitions began. It leaves out partitions whose first offset is not
// known yet.
func (c *Consumer) firstOffsets(partitions []PartitionName) []GroupOffset {
	c.mu.Lock()
	defer c.mu.Unlock()
	var offsets []GroupOffset
	for _, name := range partitions {
		if p := c.find(name); p != nil && p.first >= 0 {
			offsets = append(offsets, GroupOffset{Topic: name.Topic, Partition: name.Partition, Offset: p.first})
		}
	}
	return offsets
}

// awaitFirstOffsets waits until the consumer knows for each partition where reading begins, or that the partition cannot be read.
// Poll must not run at the same time, since both receive from c.ready.
func (c *Consumer) awaitFirstOffsets(ctx context.Context, partitions []PartitionName) {
	for {
		c.mu.Lock()
		open := slices.ContainsFunc(partitions, func(name PartitionName) bool {
			p := c.find(name)
			return p != nil && p.first < 0 && !p.stopped
		})
		c.mu.Unlock()
		if !open {
			return
		}
		select {
		case <-c.ready:
		case <-ctx.Done():
			return
		}
	}
}

// removeAssigned stops reading partitions. It drops their records and errors, and ignores the answers to their open requests.
func (c *Consumer) removeAssigned(partitions []PartitionName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	removed := make(map[*consumerPartition]bool, len(partitions))
	for _, name := range partitions {
		p := c.find(name)
		if p == nil {
			continue
		}
		removed[p] = true
		p.seek(Beginning())
		p.reportRetry(nil) // report to OnRetry that an earlier failure is over
		c.partitions[name.Topic][name.Partition] = nil
	}
	c.order = slices.DeleteFunc(c.order, func(p *consumerPartition) bool { return removed[p] })
	c.withRecords = slices.DeleteFunc(c.withRecords, func(p *consumerPartition) bool { return removed[p] })
	signal(c.wake) // the other partitions may now use more of the buffer
}

// setResume stores an offset that the group consumer has committed without a Transaction. If the program later commits offsets
// in a Transaction, and the Transaction is aborted, the consumer continues at the stored offset.
func (c *Consumer) setResume(o GroupOffset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.find(PartitionName{Topic: o.Topic, Partition: o.Partition}); p != nil {
		p.resume = o.Offset
	}
}

func (c *Consumer) find(name PartitionName) *consumerPartition {
	list := c.partitions[name.Topic]
	if name.Partition < 0 || int(name.Partition) >= len(list) {
		return nil
	}
	return list[name.Partition]
}
