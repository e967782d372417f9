package rights

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Client is a client with its rights, while the broker handles one request.
type Client struct {
	View   wire.View
	Caller *wire.Caller
	Action *Action
	Now    time.Time
	Log    *Log  // may be nil
	Used   *Used // topics that the connection has used in the present minute, for Log; may be nil

	Connection *Connection // remembers what the client does; may be nil
	Arguments  string      // arguments of the request, for Log; may be ""
}

// As returns the same client with another action. It is for requests with two actions, such as a Metadata request that also
// creates topics. The client needs the rights of both actions.
func (c Client) As(a *Action) Client {
	c.Action = a
	return c
}

// Topic returns a topic by its name. If the client may not use the topic, the error does not reveal whether the topic exists.
func (c Client) Topic(name string) (wire.Topic, error) {
	if err := c.CheckTopic(name); err != nil {
		return wire.Topic{}, err
	}
	topic, ok := c.View.Topic(name)
	if !ok {
		return topic, wire.UnknownTopicOrPartition
	}
	return topic, nil
}

// TopicByID returns a topic by its id. The error for a forbidden topic hides the name from clients that may not see the
// topic.
func (c Client) TopicByID(id wire.TopicID) (wire.Topic, error) {
	topic, ok := c.View.TopicByID(id)
	if !ok {
		return wire.Topic{}, wire.UnknownTopicID
	}
	if err := c.CheckTopic(topic.Name); err != nil {
		if !c.As(Metadata).SeesTopic(topic.Name) {
			err = c.refusal(wire.ResourceTopic, "topic with id "+id.String())
		}
		return wire.Topic{}, err
	}
	return topic, nil
}

// CheckTopic returns an error unless the client may carry out the action on a topic. It does not check whether the topic exists.
func (c Client) CheckTopic(name string) error {
	return c.check(wire.Resource{Type: wire.ResourceTopic, Name: name})
}

// CheckTopicID returns an error unless the client may carry out the action on the topic with an id. Without an authorizer, it returns no error,
// not even for an unknown id.
func (c Client) CheckTopicID(id wire.TopicID) error {
	if c.View.Access() != nil {
		_, err := c.TopicByID(id)
		return err
	}
	// Without an authorizer, there is no permission to check. TopicByID is still called, because it records the use of the topic for the list of
	// clients and for the audit log.
	if c.Action.Logged == always || !c.Connection.repeats(c.Action, id) {
		// TopicByID may fail because the topic is new and this broker does not know it yet. So Connection.byID is updated only after a
		// success. After an error, the next request calls TopicByID again.
		if _, err := c.TopicByID(id); err == nil && c.Connection != nil {
			c.Connection.byID.Store(&useByID{c.Action, id})
		}
	}
	return nil
}

// CheckGroup returns an error unless the client may carry out the action on a group.
func (c Client) CheckGroup(id wire.GroupID) error {
	return c.check(wire.Resource{Type: wire.ResourceGroup, Name: string(id)})
}

// CheckTransaction returns an error unless the client may carry out the action on a transactional id.
func (c Client) CheckTransaction(id wire.TransactionalID) error {
	return c.check(wire.Resource{Type: wire.ResourceTransactionalID, Name: string(id)})
}

// CheckCluster returns an error unless the client may carry out the action on the cluster.
func (c Client) CheckCluster() error { return c.check(wire.ClusterResource) }

func (c Client) check(r wire.Resource) error {
	c.Connection.add(c.Action, r)
	access := c.View.Access()
	if access == nil {
		if c.Action.Logged == always { // reads and writes are in the audit log only with an authorizer
			c.Log.allowed(&c, nil, r)
		}
		return nil
	}
	if !c.allows(access, r) {
		c.Log.refused(&c, access, r)
		return c.refusal(r.Type, r.String())
	}
	if c.Action.Logged != never {
		c.Log.allowed(&c, access, r)
	}
	return nil
}

// Refused adds a refusal to the audit log. It is for operations that the broker refuses for a reason other than a missing permission.
func (c Client) Refused(r wire.Resource) { c.Log.refused(&c, nil, r) }

// refusal returns the error for a client that may not carry out the action on a resource. The parameter "name" appears in
// the text of the error, so it must contain only what the client may know.
func (c Client) refusal(t wire.ResourceType, name string) error {
	return wire.Errorf(refusals[t], "%s has no permission for %s on %s: add an ACL that allows it", c.Caller.Principal, c.Action.on(t), name)
}

// Sees reports whether the client may carry out the action on a resource. It is for lists, which leave out all other resources, and for
// optional parts of an answer. Sees does not add refusals to the audit log.
func (c Client) Sees(r wire.Resource) bool {
	access := c.View.Access()
	return access == nil || c.allows(access, r)
}

// SeesTopic reports whether the client may carry out the action on a topic.
func (c Client) SeesTopic(name string) bool {
	return c.Sees(wire.Resource{Type: wire.ResourceTopic, Name: name})
}

// SeesGroup reports whether the client may carry out the action on a group.
func (c Client) SeesGroup(id wire.GroupID) bool {
	return c.Sees(wire.Resource{Type: wire.ResourceGroup, Name: string(id)})
}

func (c Client) allows(access wire.Access, r wire.Resource) bool {
	o := c.Action.on(r.Type)
	return o != 0 && access.Allows(c.Caller, o, r) ||
		c.Action.Instead != 0 && access.Allows(c.Caller, c.Action.Instead, wire.ClusterResource)
}

// Operations returns all operations that the client may carry out on a resource.
func (c Client) Operations(r wire.Resource) wire.OperationSet {
	if access := c.View.Access(); access != nil {
		return r.Type.Operations() & access.Operations(c.Caller, r)
	}
	return r.Type.Operations()
}

// refusals has the authorization error for each type of resource.
var refusals = map[wire.ResourceType]wire.ErrorCode{
	wire.ResourceTopic:           wire.TopicAuthorizationFailed,
	wire.ResourceGroup:           wire.GroupAuthorizationFailed,
	wire.ResourceTransactionalID: wire.TransactionalIDAuthorizationFailed,
	wire.ResourceCluster:         wire.ClusterAuthorizationFailed,
}

// on returns the operation that the action needs on resources of a type, or 0.
func (a *Action) on(t wire.ResourceType) wire.Operation {
	switch t {
	case wire.ResourceTopic:
		return a.Topic
	case wire.ResourceGroup:
		return a.Group
	case wire.ResourceTransactionalID:
		return a.Transactional
	case wire.ResourceCluster:
		return a.Cluster
	default:
		return 0
	}
}
