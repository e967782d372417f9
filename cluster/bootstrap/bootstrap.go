// Package bootstrap decides how a starting broker finds its cluster. The broker founds a cluster, joins one, returns to its
// own cluster, waits, or refuses to start. Operators need not assign broker ids or format disks, as they must with Kafka.
// Brokers that should form one cluster never create two, and two clusters never merge.
//
//	Does this broker have a cluster?  -- yes -->  Return to that cluster. If the cluster was recovered
//	                                              without this broker, replace the broker's metadata.
//	       | no (blank)
//	Does this broker have a --join list?  -- no  -->  Create a cluster.
//	       | yes
//	Does a broker on the list have a cluster?  -- yes -->  Join that cluster.
//	       | no
//	Does the list name a port that is not for brokers?  -- yes -->  Wait, and report the right port.
//	       | no
//	Is this broker's address on the list?  -- no  -->  Wait until a broker on the list has a cluster.
//	       | yes
//	Is this address the smallest?  -- no -->  Wait until the broker with the smallest address has a cluster.
//	       | yes
//	Are all other brokers blank, with the same list?  -- yes -->  Create a cluster.
//	                                                  -- no  -->  Wait.
//
// The smallest address is the first one in alphabetical order. Only the broker with this address can create a cluster for
// its list, and only after all other brokers have answered. If their lists differ, the brokers wait and report the
// difference. The founder starts as the only voter of the metadata log, and adds the other voters by entries of this log.
// So brokers cannot start with different sets of voters.
//
// Two risks remain:
//
//   - A blank broker without --join founds a cluster, even if it has lost its disk and its old cluster still exists.
//     DecideClaim sends the broker back to the old cluster, unless the new cluster is in use already.
//   - If all brokers on the list lose their disks at the same time, they create a new cluster. No rule can detect that. A
//     list of three or more brokers, given to every broker, makes this unlikely.
//
// The file copies.go has the rules that protect a running cluster from copies of its directories.
//
// The functions are pure: package node contacts the addresses, calls Decide, and performs the decision.
//
// DESIGN.md explains the design.
package bootstrap

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Self is what a starting broker knows about itself.
type Self struct {
	ClusterID     string // "" if its directories are blank
	RecoveryEpoch uint64 // how often the cluster was recovered, as far as the broker knows
	Founding      bool   // the broker is blank, but was founding a cluster when it stopped
	Directory     string
	Incarnation   wire.Incarnation
	Join          []string // addresses of --join, as typed by the operator
}

// Answer is the result of contacting one address of the --join list: a Hello or an error.
type Answer struct {
	Address string // as typed by the operator
	// Own is true if the address seems to belong to this process: it is the advertised address, or an address of this
	// machine with the port of this process.
	Own      bool
	Err      error // reason why no broker sent a Hello; nil if one did
	Hello    wire.Hello
	Received time.Time // when the Hello arrived, on the clock of this process
	// Secured is true if the address has no Hello for this process, because the broker there requires a certificate.
	Secured bool
}

// AtWrongPort reports whether the address has a port that is not for brokers, such as the port for clients. Then Err names
// the right port.
func (a Answer) AtWrongPort() bool { return errors.Is(a.Err, wire.MismatchedEndpointType) }

// Action is the next action of a starting broker.
type Action int

// The actions.
const (
	Wait      Action = iota // wait, and then contact the addresses again
	Found                   // create a new cluster
	Join                    // join the cluster Decision.ClusterID through one of the addresses in Decision.At
	Return                  // return to the broker's own cluster
	StartOver               // return to the broker's own cluster, and replace the metadata by that of the recovered cluster
	Refuse                  // refuse to start
)

// Decision is the next action and its reason.
type Decision struct {
	Action    Action
	ClusterID string   // for Join
	At        []string // for Join: addresses of brokers of that cluster
	Foreign   []string // for Return and StartOver: addresses of another cluster, which must not be used
	Why       string   // for Wait and Refuse: reason, for operators
	Mistake   bool     // for Wait: an operator must correct the configuration

	RecoveryEpoch uint64 // for Join and StartOver: recovery epoch of the cluster
}

// Decide returns the next action of a broker, given the answers from all addresses of its list.
func Decide(self Self, answers []Answer) Decision {
	switch {
	case self.ClusterID != "":
		return decideReturn(self, answers)
	case self.Founding, len(self.Join) == 0:
		return Decision{Action: Found}
	}
	if d, decided := decideJoin(self, answers); decided {
		return d
	}
	if i := slices.IndexFunc(answers, Answer.AtWrongPort); i >= 0 {
		return Decision{Mistake: true, Why: fmt.Sprintf("cannot join %s: %s", answers[i].Address, wire.Sentence(answers[i].Err))}
	}
	if !slices.ContainsFunc(answers, self.isSelf) {
		return Decision{Why: "no broker on the --join list has a cluster yet, " +
			"and this broker cannot create one, because it is not on the list" + unreachableSuffix(answers)}
	}
	return decideFound(self, answers)
}

// isSelf reports whether an address belongs to this process. An answer from this process is not enough: the address may
// belong to a load balancer, and lead to another process later.
func (s Self) isSelf(a Answer) bool { return a.Own && s.isFrom(a) }

// isFrom reports whether this process sent the answer.
func (s Self) isFrom(a Answer) bool {
	return a.Err == nil && a.Hello.Incarnation == s.Incarnation && a.Hello.Directory == s.Directory
}

// LeftBehind reports whether this broker missed a recovery of its cluster, according to the Hello of another broker. The
// recovered cluster has other metadata than this broker.
func (s Self) LeftBehind(other wire.Hello) bool {
	return s.ClusterID != "" && s.ClusterID == other.ClusterID && s.RecoveryEpoch < other.RecoveryEpoch
}

// decideReturn decides for a broker that has a cluster. The broker returns to this cluster, but refuses to start if all other
// brokers on its list belong to another cluster.
func decideReturn(self Self, answers []Answer) Decision {
	d := Decision{Action: Return}
	others, foreignID := 0, ""
	for _, a := range answers {
		if self.isFrom(a) {
			continue
		}
		others++
		if a.Err == nil && a.Hello.ClusterID != "" && a.Hello.ClusterID != self.ClusterID {
			d.Foreign = append(d.Foreign, a.Address)
			foreignID = a.Hello.ClusterID
		}
		if a.Err == nil && self.LeftBehind(a.Hello) {
			d.Action, d.RecoveryEpoch = StartOver, max(d.RecoveryEpoch, a.Hello.RecoveryEpoch)
		}
	}
	if others > 0 && len(d.Foreign) == others {
		return Decision{Action: Refuse, Why: fmt.Sprintf(
			"this broker belongs to cluster %s, but the brokers of --join (%s) belong to cluster %s: correct --join, or use another data directory",
			self.ClusterID, strings.Join(d.Foreign, ", "), foreignID)}
	}
	return d
}

// decideJoin decides for a blank broker. If a broker on the list has a cluster, the blank broker joins this cluster,
// through the brokers that know the cluster's latest recovery. It ignores a recovery that a broker on the list has
// refused. Without a cluster on the list, decideJoin returns false.
func decideJoin(self Self, answers []Answer) (d Decision, decided bool) {
	d = Decision{Action: Join}
	for _, a := range answers {
		switch {
		case a.Err != nil || a.Hello.ClusterID == "" || self.isFrom(a):
			continue
		case slices.ContainsFunc(answers, func(other Answer) bool { return Refuses(other.Hello, a.Hello) }):
			continue
		case d.ClusterID != "" && d.ClusterID != a.Hello.ClusterID:
			return Decision{Action: Refuse, Why: fmt.Sprintf(
				"%s belongs to cluster %s, but %s belongs to cluster %s: a broker can join only one cluster; correct --join",
				d.At[0], d.ClusterID, a.Address, a.Hello.ClusterID)}, true
		}
		if a.Hello.RecoveryEpoch > d.RecoveryEpoch {
			d.RecoveryEpoch, d.At = a.Hello.RecoveryEpoch, nil
		}
		d.ClusterID = a.Hello.ClusterID
		if a.Hello.RecoveryEpoch == d.RecoveryEpoch {
			d.At = append(d.At, a.Address)
		}
	}
	return d, d.ClusterID != ""
}

// decideFound decides for a blank broker that is on its list, while no broker on the list has a cluster.
func decideFound(self Self, answers []Answer) Decision {
	hash := SeedHash(self.Join)
	first := slices.MinFunc(answers, func(a, b Answer) int { return strings.Compare(a.Address, b.Address) })
	for _, a := range answers {
		switch {
		case self.isSelf(a):
		case a.Err != nil:
			return Decision{Why: "not all brokers on the --join list have started" + unreachableSuffix(answers)}
		case self.isFrom(a):
			return Decision{Mistake: true, Why: fmt.Sprintf("%s leads to this broker but is not its address: list each broker's own address", a.Address)}
		case a.Hello.Seeds != hash:
			return Decision{Mistake: true, Why: fmt.Sprintf(
				"the broker at %s has another --join list than this broker: give all brokers the same addresses in --join, "+
					"and the same controllers in server.properties, because their addresses are added to --join", a.Address)}
		}
	}
	if !self.isSelf(first) {
		return Decision{Why: fmt.Sprintf("waiting for %s, the smallest address of the --join list, to create the cluster", first.Address)}
	}
	return Decision{Action: Found}
}

// unreachableSuffix returns the end of the text in Decision.Why: the addresses that did not answer. It returns "" if
// all have answered.
func unreachableSuffix(answers []Answer) string {
	var missing []string
	for _, a := range answers {
		if a.Err != nil {
			missing = append(missing, a.Address)
		}
	}
	if len(missing) == 0 {
		return ""
	}
	return "; no answer from " + strings.Join(missing, ", ")
}

// SeedHash returns a hash of the addresses of --join, which does not depend on their order. It uses the host names as typed,
// because their IP addresses may change. The hash is 0 only for an empty list.
func SeedHash(join []string) uint64 {
	if len(join) == 0 {
		return 0
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(join)))
	sum := sha256.Sum256([]byte(strings.Join(sorted, "\n")))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// IsTemporary reports whether the broker should repeat a registration that the controller has rejected. For example, a
// broker that replaces another broker must wait until the controller has fenced the old one.
func IsTemporary(refusal error) bool {
	return wire.Code(refusal).Retriable() || errors.Is(refusal, wire.DuplicateBrokerRegistration) || errors.Is(refusal, wire.NotController)
}

// Reaction is what a broker does when another cluster claims the broker as a member.
type Reaction int

// The reactions.
const (
	Unclaimed Reaction = iota // there is no conflict: the broker belongs to the claiming cluster, or to none yet
	Yield                     // the broker leaves its own unused cluster and joins the claiming one
	Contest                   // the broker stays in its own cluster, which is in use; an operator must decide
)

// DecideClaim returns the reaction of a broker that another cluster claims as a member. For example, a broker has lost its
// disk, and has founded a new cluster because it was started without --join. The old cluster still knows the address of the broker, and
// claims the broker. The broker leaves the new cluster if this cluster has no other broker and no topic. The caller passes the id of the
// broker's own cluster, the id of the claiming cluster, and the numbers of brokers and topics in the broker's own cluster.
func DecideClaim(own, claimant string, brokers, topics int) Reaction {
	switch {
	case own == "" || claimant == "" || own == claimant:
		return Unclaimed
	case brokers == 1 && topics == 0:
		return Yield
	}
	return Contest
}
