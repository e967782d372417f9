package group

import (
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

func (c *shareGroup) replay(key recordKey, value []byte) error {
	id := wire.MemberID(key.name)
	switch key.kind {
	case shareEpochRecord:
		epoch, hash, err := readShareEpochValue(value)
		if err != nil {
			return err
		}
		c.epoch, c.loggedTopicsHash = epoch, hash
		return nil
	case shareTargetEpochRecord:
		return replayValue(value, readEpochValue, func(epoch int32) { c.assignmentEpoch = epoch })
	case shareStatesRecord:
		if value == nil {
			c.states = newShareStates()
			return nil
		}
		return replayValue(value, readShareStatesValue, func(states shareStates) { c.states = states })
	case shareMemberRecord:
		if value == nil {
			delete(c.byID, id)
			return nil
		}
		return replayValue(value, readShareMemberValue, func(metadata shareMetadata) {
			m := c.loggedMember(id)
			m.metadata, m.logged = metadata, true
		})
	case shareTargetRecord:
		return replayValue(value, readTargetAssignmentValue, func(target []wire.AssignedTopic) { c.loggedMember(id).target = normalized(target) })
	default: // shareCurrentRecord
		return replayValue(value, readShareCurrentValue, func(current currentShares) { c.loggedMember(id).currentShares = current })
	}
}

// loaded computes the derived state after all records were replayed, and starts the sessions of the members.
func (c *shareGroup) loaded(t *turn) {
	if c.epoch == 0 { // the log has only records of a former group
		c.group.shares = nil
		return
	}
	for _, id := range slices.Sorted(maps.Keys(c.byID)) {
		m := c.byID[id]
		if !m.logged {
			delete(c.byID, id)
			continue
		}
		c.add(m)
		c.countSubscribers(m.metadata.topics, 1)
		c.renewSession(t, m)
	}
	if c.states.removeDeleted(t.view) {
		c.emitStates(t)
	}
}
