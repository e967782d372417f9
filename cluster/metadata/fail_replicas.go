package metadata

import "github.com/troupe-mq/troupe/wire"

// FailReplicas reports replicas whose logs a broker cannot open. Such replicas neither lead nor join an ISR until the
// broker registers again. The reply is an error or nil.
type FailReplicas struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Replicas    []wire.TopicPartition
}

// Decide implements Command.
func (c FailReplicas) Decide(img *Image, env Env) Decision {
	env = env.sentBy(c.Broker)
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil {
		return refused(err)
	}
	var failed []PartitionRef
	for _, tp := range c.Replicas {
		t, p, err := img.replicaOf(tp.Topic, tp.Partition, c.Broker)
		switch {
		case t == nil: // the topic is deleted already
		case err != nil:
			return refused(err)
		case !contains(b.failed, p.ref()):
			failed = append(failed, p.ref())
		}
	}
	if len(failed) == 0 {
		return Decision{} // the image has all these failures already
	}
	failed = withRefs(nil, failed)
	return Decision{Records: []Record{
		&ReplicasFailed{Broker: c.Broker, Epoch: b.Epoch, Replicas: failed},
		&PartitionsChanged{Changes: c.partitions(img, env, failed)},
	}}
}

// partitions returns the changes of the partitions whose replicas failed. A log that does not open may lack
// committed records, so its replica leaves the ISR and the ELR.
func (c FailReplicas) partitions(img *Image, env Env, failed []PartitionRef) []PartitionChange {
	then := func(p *partition, replica int) availability {
		if p.replicas[replica] == c.Broker && contains(failed, p.ref()) {
			return unavailable
		}
		return img.availability(p, replica)
	}
	changes := make([]PartitionChange, len(failed))
	for i, ref := range failed {
		t := img.topic(ref.Topic)
		p, _ := t.partition(ref.Partition)
		r := img.rulesOf(t, env, then)
		p.markIncomplete(p.member(c.Broker))
		changes[i] = r.next(&p)
	}
	return changes
}
