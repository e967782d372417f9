package wire

// PartitionOutcomes answers a request for several partitions, with one result for each.
type PartitionOutcomes struct{ Partitions []PartitionOutcome }

func (m *ElectLeaders) fields(c *codec) {
	c.bool(&m.Unclean)
	nullable(c, &m.Partitions, list)
}

func (p *TopicNamePartition) fields(c *codec) {
	text(c, &p.Topic)
	number(c, &p.Partition)
}

func (m *AlterReassignments) fields(c *codec) {
	c.bool(&m.SameFactor)
	list(c, &m.Partitions)
}

func (p *Reassignment) fields(c *codec) {
	text(c, &p.Topic)
	number(c, &p.Partition)
	nullable(c, &p.Replicas, numbers)
}

func (m *PartitionOutcomes) fields(c *codec) { list(c, &m.Partitions) }

func (p *PartitionOutcome) fields(c *codec) {
	c.failure(&p.Err)
	text(c, &p.Topic)
	number(c, &p.Partition)
}

func (m *RemoveBroker) fields(c *codec) {
	number(c, &m.Broker)
	c.bool(&m.Cancel)
	if c.more() { // older versions do not send this field
		number(c, &m.Rate)
	}
}

func (m *RemovedBroker) fields(c *codec) {
	length(c, &m.Left, &m.Moving)
	c.bool(&m.Done)
	if c.more() { // older versions do not send this field
		c.bool(&m.Automatic)
	}
}

func (m *FinishUpgrade) fields(c *codec) { c.bool(&m.DryRun) }

func (m *UpgradeProgress) fields(c *codec) {
	length(c, &m.From, &m.To)
	numbers(c, &m.Behind)
}

func (m *ClusterDescription) fields(c *codec) {
	text(c, &m.ClusterID)
	list(c, &m.Brokers)
	c.message(&m.Quorum)
	if c.more() {
		c.strings(&m.Blockers)
	}
}

func (b *ClusterBroker) fields(c *codec) {
	b.Broker.fields(c)
	text(c, &b.ClusterAddress)
	unsigned(c, &b.Epoch)
	unsigned(c, &b.Incarnation)
	text(c, &b.Standing)
	if c.more() {
		c.strings(&b.Troubles)
	}
	if c.more() {
		listOrNil(c, &b.Endpoints)
	}
	if c.more() {
		c.strings(&b.Warnings)
	}
	c.concerns(&b.Concerns, b.Troubles, b.Warnings)
}

// concerns is for the concerns of a broker. Older versions send only the sentences, from which a reader makes the concerns.
func (c *codec) concerns(concerns *Concerns, troubles, warnings []string) {
	if c.more() {
		listOrNil(c, (*[]Concern)(concerns))
	} else {
		*concerns = ClassifySentences(troubles, warnings)
	}
}

func (m *Concern) fields(c *codec) {
	text(c, &m.Kind)
	number(c, &m.Severity)
	text(c, &m.Subject, &m.Problem, &m.Advice, &m.Mend)
}

func (e *Endpoint) fields(c *codec) {
	text(c, &e.Listener)
	text(c, &e.Protocol)
	text(c, &e.Host)
	number(c, &e.Port)
}

func (q *Quorum) fields(c *codec) {
	number(c, &q.Leader)
	unsigned(c, &q.Term, &q.Committed)
	listOrNil(c, &q.Voters)
	listOrNil(c, &q.Learners)
	if c.more() { // older versions do not send this field
		c.bool(&q.Changing)
	}
}

func (m *QuorumMember) fields(c *codec) {
	number(c, &m.Broker)
	unsigned(c, &m.RaftID, &m.Match)
	c.millis(&m.Silent)
}

func (m *ClusterHealth) fields(c *codec) {
	c.bool(&m.Healthy)
	length(c, &m.Offline, &m.UnderReplicated, &m.MayLose)
	c.strings(&m.Reasons)
	if c.more() { // older versions do not send this field
		text(c, &m.Advice)
	}
	if c.more() {
		c.strings(&m.Warnings)
	}
	if c.more() {
		c.bool(&m.MayLoseRack)
	}
}
