package metadata

import (
	"github.com/troupe-mq/troupe/wire"
)

// LoseTails reports replicas whose logs lost durable records, because the disk lost or damaged them. The replicas leave the
// ISR and the ELR until they have caught up again. The reply is an error or nil.
//
// A broker sends this command after it has opened its logs. The broker is still fenced then, so none of these replicas can
// lead yet. A running broker also sends this command for damaged logs of partitions that it leads, if the controller does
// not support ReportDamage.
type LoseTails struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Replicas    []wire.TopicPartition
}

// Decide implements Command.
func (c LoseTails) Decide(img *Image, env Env) Decision {
	env = env.sentBy(c.Broker)
	if _, err := img.registeredProcess(c.Broker, c.Incarnation); err != nil {
		return refused(err)
	}
	var changes []PartitionChange
	seen := make(map[wire.TopicPartition]bool, len(c.Replicas))
	for _, tp := range c.Replicas {
		t, p, _ := img.partition(tp.Topic, tp.Partition)
		member := p.member(c.Broker)
		if member == 0 || seen[tp] {
			continue // the broker has no such replica, or it is listed twice
		}
		seen[tp] = true
		if img.AwaitsDisk(tp, c.Broker) {
			continue // the log on the right disk has lost nothing
		}
		r := img.rulesOf(t, env, img.availability)
		before := p.state
		if r.markShort(&p, member); p.state != before {
			changes = append(changes, r.next(&p))
		}
	}
	return Decision{Records: partitionsChanged(changes)}
}

func (LoseTails) commandKind() CommandKind { return CommandLoseTails }

func (c *LoseTails) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	list(f, &c.Replicas, topicPartition)
}
