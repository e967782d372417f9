package controller

import (
	"errors"
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the rules for commands that Client sends again because it got no reply. The controller may have carried
// out the first attempt. Then it can refuse the second one, for example because the topic is deleted already. Client
// turns that refusal into success. If Client cannot tell whether the first attempt succeeded, it returns
// errOutcomeUnknown.

// repeatable returns whether a command can be decided twice without harm. That is true for all commands except unclean
// elections, each of which can lose records.
func repeatable(command metadata.Command) bool {
	election, ok := command.(metadata.ElectLeaders)
	return !ok || !election.Unclean
}

// repeated returns the command for the next attempt, which may have to differ from the given one. The parameter "before"
// is the metadata image that this broker had at the first attempt.
func repeated(command metadata.Command, before *metadata.Local) metadata.Command {
	switch c := command.(type) {
	case metadata.CreateTopics:
		// The list c.IDs has one id for each attempt. From the last id, the controller derives the ids of all topics that it creates.
		// From the earlier ids, it recognises the topics that earlier attempts have created. Such a topic may have been
		// deleted since, and a new topic must not get its id. So each attempt needs a new id.
		c.IDs = append(slices.Clip(c.IDs), NewTopicID())
		return c
	case metadata.DeleteTopics:
		// Refer to topics by id. Otherwise the command could delete a new topic of the same name.
		c.Topics = slices.Clone(c.Topics)
		for i, ref := range c.Topics {
			if t, known := before.Topic(ref.Name); known {
				c.Topics[i] = wire.TopicRef{ID: t.ID}
			}
		}
		return c
	}
	return command
}

// replyToRepeated returns the caller's reply to a command that was sent more than once. If the controller refused the
// last attempt because an earlier one had succeeded, the caller gets the reply of a success. The two images
// are those of this broker at the first attempt and after the last one.
func replyToRepeated(command metadata.Command, reply any, before, now *metadata.Local) any {
	switch reply := reply.(type) {
	case []wire.CreatedTopic:
		for i, t := range reply {
			// TOPIC_ALREADY_EXISTS usually means that another client has created the topic. But a controller of an older
			// version ignores the ids in the command, and so does not recognise a topic that an earlier attempt has created.
			// Such a controller returns the same error for that topic. So the outcome is unknown.
			if _, existed := before.Topic(t.Name); !existed && errors.Is(t.Err, wire.TopicAlreadyExists) {
				reply[i].Err = errOutcomeUnknown
			}
		}
	case []wire.DeletedTopic:
		for i, t := range reply {
			was, existed := before.TopicByID(t.ID)
			if !existed {
				continue
			}
			reply[i].Name = was.Name
			if !errors.Is(t.Err, wire.UnknownTopicID) {
				continue
			}
			reply[i].Err = nil
			// If a new topic has the same name now, the caller may have meant the new topic, which is not deleted.
			if _, again := now.Topic(was.Name); again {
				reply[i].Err = errOutcomeUnknown
			}
		}
	case []wire.PartitionOutcome:
		for i, p := range reply {
			if errors.Is(p.Err, wire.NoReassignmentInProgress) || errors.Is(p.Err, wire.ElectionNotNeeded) {
				reply[i].Err = nil
			}
		}
	case []wire.DeletedACLs:
		c, _ := command.(metadata.DeleteACLs)
		for i := range min(len(reply), len(c.Filters)) {
			reply[i].ACLs = append(reply[i].ACLs, deletedBefore(c.Filters[i], reply[i].ACLs, before, now)...)
		}
	case []error:
		for i, err := range reply {
			if succeededBefore(command, i, err, before) {
				reply[i] = nil
			}
		}
	case metadata.RemovedBroker:
		c, _ := command.(metadata.RemoveBroker)
		if _, existed := before.Registration(c.Broker); existed && !c.Cancel && errors.Is(reply.Err, wire.BrokerIDNotRegistered) {
			return metadata.RemovedBroker{Done: true}
		}
	}
	return reply
}

// deletedBefore returns the ACLs that earlier attempts have deleted, except those that are in the reply to the last attempt.
func deletedBefore(f wire.ACLFilter, replied []wire.ACL, before, now *metadata.Local) []wire.ACL {
	existed, _ := before.ACLs(f)
	left, _ := now.ACLs(f)
	return slices.DeleteFunc(existed, func(acl wire.ACL) bool { return slices.Contains(left, acl) || slices.Contains(replied, acl) })
}

// succeededBefore returns whether the error for one part of a repeated command shows that an earlier attempt has succeeded.
func succeededBefore(command metadata.Command, part int, err error, before *metadata.Local) bool {
	switch c := command.(type) {
	case metadata.CreatePartitions:
		if part >= len(c.Topics) {
			return false
		}
		was, _ := before.Topic(c.Topics[part].Topic)
		return errors.Is(err, wire.InvalidPartitions) && was.Partitions < c.Topics[part].Count
	case metadata.AlterCredentials:
		if part >= len(c.Users) {
			return false
		}
		change := &c.Users[part]
		return errors.Is(err, wire.ResourceNotFound) && !slices.ContainsFunc(change.Remove, func(m wire.ScramMechanism) bool {
			_, existed := before.Credentials().Credential(change.User, m)
			return !existed
		})
	}
	return false
}
