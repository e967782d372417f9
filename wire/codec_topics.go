package wire

// CreateTopicsRequest asks to create topics.
type CreateTopicsRequest struct {
	ValidateOnly bool // only check the request, and create nothing
	Topics       []NewTopic
}

// CreateTopicsReply answers a CreateTopicsRequest, with the topics in the same order.
type CreateTopicsReply struct{ Topics []CreatedTopic }

// DeleteTopicsRequest asks to delete topics, by name or by id.
type DeleteTopicsRequest struct{ Topics []TopicRef }

// DeleteTopicsReply answers a DeleteTopicsRequest, with the topics in the same order.
type DeleteTopicsReply struct{ Topics []DeletedTopic }

// CreatePartitionsRequest asks to add partitions to topics. The answer is an ErrorsReply.
type CreatePartitionsRequest struct {
	ValidateOnly bool // only check the request, and create nothing
	Topics       []MorePartitions
}

// ErrorsReply has an error or nil for each element of the request, in the same order.
type ErrorsReply struct{ Errors []error }

func (m *CreateTopicsRequest) fields(c *codec) {
	c.bool(&m.ValidateOnly)
	list(c, &m.Topics)
}

func (t *NewTopic) fields(c *codec) {
	text(c, &t.Name)
	number(c, &t.Partitions)
	number(c, &t.ReplicationFactor)
	nullable(c, &t.Assignment, replicas)
	list(c, &t.Configs)
}

// replicas writes or reads assignments of replicas to brokers. An assignment has a list of brokers for each partition.
func replicas(c *codec, assignments ...*[][]BrokerID) {
	for _, a := range assignments {
		elements(c, a, func(c *codec, ids *[]BrokerID) { numbers(c, ids) })
	}
}

func (v *ConfigValue) fields(c *codec) {
	text(c, &v.Name)
	c.optional(&v.Value)
}

func (m *CreateTopicsReply) fields(c *codec) { list(c, &m.Topics) }

func (t *CreatedTopic) fields(c *codec) {
	c.failure(&t.Err)
	text(c, &t.Name)
	c.topicID(&t.ID)
	number(c, &t.Partitions)
	number(c, &t.ReplicationFactor)
	listOrNil(c, &t.Configs)
}

func (m *DeleteTopicsRequest) fields(c *codec) { list(c, &m.Topics) }

func (t *TopicRef) fields(c *codec) {
	text(c, &t.Name)
	c.topicID(&t.ID)
}

func (m *DeleteTopicsReply) fields(c *codec) { list(c, &m.Topics) }

func (t *DeletedTopic) fields(c *codec) {
	c.failure(&t.Err)
	text(c, &t.Name)
	c.topicID(&t.ID)
}

func (m *CreatePartitionsRequest) fields(c *codec) {
	c.bool(&m.ValidateOnly)
	list(c, &m.Topics)
}

func (t *MorePartitions) fields(c *codec) {
	text(c, &t.Topic)
	number(c, &t.Count)
	nullable(c, &t.Assignment, replicas)
}

func (m *ErrorsReply) fields(c *codec) { c.failures(&m.Errors) }
