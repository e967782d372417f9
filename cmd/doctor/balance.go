package doctor

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// A broker is overloaded if it has a fifth more than its share, and if the excess is at least minExcessBytes or
// minExcessReplicas. The planner begins to move earlier, so it has work for every broker that doctor names.
const (
	overloadDivisor   = 5
	minExcessBytes    = 1 << 30
	minExcessReplicas = 2
)

const allowAllMoves = "troupe cluster config set balance.mode=full"

// checkBalance names empty and overloaded brokers, and what keeps the cluster from balancing itself. All findings are
// advice: other rules find the stopped brokers and full disks that keep clients from working.
func checkBalance(b *wire.Balance) (findings []Finding) {
	for _, blocker := range b.Blockers {
		if blocker.Alarming {
			findings = append(findings, Finding{Subject: "balance", Problem: blocker.Why, Mend: "troupe cluster balance", Advice: true})
		}
	}
	uneven := unevenBrokers(b, emptyProblem)
	if len(uneven) == 0 { // an empty broker is the reason why the others have more than their shares
		uneven = unevenBrokers(b, overloadProblem)
	}
	findings = append(findings, uneven...)
	if !b.ModeSet && !b.NeedsUpgrade && len(b.Brokers) > 1 {
		findings = append(findings, Finding{
			Subject: "balance", Mend: allowAllMoves, Advice: true,
			Problem: "balance.mode is not set, as after an upgrade, so new brokers stay empty, and lost replicas are not rebuilt; " +
				"\"troupe cluster balance\" shows what would move, and balance.mode=off ends this advice",
		})
	}
	return findings
}

// unevenBrokers returns advice for each online broker for which the function problem returns a text.
func unevenBrokers(b *wire.Balance, problem func(*wire.BrokerShare) string) (findings []Finding) {
	cause, mend := "", "troupe cluster balance"
	switch {
	case b.NeedsUpgrade:
		cause, mend = "; the cluster cannot balance itself before the upgrade is finished", "troupe cluster finish-upgrade"
	case !b.Allows(wire.GoalShares):
		cause, mend = "; balance.mode is "+b.Mode, allowAllMoves
	case len(b.Running) > 0:
		cause, mend = "; the cluster is moving replicas", "troupe cluster balance --wait"
	case len(b.Next) == 0 && len(b.Pinned) > 0:
		cause = "; pinned topics do not move"
	}
	for i := range b.Brokers {
		s := &b.Brokers[i]
		if text := problem(s); text != "" && s.Standing == wire.BrokerOnline {
			findings = append(findings, Finding{Subject: fmt.Sprintf("broker %d", s.Broker), Problem: text + cause, Mend: mend, Advice: true})
		}
	}
	return findings
}

func emptyProblem(s *wire.BrokerShare) string {
	if s.Has.Replicas > 0 || s.Share.Replicas < minExcessReplicas {
		return ""
	}
	return fmt.Sprintf("the broker is empty, and its share is %d replicas", s.Share.Replicas)
}

func overloadProblem(s *wire.BrokerShare) string {
	bytes, replicas := s.Has.Bytes-s.Share.Bytes, s.Has.Replicas-s.Share.Replicas
	switch {
	case s.Share.Replicas == 0: // a cordoned broker has no share, but keeps its replicas
		return ""
	case bytes >= max(s.Share.Bytes/overloadDivisor, minExcessBytes):
		return fmt.Sprintf("the broker is overloaded: it has %d MB, and its share is %d MB", s.Has.Bytes>>20, s.Share.Bytes>>20)
	case replicas >= max(s.Share.Replicas/overloadDivisor, minExcessReplicas):
		return fmt.Sprintf("the broker is overloaded: it has %d replicas, and its share is %d", s.Has.Replicas, s.Share.Replicas)
	}
	return ""
}
