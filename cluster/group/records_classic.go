package group

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// classicValue is the value of the record of a classic group: one generation. For each member it has the metadata for
// the chosen protocol, and the assignment.
type classicValue struct {
	protocolType string
	generation   int32
	protocol     string
	leader       string // empty if the generation has no assignments yet
	since        int64  // when the group entered its present state, in milliseconds since 1970; -1 if unknown
	members      []classicMemberEntry
}

type classicMemberEntry struct {
	id               string
	instance         string
	clientID         string
	clientHost       string
	rebalanceTimeout int32 // in milliseconds; -1 if unknown
	sessionTimeout   int32 // in milliseconds
	metadata         []byte
	assignment       []byte
}

// classicVersion is the version that Troupe writes. Like Kafka, Troupe writes the highest version that still has Kafka's
// older encoding, without varints and tagged fields.
const (
	classicVersion        int16 = 3
	highestClassicVersion int16 = 4
)

func newClassicRecord(group wire.GroupID, v classicValue) Record {
	w := writer{}
	w.Int16(classicVersion)
	w.Text(v.protocolType)
	w.Int32(v.generation)
	w.Nullable(v.protocol)
	w.Nullable(v.leader)
	w.Int64(v.since)
	w.Array(len(v.members))
	for _, m := range v.members {
		w.Text(m.id)
		w.Nullable(m.instance)
		w.Text(m.clientID)
		w.Text(m.clientHost)
		w.Int32(m.rebalanceTimeout)
		w.Int32(m.sessionTimeout)
		w.Bytes(m.metadata)
		w.Bytes(m.assignment)
	}
	return w.record(classicRecord, group, "")
}

func readClassicValue(b []byte) (v classicValue, err error) {
	r := newReader(b, false)
	version := r.version(highestClassicVersion)
	r.Flexible = version >= 4
	v.protocolType = string(r.Text())
	v.generation = r.Int32()
	v.protocol = string(r.Text())
	v.leader = string(r.Text())
	v.since = -1
	if version >= 2 {
		v.since = r.Int64()
	}
	for range r.Array(4) {
		m := classicMemberEntry{rebalanceTimeout: -1}
		m.id = string(r.Text())
		if version >= 3 {
			m.instance = string(r.Text())
		}
		m.clientID = string(r.Text())
		m.clientHost = string(r.Text())
		if version >= 1 {
			m.rebalanceTimeout = r.Int32()
		}
		m.sessionTimeout = r.Int32()
		m.metadata = append([]byte(nil), r.Bytes()...)
		m.assignment = append([]byte(nil), r.Bytes()...)
		r.Tagged(nil)
		if r.Err != nil {
			return v, r.Err
		}
		v.members = append(v.members, m)
	}
	r.Tagged(nil)
	return v, r.Err
}

// value returns the record value of the present generation.
func (c *classicGroup) value() classicValue {
	v := classicValue{
		protocolType: c.protocolType,
		generation:   int32(c.generation),
		protocol:     c.protocol,
		leader:       string(c.leader),
		since:        c.stateSince.UnixMilli(),
	}
	if c.awaitsAssignments() {
		v.leader = ""
	}
	for _, m := range c.members {
		metadata, _ := m.metadata(c.protocol)
		v.members = append(v.members, classicMemberEntry{
			id:               string(m.id),
			instance:         m.instance,
			clientID:         m.clientID,
			clientHost:       m.clientHost,
			rebalanceTimeout: int32(m.rebalanceTimeout.Milliseconds()),
			sessionTimeout:   int32(m.sessionTimeout.Milliseconds()),
			metadata:         metadata,
			assignment:       m.assignment,
		})
	}
	return v
}

// replayClassic replays a record of a classic group. A tombstone removes the group.
func (g *Group) replayClassic(value []byte) error {
	if value == nil {
		g.classic = nil
		return nil
	}
	v, err := readClassicValue(value)
	if err != nil {
		return err
	}
	c := newClassicGroup(g)
	c.logged = true
	c.protocolType = v.protocolType
	c.generation = wire.GenerationID(v.generation)
	c.protocol = v.protocol
	c.leader = wire.MemberID(v.leader)
	if v.since >= 0 {
		c.stateSince = time.UnixMilli(v.since)
	}
	switch {
	case len(v.members) == 0:
	case v.leader == "":
		c.state = wire.GroupCompletingRebalance
	default:
		c.state = wire.GroupStable
	}
	for _, e := range v.members {
		m := &classicMember{
			id:               wire.MemberID(e.id),
			instance:         e.instance,
			clientID:         e.clientID,
			clientHost:       e.clientHost,
			sessionTimeout:   time.Duration(e.sessionTimeout) * time.Millisecond,
			rebalanceTimeout: time.Duration(e.rebalanceTimeout) * time.Millisecond,
			protocols:        []wire.GroupProtocol{{Name: v.protocol, Metadata: e.metadata}},
			assignment:       e.assignment,
			synced:           v.leader != "",
		}
		if e.rebalanceTimeout < 0 {
			m.rebalanceTimeout = m.sessionTimeout
		}
		c.members = append(c.members, m)
	}
	g.classic = c
	return nil
}

// Upper bounds for the total size of the fixed-size fields of a record, in bytes: the fields of the group, and the fields of
// each member.
const (
	classicHeadBytes  = 256
	classicEntryBytes = 32
)

// recordBytes returns an upper bound for the size of the group's record without assignments. It does not count the given
// member, which can be nil.
func (c *classicGroup) recordBytes(except *classicMember) int {
	size, leaderID := classicHeadBytes+len(c.group.id)+len(c.protocolType), 0
	for _, m := range c.members {
		if m != except {
			leaderID = max(leaderID, len(m.id)) // any member may become the leader
			size += classicEntryBytes + len(m.id) + len(m.instance) + len(m.clientID) + len(m.clientHost) + largestProtocolBytes(m.protocols)
		}
	}
	return size + leaderID
}

// assignmentBytes returns the size of the present assignments. The record contains them until the leader sends new
// ones.
func (c *classicGroup) assignmentBytes() (size int) {
	for _, m := range c.members {
		size += len(m.assignment)
	}
	return size
}

// joinBytes returns an upper bound for the size that a joining member adds to the record. The member's id counts twice,
// since the member may become the leader.
func joinBytes(q *wire.JoinGroup) int {
	const madeID = 64 // upper bound for the generated part of a member id, in bytes
	id := max(len(q.Member), madeID+min(max(len(q.Instance), len(q.ClientID)), maxNameBytes))
	return classicEntryBytes + 2*id + len(q.Instance) + len(q.ClientID) + len(q.ClientHost) + largestProtocolBytes(q.Protocols)
}

// largestProtocolBytes returns the size of the largest protocol with its name, since any protocol may be chosen.
func largestProtocolBytes(protocols []wire.GroupProtocol) (size int) {
	for _, p := range protocols {
		size = max(size, len(p.Name)+len(p.Metadata))
	}
	return size
}
