package group

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Limits on the protocols of members. A member sends its metadata once for each protocol that it supports. Kafka's Java
// consumer supports two by default: range and cooperative-sticky.
const (
	maxProtocols     = 64
	maxProtocolBytes = 32 << 20 // all members together
)

func protocolBytes(protocols []wire.GroupProtocol) (size int) {
	for _, p := range protocols {
		size += len(p.Name) + len(p.Metadata)
	}
	return size
}

// supports reports whether a joining member offers a protocol that all members of the group support.
func (c *classicGroup) supports(q *wire.JoinGroup) bool {
	if q.ProtocolType == "" || len(q.Protocols) == 0 {
		return false
	}
	if len(c.members) == 0 {
		return true
	}
	if q.ProtocolType != c.protocolType {
		return false
	}
	return slices.ContainsFunc(q.Protocols, func(p wire.GroupProtocol) bool {
		return c.allSupport(p.Name, nil)
	})
}

// allSupport reports whether all members support a protocol. It ignores the member in the parameter "except", which can
// be nil.
func (c *classicGroup) allSupport(protocol string, except *classicMember) bool {
	for _, m := range c.members {
		if m != except && !m.supports(protocol) {
			return false
		}
	}
	return true
}

func (m *classicMember) supports(protocol string) bool {
	_, ok := m.metadata(protocol)
	return ok
}

// metadata returns the member's metadata for a protocol.
func (m *classicMember) metadata(protocol string) ([]byte, bool) {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata, true
		}
	}
	return nil, false
}

// hasSameProtocols reports whether a JoinGroup repeats the member's protocols and metadata.
func (m *classicMember) hasSameProtocols(q *wire.JoinGroup) bool {
	return slices.EqualFunc(m.protocols, q.Protocols, func(a, b wire.GroupProtocol) bool {
		return a.Name == b.Name && string(a.Metadata) == string(b.Metadata)
	})
}

// cloneProtocols copies the protocols of a request, whose slices may belong to a pooled frame buffer.
func cloneProtocols(protocols []wire.GroupProtocol) []wire.GroupProtocol {
	own := make([]wire.GroupProtocol, len(protocols))
	for i, p := range protocols {
		own[i] = wire.GroupProtocol{Name: p.Name, Metadata: slices.Clone(p.Metadata)}
	}
	return own
}

// chooseProtocol returns the protocol of the next generation. Each member votes for the protocol it prefers among
// those that all members support. If several protocols have the most votes, the group leader's preference decides.
func (c *classicGroup) chooseProtocol() string {
	votes := map[string]int{}
	for _, m := range c.members {
		for _, p := range m.protocols {
			if c.allSupport(p.Name, m) {
				votes[p.Name]++
				break
			}
		}
	}
	chosen := ""
	if leader := c.member(c.leader); leader != nil {
		for _, p := range leader.protocols {
			if votes[p.Name] > votes[chosen] {
				chosen = p.Name
			}
		}
	}
	return chosen
}
