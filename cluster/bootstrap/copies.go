package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A copy of a broker's directories has the cluster id, the broker id and the addresses of the original. These rules keep
// the copy from harming the running cluster:
//
//	the copy is                            rule            result
//	started as it is                       FindOriginal    the copy does not start
//	given to "troupe cluster recover"      CheckRecovery   the command refuses
//	recovered nevertheless, and started    JudgeRecovery   the running brokers keep their metadata, and an operator decides

// SameSide reports whether two brokers belong to the same cluster and to the same recovery epoch.
func SameSide(a, b wire.Hello) bool {
	return a.ClusterID != "" && a.ClusterID == b.ClusterID && a.RecoveryEpoch == b.RecoveryEpoch
}

// Duplicates reports whether two processes run as the same broker, so that one of them uses a copy of the directories.
func Duplicates(a, b wire.Hello) bool {
	return SameSide(a, b) && a.Directory == b.Directory && a.Incarnation != b.Incarnation
}

// FindOriginal returns the address of a running process whose directories a starting broker has copied. It returns ""
// if no such process has answered. Then the broker has only moved, or starts at its old address.
func FindOriginal(self wire.Hello, answers []Answer) string {
	for _, a := range answers {
		if a.Err == nil && Duplicates(self, a.Hello) {
			return a.Address
		}
	}
	return ""
}

// Refuses reports whether a broker has refused the recovery that another broker belongs to.
func Refuses(original, recovered wire.Hello) bool {
	r := original.Refused
	return original.ClusterID == recovered.ClusterID && r.Epoch > original.RecoveryEpoch &&
		r.Epoch == recovered.RecoveryEpoch && r.At.Equal(recovered.RecoveredAt)
}

// Local converts a time in the Hello to the clock of this process. So the rules work even if the clocks of two machines
// differ. The zero time stays zero.
func (a Answer) Local(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return a.Received.Add(t.Sub(a.Hello.Clock))
}

// InheritQuorum returns the earliest time at which a running broker of this side had a quorum, or the zero time. A
// starting broker takes this time as its own Hello.QuorumFrom. So the time survives a rolling restart.
func InheritQuorum(self wire.Hello, answers []Answer) (from time.Time) {
	for _, a := range answers {
		if a.Err != nil || !SameSide(self, a.Hello) || a.Hello.QuorumFrom.IsZero() {
			continue
		}
		if t := a.Local(a.Hello.QuorumFrom); from.IsZero() || t.Before(from) {
			from = t
		}
	}
	return from
}

// Verdict is what a broker does when it meets a recovery of its cluster.
type Verdict int

// The verdicts.
const (
	JoinRecovery   Verdict = iota // the broker gives up its metadata, and joins the recovered cluster
	RefuseRecovery                // the broker keeps its metadata, and an operator must decide
	AwaitQuorum                   // the broker asks again, because its side may be about to elect a controller
)

// Meeting is what a broker knows when it meets a broker of its cluster with a higher recovery epoch.
type Meeting struct {
	Self      Answer          // Hello of this broker
	Recovered Answer          // Hello of the other broker
	Since     time.Time       // when the two first met; replaces the time of the recovery if the other broker does not know it
	Others    []Answer        // answers from all other addresses that this broker knows
	Voters    []wire.BrokerID // voters of this broker's metadata log; empty if it does not know them yet
}

// longQuorum is the time after which brokers no longer count as just returned. They may have acknowledged much since, and
// may have had a quorum at the recovery, before a restart of all brokers.
const longQuorum = 10 * time.Minute

// JudgeRecovery decides whether a broker joins a recovery of its cluster. A recovery is for a cluster that has lost its
// quorum. So the broker refuses the recovery if its side has had a quorum both before and after the recovery, without a
// stop of all brokers in between. It also refuses if its side has had a quorum for longQuorum and until after the recovery.
// The evidence of any broker of this side counts, and so does an earlier refusal.
func JudgeRecovery(m Meeting) Verdict {
	at := m.Recovered.Local(m.Recovered.Hello.RecoveredAt)
	if at.IsZero() || at.After(m.Since) {
		at = m.Since
	}
	ranBefore := false
	running := make(map[wire.BrokerID]bool)
	for _, a := range append([]Answer{m.Self}, m.Others...) {
		if a.Err != nil || !SameSide(m.Self.Hello, a.Hello) {
			continue
		}
		from, until := a.Local(a.Hello.QuorumFrom), a.Local(a.Hello.QuorumUntil)
		before := !from.IsZero() && from.Before(at)
		long := !from.IsZero() && until.Sub(from) >= longQuorum
		if Refuses(a.Hello, m.Recovered.Hello) || (before || long) && until.After(at) {
			return RefuseRecovery
		}
		ranBefore = ranBefore || before
		running[a.Hello.Broker] = true
	}
	if ranBefore && (len(m.Voters) == 0 || isMajority(among(m.Voters, running), m.Voters)) {
		return AwaitQuorum
	}
	return JoinRecovery
}

// among returns the voters that are in a set.
func among(voters []wire.BrokerID, set map[wire.BrokerID]bool) []wire.BrokerID {
	return slices.DeleteFunc(slices.Clone(voters), func(id wire.BrokerID) bool { return !set[id] })
}

func isMajority(some, all []wire.BrokerID) bool { return 2*len(some) > len(all) }

// recentQuorum is the time after the last answer of a controller in which a broker counts as having a quorum.
const recentQuorum = 2 * time.Second

// CheckRecovery returns an error if a stopped broker must not recover its cluster, because the cluster still runs. The
// parameter self describes the stopped broker, and members has the addresses that it knows. A broker that requires a
// certificate cannot be identified, so it counts as the broker that is known at its address.
func CheckRecovery(self wire.Hello, voters []wire.BrokerID, members []wire.Member, answers []Answer) error {
	const remedy = `; to use a copy of the directories as a separate cluster, add --new-cluster`
	running := make(map[wire.BrokerID]bool)
	var addresses []string
	var other error
	for _, a := range answers {
		id := a.Hello.Broker
		switch known := slices.IndexFunc(members, func(m wire.Member) bool { return m.Address == a.Address }); {
		case a.Secured && known >= 0:
			id = members[known].Broker
		case a.Err != nil || a.Hello.ClusterID != self.ClusterID || Refuses(self, a.Hello):
			continue
		case a.Hello.RecoveryEpoch > self.RecoveryEpoch:
			other = fmt.Errorf("the cluster was already recovered, and the broker at %s belongs to it: start this broker with --join %[1]s", a.Address)
			continue
		case a.Hello.RecoveryEpoch < self.RecoveryEpoch:
			continue
		case !a.Hello.QuorumUntil.IsZero() && a.Hello.Clock.Sub(a.Hello.QuorumUntil) < recentQuorum: // the voters may have changed
			other = fmt.Errorf("the cluster needs no recovery: the broker at %s has a controller", a.Address)
		}
		if slices.Contains(voters, id) && !running[id] {
			running[id], addresses = true, append(addresses, a.Address)
		}
	}
	switch {
	case isMajority(among(voters, running), voters):
		return fmt.Errorf("the cluster needs no recovery: %d of its %d voters answer (%s); if these brokers have lost their metadata, stop them first"+remedy,
			len(addresses), len(voters), strings.Join(addresses, ", "))
	case other != nil:
		return errors.New(other.Error() + remedy)
	}
	return nil
}
