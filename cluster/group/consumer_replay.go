package group

import (
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

func (c *consumerGroup) replay(key recordKey, value []byte) error {
	id, pattern := wire.MemberID(key.name), string(key.name)
	switch key.kind {
	case consumerEpochRecord:
		epoch, hash, err := readConsumerEpochValue(value)
		if err != nil {
			return err
		}
		c.epoch, c.loggedTopicsHash = epoch, hash
		return nil
	case targetEpochRecord:
		return replayValue(value, readEpochValue, func(epoch int32) { c.assignmentEpoch = epoch })
	case consumerMemberRecord:
		if value == nil {
			delete(c.byID, id)
			return nil
		}
		return replayValue(value, readMemberValue, func(metadata memberMetadata) {
			m := c.loggedMember(id)
			m.metadata, m.logged = metadata, true
			m.metadata.topics = sortedNames(metadata.topics)
		})
	case targetAssignmentRecord:
		return replayValue(value, readTargetAssignmentValue, func(target []wire.AssignedTopic) { c.loggedMember(id).target = normalized(target) })
	case currentAssignmentRecord:
		return replayValue(value, readCurrentAssignmentValue, func(current currentAssignment) {
			current.assigned, current.revoking = normalized(current.assigned), normalized(current.revoking)
			c.loggedMember(id).currentAssignment = current
		})
	case patternRecord:
		if value == nil {
			delete(c.loggedPatterns, pattern)
			return nil
		}
		return replayValue(value, readPatternValue, func(matched patternValue) { c.loggedPatterns[pattern] = matched.topics })
	default: // consumerTopicsRecord, which only Kafka before 4.1 writes, has no effect: the topics come from the metadata image
		return nil
	}
}

// loaded computes the derived state after all records were replayed, and starts the sessions of the members.
func (c *consumerGroup) loaded(t *turn) {
	ids := slices.Sorted(maps.Keys(c.byID))
	for _, id := range ids {
		m := c.byID[id]
		if !m.logged {
			delete(c.byID, id)
			continue
		}
		c.add(m)
		m.sub = c.subs.add(m.metadata.topics, m.metadata.pattern)
		m.metadata.topics = m.sub.names
		c.updateCounts(m, 1)
		c.updateOwners(t, m, currentAssignment{}, t.now)
		c.renewSession(t, m)
		// A client may have missed the last reply of the previous coordinator. So each reply repeats the assignment for
		// one session timeout. If a client receives no reply in this time, it sends a full heartbeat. The reply to a
		// full heartbeat always has the assignment.
		m.resendUntil = m.sessionEnd
		c.setRevokeDeadline(t, m, m.state == memberUnrevokedPartitions && m.metadata.classic == nil)
	}
	if c.empty() && c.epoch == 0 {
		c.group.consumer = nil // the log has only records of former members
		return
	}
	for text, p := range c.subs.patterns { // until the group has matched the patterns itself, it uses the matching topics from the log
		p.matched = slices.Sorted(slices.Values(c.loggedPatterns[text]))
		p.selected = p.matched
	}
	c.subs.resolve(t.view)
	c.subs.hash, c.subs.patternsChanged = c.loggedTopicsHash, true
	c.usedAssignor = c.preferredAssignor()
}

// emitTombstones deletes the group's epochs, members, assignments and patterns from the log. The committed offsets and the
// history of rebalances stay there. The caller must discard c afterwards.
func (c *consumerGroup) emitTombstones(t *turn) {
	id := c.group.id
	for _, m := range c.members {
		t.emitTombstones(id, string(m.id), currentAssignmentRecord, targetAssignmentRecord, consumerMemberRecord)
	}
	for _, text := range slices.Sorted(maps.Keys(c.loggedPatterns)) {
		t.emitTombstones(id, text, patternRecord)
	}
	t.emitTombstones(id, "", targetEpochRecord, consumerEpochRecord)
}

// recordPatterns writes a record for each changed pattern, with the topics that match the pattern. Tools read these topic lists
// from the log. The next coordinator uses the lists until it has matched the patterns itself.
func (c *consumerGroup) recordPatterns(t *turn) {
	if !c.subs.patternsChanged {
		return
	}
	c.subs.patternsChanged = false
	for _, text := range slices.Sorted(maps.Keys(c.loggedPatterns)) {
		if c.subs.patterns[text] == nil {
			delete(c.loggedPatterns, text)
			t.emitTombstones(c.group.id, text, patternRecord)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(c.subs.patterns)) {
		matched := namesWithinBytes(c.subs.patterns[text].selected, c.group.config.MaxRecordBytes/2)
		if known, ok := c.loggedPatterns[text]; ok && slices.Equal(known, matched) {
			continue
		}
		if t.full() {
			c.subs.patternsChanged = true // the next heartbeat writes the rest
			return
		}
		c.loggedPatterns[text] = matched
		t.emit(newPatternRecord(c.group.id, text, patternValue{topics: matched, timestamp: t.now.UnixMilli()}))
	}
}

// namesWithinBytes returns the longest prefix of the list that takes at most limit bytes in a record.
func namesWithinBytes(names []string, limit int) []string {
	for i, name := range names {
		if limit -= len(name) + 5; limit < 0 {
			return names[:i]
		}
	}
	return names
}
