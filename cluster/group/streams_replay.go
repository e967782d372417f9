package group

import (
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

func (c *streamsGroup) replay(key recordKey, value []byte) error {
	id := wire.MemberID(key.name)
	switch key.kind {
	case streamsEpochRecord:
		epoch, v, err := readStreamsEpochValue(value)
		if err != nil {
			return err
		}
		c.epoch, c.logged = epoch, v
		return nil
	case streamsTargetEpochRecord:
		return replayValue(value, readEpochValue, func(epoch int32) { c.assignmentEpoch = epoch })
	case topologyRecord:
		return replayValue(value, readTopologyValue, func(t *wire.StreamsTopology) { c.topology = t })
	case streamsMemberRecord:
		if value == nil {
			delete(c.byID, id)
			return nil
		}
		return replayValue(value, readStreamsMemberValue, func(metadata streamsMetadata) {
			m := c.loggedMember(id)
			m.metadata, m.logged = metadata, true
		})
	case streamsTargetRecord:
		return replayValue(value, readStreamsTargetValue, func(target roles) { c.loggedMember(id).target = target })
	default: // streamsCurrentRecord
		return replayValue(value, readStreamsCurrentValue, func(current currentTasks) { c.loggedMember(id).currentTasks = current })
	}
}

// loaded computes the derived state after all records were replayed, and starts the sessions of the members.
func (c *streamsGroup) loaded(t *turn) {
	if c.topology == nil || validateTopology(c.topology) != nil {
		// The log has only records of a former group, or a topology that only a newer version of Troupe supports.
		c.group.streams = nil
		return
	}
	c.endpointEpoch = firstEndpointEpoch(t.now)
	for _, id := range slices.Sorted(maps.Keys(c.byID)) {
		m := c.byID[id]
		if !m.logged {
			delete(c.byID, id)
			continue
		}
		c.add(m)
		c.hold(m)
		c.renewSession(t, m)
		m.unconfirmed = true // the last reply of the previous coordinator may have been lost
		c.setRevokeDeadline(t, m, m.state == memberUnrevokedPartitions)
	}
}

// emitTombstones deletes a group without members from the log, except its offsets and history. The caller must discard c
// afterwards.
func (c *streamsGroup) emitTombstones(t *turn) {
	t.emitTombstones(c.group.id, "", streamsTargetEpochRecord, topologyRecord, streamsEpochRecord)
}
