package txn

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// addPartitions adds partitions to a transaction. If no transaction is open, it begins one. The answer waits until the
// record with these partitions is committed. Only then may their leaders append batches of the producer.
func (c *Coordinator) addPartitions(t *turn, r *request, q *wire.AddPartitions) {
	x := c.find(q.ID)
	if q.VerifyOnly {
		c.verifyPartitions(t, r, x, q)
		return
	}
	if errs := missingPartitions(t.view, q.Partitions); errs != nil {
		c.answer(t, r, x, &wire.AddedPartitions{Errs: errs})
		return
	}
	c.addTo(t, r, x, q.Identity, q.Partitions, q.Also, q.Version)
}

// addTo adds the partitions in the list "added" to the transaction of x. The caller has checked that these partitions
// exist. The answer has a result for each of them.
//
// The list "also" has all partitions of the same produce request, or is nil (AddPartitions.Also). If a partition in the list
// "added" is new to the transaction, addTo adds the partitions in "also" too, except those that do not exist. So the coordinator
// logs one record for the whole request, instead of one for each partition.
func (c *Coordinator) addTo(
	t *turn, r *request, x *transaction, by wire.ProducerIdentity,
	added, also []wire.TopicNamePartition, version wire.TransactionVersion,
) {
	switch {
	case x != nil && x.state.prepared():
		// The producer may already use its next producer id, which x.identity gets only at the end of the previous
		// transaction. So the request waits for that end.
		c.park(t, r, x, waitLimit)
		return
	case x == nil || by.Producer != x.identity.Producer:
		c.refuse(t, r, x, errMapping(r.body.Transaction()))
		return
	case by != x.identity:
		c.refuse(t, r, x, errFenced(x, by))
		return
	}
	if slices.ContainsFunc(added, func(p wire.TopicNamePartition) bool { return !x.has(p) }) {
		partitions := slices.Concat(x.partitions, added)
		for _, p := range also {
			if checkPartition(t.view, p) == nil {
				partitions = append(partitions, p)
			}
		}
		sortPartitions(partitions)
		partitions = slices.Compact(partitions)
		if len(partitions) > maxPartitions {
			c.refuse(t, r, x, wire.Errorf(wire.InvalidRequest, "a transaction can have at most %d partitions", maxPartitions))
			return
		}
		if x.state != ongoing {
			c.enter(x, ongoing)
			x.started = t.now.UnixMilli()
		}
		x.partitions, x.version = partitions, version
		c.log(t, x)
		c.watch(x)
	}
	c.answer(t, r, x, &wire.AddedPartitions{Errs: make([]error, len(added))})
}

// verifyPartitions reports which partitions are not in the transaction.
func (c *Coordinator) verifyPartitions(t *turn, r *request, x *transaction, q *wire.AddPartitions) {
	switch {
	case x == nil || q.Identity.Producer != x.identity.Producer:
		c.refuse(t, r, x, errMapping(q.ID))
	case q.Identity != x.identity:
		c.refuse(t, r, x, errFenced(x, q.Identity))
	case x.state.prepared():
		c.refuse(t, r, x, wire.ConcurrentTransactions)
	default:
		reply := &wire.AddedPartitions{Errs: make([]error, len(q.Partitions))}
		for i, p := range q.Partitions {
			if !x.has(p) {
				reply.Errs[i] = wire.Errorf(wire.TransactionAbortable,
					"partition %d of topic %q is not in the transaction: abort the transaction", p.Partition, p.Topic)
			}
		}
		c.answer(t, r, x, reply)
	}
}

// addGroupOffsets adds a partition of the offsets topic to a transaction: the partition that has the offsets of a group.
func (c *Coordinator) addGroupOffsets(t *turn, r *request, q *wire.AddGroupOffsets) {
	x := c.find(q.ID)
	topic, exists := t.view.Topic(wire.OffsetsTopic)
	if !exists {
		c.refuse(t, r, x, wire.Errorf(wire.CoordinatorNotAvailable, "the topic %s does not exist yet", wire.OffsetsTopic))
		return
	}
	c.addTo(t, r, x, q.Identity, []wire.TopicNamePartition{{Topic: topic.Name, Partition: q.Group.Partition(topic.Partitions)}}, nil, wire.TransactionV1)
}

// missingPartitions returns nil if all partitions can be added. Otherwise none is added, so it returns an error for each
// partition.
func missingPartitions(view wire.View, partitions []wire.TopicNamePartition) []error {
	var errs []error
	for i, p := range partitions {
		err := checkPartition(view, p)
		if err == nil {
			continue
		}
		if errs == nil {
			errs = slices.Repeat([]error{wire.OperationNotAttempted}, len(partitions))
		}
		errs[i] = err
	}
	return errs
}

// checkPartition returns an error if a partition cannot be added to a transaction.
func checkPartition(view wire.View, p wire.TopicNamePartition) error {
	topic, exists := view.Topic(p.Topic)
	switch {
	case p.Topic == wire.TransactionsTopic:
		return wire.Errorf(wire.TopicAuthorizationFailed, "only coordinators write to the topic %s", p.Topic)
	case !exists || p.Partition < 0 || p.Partition >= topic.Partitions:
		return wire.Errorf(wire.UnknownTopicOrPartition, "topic %.300q has no partition %d", p.Topic, p.Partition)
	}
	return nil
}

// errMapping is the error for a producer id that does not belong to the transactional id.
func errMapping(id wire.TransactionalID) error {
	return wire.Errorf(wire.InvalidProducerIDMapping,
		"the producer id does not belong to transactional id %.300q, or the transactional id has expired: "+
			"create a new producer", id)
}
