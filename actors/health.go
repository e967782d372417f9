package actors

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// maxReasons is the maximum number of reasons in ClusterHealth.Reasons. If there are more, a further element says how many reasons were left out.
const maxReasons = 10

// The kinds of reasons, in the order of ClusterHealth.Reasons. A reason says why a cluster is not healthy, or why it would not
// survive the failure of a broker. Warnings do not make the cluster unhealthy.
const (
	becauseOfBrokers = iota
	becauseOffline
	becauseDamaged
	becauseNotRedundant
	becauseBehind
	becauseWarned
	reasonKinds
)

// health builds a wire.ClusterHealth.
type health struct {
	wire.ClusterHealth

	limited bool // limitLosses has set MayLose
	found   [reasonKinds][]string
	advice  [reasonKinds]string // what to do about the first reason of each kind
	more    [reasonKinds]int    // number of reasons that found has no room for

	unreachable   []wire.BrokerID
	hasController bool
	image         *metadata.Local
}

// healthOf returns the health of a cluster. The cluster is healthy if every partition has a leader and all its replicas
// in sync. In addition, there must be a controller, all voters of the metadata log must answer, and no change of the
// voters may be under way. No replica may be damaged, and no broker may be unreachable or report a problem such as a full
// disk.
//
// MayLose is the number of broker failures that every partition and the metadata log survive. A partition needs
// min.insync.replicas replicas in sync, and the metadata log needs a majority of its voters.
func healthOf(image *metadata.Local, described *wire.ClusterDescription) wire.ClusterHealth {
	h := health{ClusterHealth: wire.ClusterHealth{Healthy: true}, hasController: described.Quorum.Leader != wire.NoBroker, image: image}
	h.checkController(&described.Quorum)
	for _, blocker := range described.Blockers {
		h.warn("replicas cannot move: %s", blocker)
	}
	for i := range described.Brokers {
		h.addTroubles(&described.Brokers[i]) // first, because a disk can be the cause of the other reasons
	}
	for _, b := range image.Brokers() {
		if b.Fenced {
			kind := becauseWarned
			for range image.Hosted(b.ID) {
				kind = becauseOfBrokers // the broker has replicas, which are not in sync now
				break
			}
			h.add(kind, "broker %d is fenced: it is not running, cannot be reached, is still starting, or has a disk that does not respond", b.ID)
			h.adviseRestart(kind, b.ID)
		}
	}
	for i := range described.Brokers {
		h.checkReachable(&described.Brokers[i], image.Self)
		for _, warning := range described.Brokers[i].Concerns.Warnings().Sentences() {
			h.warn("broker %d: %s", described.Brokers[i].ID, warning)
		}
	}
	h.checkQuorum(&described.Quorum)
	racks := newRackLosses(image.Brokers())
	for _, name := range image.TopicNames() {
		topic, ok := image.Topic(name)
		if !ok {
			continue
		}
		needed := 1
		if cfg, ok := image.TopicConfig(topic.ID); ok {
			needed = max(cfg.MinISR, 1)
		}
		for n := range topic.Partitions {
			if image.Unfilled(topic.ID, n) {
				h.addRestoring(name, n)
			} else if p, ok := image.Partition(topic.ID, n); ok {
				h.checkPartition(name, n, &p, needed)
				if !p.Unavailable() && image.TierDoubted(topic.ID, n) {
					h.addDoubted(name, n)
				}
				for _, id := range p.Offline {
					if image.LacksDirectory(wire.TopicPartition{Topic: topic.ID, Partition: n}, id) {
						h.add(becauseDamaged, "%s/%d waits for the right disk of broker %d, on which its log directory is missing or offline", name, n, id)
					}
				}
				racks.addPartition(name, n, &p, needed)
			}
		}
	}
	for damaged := range image.DamagedReplicas() {
		topic, _ := image.Topic(damaged.Topic)
		if image.AwaitsDisk(wire.TopicPartition{Topic: topic.ID, Partition: damaged.Partition}, damaged.Broker) {
			h.addWrongDisk(damaged)
		} else {
			h.addDamage(damaged)
		}
	}
	h.checkRacks(racks, &described.Quorum)
	h.MayLose = max(h.MayLose, 0)
	h.Reasons, h.Warnings = h.reasons(), h.warnings()
	for kind, reasons := range h.found {
		if len(reasons) > 0 {
			h.Advice = h.advice[kind]
			break
		}
	}
	return h.ClusterHealth
}

// advise says what to do about a reason, unless there is advice about an earlier reason of the same kind.
func (h *health) advise(kind int, format string, args ...any) {
	if h.advice[kind] == "" {
		h.advice[kind] = fmt.Sprintf(format, args...)
	}
}

// adviseRestart adds the advice to start a broker again.
func (h *health) adviseRestart(kind int, broker wire.BrokerID) {
	if h.advice[kind] != "" {
		return // ValidateRemoval visits all partitions of the broker
	}
	advice, command := explain.LostBroker(broker, h.hasController, h.image.ValidateRemoval(broker))
	h.advise(kind, "start broker %d again, or look into its log for the cause; if it is lost for good, %s: %s", broker, advice, command)
}

// reasons returns at most maxReasons reasons, the most important ones first. If it leaves out reasons, a further element says
// how many.
func (h *health) reasons() (reasons []string) {
	all := 0
	for kind, found := range h.found {
		reasons, all = append(reasons, found...), all+len(found)+h.more[kind]
	}
	if all > maxReasons {
		reasons = append(reasons[:maxReasons], fmt.Sprintf("... and %d more", all-maxReasons))
	}
	return reasons
}

// warn adds a warning: a finding that changes neither Healthy nor MayLose. The sentence should say what to do.
func (h *health) warn(format string, args ...any) { h.add(becauseWarned, format, args...) }

// warnings returns at most maxReasons warnings. If it leaves out warnings, a further element says how many.
func (h *health) warnings() []string {
	warnings := slices.Clone(h.found[becauseWarned])
	if more := h.more[becauseWarned]; more > 0 {
		warnings = append(warnings, fmt.Sprintf("... and %d more", more))
	}
	return warnings
}

// checkController checks that the cluster has a controller.
func (h *health) checkController(q *wire.Quorum) {
	if q.Leader == wire.NoBroker || len(q.Voters) == 0 {
		h.Healthy, h.MayLose, h.limited = false, 0, true
		h.add(becauseOfBrokers,
			"no controller can be reached: start the brokers that vote on the metadata log; "+
				"if most of them are lost, see troupe cluster recover --help")
	}
}

// checkReachable checks that broker b is reachable from this broker, whose id is self, and that b reaches the others.
func (h *health) checkReachable(b *wire.ClusterBroker, self wire.BrokerID) {
	if b.Standing == wire.BrokerUnreachable {
		h.Healthy, h.unreachable = false, append(h.unreachable, b.ID)
		h.add(becauseOfBrokers, "broker %d is unreachable: it is not running, or broker %d has no connection to it", b.ID, self)
		h.adviseRestart(becauseOfBrokers, b.ID)
	}
	if b.Standing != wire.BrokerFenced && b.LacksLink() { // two such brokers can neither elect each other nor replicate
		h.limitLosses(0, "broker %d cannot reach all other brokers", b.ID)
	}
}

// addTroubles adds a reason for each problem that a broker has reported, such as a full disk.
func (h *health) addTroubles(b *wire.ClusterBroker) {
	for _, trouble := range b.Concerns.Troubles() {
		h.Healthy = false
		h.add(becauseOfBrokers, "broker %d: %s", b.ID, trouble.Sentence())
		h.advise(becauseOfBrokers, "%s", explain.TroubleAdvice(b.ID, trouble.Kind))
	}
}

func (h *health) addWrongDisk(d metadata.DamagedReplica) {
	h.Healthy = false
	h.add(becauseDamaged, "%s/%d waits for the right disk of broker %d, which has started with a former disk or an older copy",
		d.Topic, d.Partition, d.Broker)
}

func (h *health) addDamage(d metadata.DamagedReplica) {
	h.Healthy = false
	if d.Condition == metadata.ReplicaRefilling {
		h.add(becauseDamaged, "%s/%d on broker %d lacks records that it had confirmed, because its files were damaged, missing or older: "+
			"that replica copies the records from the leader again", d.Topic, d.Partition, d.Broker)
		return
	}
	h.add(becauseDamaged, "%s/%d is damaged on broker %d: it is repaired once enough other replicas are in sync; troupe log verify shows the damaged records",
		d.Topic, d.Partition, d.Broker)
}

func (h *health) checkQuorum(q *wire.Quorum) {
	voting := 0
	for _, v := range q.Voters {
		if slices.Contains(h.unreachable, v.Broker) {
			continue // checkReachable has added the reason
		}
		if v.Answers() {
			voting++
			continue
		}
		h.Healthy = false
		if v.Broker == wire.NoBroker {
			h.add(becauseOfBrokers,
				"a voter of the metadata log no longer exists, because its broker was removed or has got a new log: "+
					"the controller will replace this voter")
		} else {
			h.add(becauseOfBrokers, "a voter of the metadata log, on broker %d, has failed to answer or to store entries for %s",
				v.Broker, v.Silent.Round(time.Second))
			h.adviseRestart(becauseOfBrokers, v.Broker)
		}
	}
	if q.Changing {
		h.Healthy = false
		h.limitLosses(0, "the voters of the metadata log are being changed")
	}
	if len(q.Voters) < 3 {
		h.limitLosses(voting-(len(q.Voters)/2+1), "the metadata log has %d %s, and gets three once the cluster has three brokers",
			len(q.Voters), nounFor(len(q.Voters), "voter", "voters"))
		h.advise(becauseNotRedundant, "to survive a failure, run three brokers, and create topics with three replicas")
	} else {
		h.limitLosses(voting-(len(q.Voters)/2+1), "%d of %d voters of the metadata log answer", voting, len(q.Voters))
	}
}

// addRestoring counts a partition that has no leader because its replicas are being filled from a backup.
func (h *health) addRestoring(topic string, number int32) {
	h.Healthy, h.Offline = false, h.Offline+1
	h.add(becauseOffline, "%s/%d is being restored", topic, number)
	h.advise(becauseOffline, "\"troupe backup status\" shows how far the restore has come")
}

// addDoubted counts a tiered partition whose leader serves no clients yet after a recovery of the cluster.
func (h *health) addDoubted(topic string, number int32) {
	h.Healthy, h.Offline = false, h.Offline+1
	h.add(becauseOffline, "%s/%d cannot be used until its leader has compared the recovered metadata with tiered storage", topic, number)
	h.advise(becauseOffline, "if this lasts, see why: troupe explain partition %s %d", topic, number)
}

func (h *health) checkPartition(topic string, number int32, p *wire.Partition, needed int) {
	needed = min(needed, max(len(p.Replicas), 1))
	if p.Unavailable() {
		h.Healthy, h.Offline = false, h.Offline+1
		switch {
		case p.Leader == wire.NoBroker:
			h.add(becauseOffline, "%s/%d has no leader", topic, number)
			h.advise(becauseOffline, "start a broker that has a complete replica of %s/%d: one of %v", topic, number, p.Replicas)
		case slices.Contains(p.Offline, p.Leader):
			h.add(becauseOffline, "%s/%d is led by broker %d, which is unreachable", topic, number, p.Leader)
			h.advise(becauseOffline, "start broker %d again, or restore its network", p.Leader)
		default:
			h.add(becauseOffline,
				"%s/%d cannot be used: a replica in its ISR is unreachable, "+
					"and there is no controller to remove it from the ISR", topic, number)
		}
	}
	inSync := p.InSync()
	if p.UnderReplicated() {
		h.Healthy, h.UnderReplicated = false, h.UnderReplicated+1
		h.add(becauseBehind, "%s/%d has %d of %d replicas in sync", topic, number, inSync, len(p.Replicas)-len(p.Adding))
		h.advise(becauseBehind, "wait: the replicas copy the records that they lack; if this lasts, look into the logs of their brokers")
	}
	h.limitLosses(inSync-needed, "%s/%d needs %d %s in sync and has %d", topic, number, needed, nounFor(needed, "replica", "replicas"), inSync)
	if inSync <= needed && len(p.Replicas) <= needed && h.advice[becauseNotRedundant] == "" {
		h.adviseReplicas(topic, max(needed+1, 3))
	}
}

// adviseReplicas adds the advice to give a topic that many replicas, on the brokers that can take them.
func (h *health) adviseReplicas(topic string, replicas int) {
	var ids []string
	for _, b := range h.image.Brokers() {
		if r, _ := h.image.Registration(b.ID); standingOf(h.image, &r) == wire.BrokerOnline {
			ids = append(ids, fmt.Sprint(b.ID))
		}
	}
	if len(ids) < replicas {
		h.advise(becauseNotRedundant, "run %d brokers and give topic %s as many replicas, or keep its min.insync.replicas below its replicas", replicas, topic)
		return
	}
	h.advise(becauseNotRedundant, "give topic %s more replicas: troupe topic reassign %s --brokers %s --replication-factor %d",
		topic, topic, strings.Join(ids, ","), replicas)
}

// limitLosses lowers MayLose to n. The first time that n is 0 or less, it also adds the reason.
func (h *health) limitLosses(n int, format string, args ...any) {
	if h.limited && n >= h.MayLose {
		return
	}
	if n <= 0 && (!h.limited || h.MayLose > 0) {
		h.add(becauseNotRedundant, "the failure of one broker can interrupt the cluster: "+format, args...)
	}
	h.MayLose, h.limited = n, true
}

func (h *health) add(kind int, format string, args ...any) {
	if len(h.found[kind]) == maxReasons {
		h.more[kind]++
		return
	}
	h.found[kind] = append(h.found[kind], fmt.Sprintf(format, args...))
}

// nounFor returns the form of a noun that follows the number n.
func nounFor(n int, singular, plural string) string {
	if n == 1 {
		return singular
	}
	return plural
}
