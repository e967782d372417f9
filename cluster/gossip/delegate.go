package gossip

import (
	"fmt"
	"log/slog"

	"github.com/hashicorp/memberlist"
)

// delegate implements memberlist's callbacks. Memberlist calls them with its lock held, so the events are in order.
type delegate struct {
	clusterID string
	self      string // memberlist name of this process
	own       Member // this process
	meta      []byte
	notify    func(Event)
	others    *memberTable
	log       *slog.Logger
}

// NodeMeta returns the metadata of this process.
func (d *delegate) NodeMeta(int) []byte { return d.meta }

// The next four callbacks do nothing. They are for messages of the application, which Troupe sends on the links between
// brokers instead.

// NotifyMsg implements memberlist.Delegate.
func (d *delegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState([]byte, bool) {}

// NotifyAlive rejects a process of another cluster or recovery epoch, and a duplicate of a member.
func (d *delegate) NotifyAlive(node *memberlist.Node) error {
	m, err := d.memberOfCluster(node)
	if err != nil || node.Name == d.self {
		return err
	}
	if m.RecoveryEpoch != d.own.RecoveryEpoch {
		d.notify(MemberRejected{m})
		return fmt.Errorf("process is in recovery epoch %d", m.RecoveryEpoch)
	}
	return d.rejectDuplicate(m)
}

// NotifyMerge rejects the member list of another process if the list has a member of another cluster, or a running
// duplicate of a member. It leaves other recovery epochs to NotifyAlive, because older versions mix them in one list.
func (d *delegate) NotifyMerge(nodes []*memberlist.Node) error {
	var rejected error
	for _, node := range nodes { // without an early end, so that a duplicate of this process is always reported
		m, err := d.memberOfCluster(node)
		running := node.State == memberlist.StateAlive || node.State == memberlist.StateSuspect
		if err == nil && running && node.Name != d.self && m.RecoveryEpoch == d.own.RecoveryEpoch {
			err = d.rejectDuplicate(m)
		}
		if err != nil {
			rejected = fmt.Errorf("reject member list with %.100q: %w", node.Name, err)
		}
	}
	return rejected
}

// memberOfCluster decodes a process, and returns an error if it belongs to another cluster.
func (d *delegate) memberOfCluster(node *memberlist.Node) (Member, error) {
	m, clusterID, err := memberOf(node)
	if err == nil && clusterID != d.clusterID {
		err = fmt.Errorf("process belongs to cluster %s", clusterID)
	}
	return m, err
}

// rejectDuplicate returns an error if this process or a member has the directory of m at another address.
func (d *delegate) rejectDuplicate(m Member) error {
	present, found := d.own, true
	if m.Directory != d.own.Directory {
		present, found = d.others.withDirectory(m.Directory)
	}
	if !found || present.Address == m.Address {
		return nil
	}
	d.notify(MemberRejected{m})
	return fmt.Errorf("broker %d runs at %s with the same directory", present.Broker, present.Address)
}

// NotifyConflict logs that two addresses announce the same member name. This should never happen, because the name contains
// a random number that each process chooses at its start.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.log.Warn("two addresses announce the same process", "name", existing.Name, "address", existing.Address(), "other", other.Address())
}

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(node *memberlist.Node) {
	d.notePresent(node, func(m Member) Event { return MemberJoined{m} })
}

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(node *memberlist.Node) {
	d.notePresent(node, func(m Member) Event { return MemberUpdated{m} })
}

// NotifyLeave implements memberlist.EventDelegate.
func (d *delegate) NotifyLeave(node *memberlist.Node) {
	if m, other := d.otherMember(node); other {
		d.others.remove(node.Name)
		d.notify(MemberFailed{m})
	}
}

func (d *delegate) notePresent(node *memberlist.Node, event func(Member) Event) {
	if m, other := d.otherMember(node); other {
		d.others.put(node.Name, memberEntry{m, node.Address()})
		d.notify(event(m))
	}
}

// otherMember returns the member that a node describes, unless it is this process.
func (d *delegate) otherMember(node *memberlist.Node) (m Member, other bool) {
	if node.Name == d.self {
		return Member{}, false
	}
	m, _, err := memberOf(node)
	return m, err == nil
}
