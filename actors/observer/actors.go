package observer

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/wire"
)

// This file lists the actors of all brokers. Each broker reads tables and atomic values, and sends no message to the listed
// actors. So listing works even while actors hang, and it does not delay the actors.

// Actors lists actors of the cluster. Brokers that do not answer in time are listed as missing. The caller must not change the
// list.
func (o *Observer) Actors(ctx context.Context, q *wire.ListActors) *wire.ActorList {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	brokers := slices.DeleteFunc(o.Sys.Image.Load().Brokers(), func(b wire.Broker) bool {
		return q.Broker != wire.NoBroker && q.Broker != b.ID
	})
	answers, missing := askAll(brokers, func(broker wire.Broker) (answer wire.ActorList, err error) {
		if broker.ID == o.Sys.Self {
			answer.Brokers = []wire.BrokerActors{o.actorsHere(q)}
		} else {
			err = o.call(ctx, broker, wire.KindListActors, q, &answer)
		}
		return answer, err
	})
	all := &wire.ActorList{Missing: missing}
	for i := range answers {
		all.Brokers = append(all.Brokers, answers[i].Brokers...)
	}
	return all
}

const (
	// actorsFresh is how long a broker reuses a list. During this time, browsers that show the same actors get the same list.
	actorsFresh = time.Second
	// maxActorLists is the maximum number of lists that a broker keeps. Browsers with different filters or pages need different
	// lists.
	maxActorLists = 16
)

// actorLists has the latest lists of this broker's actors, by request.
type actorLists struct {
	mu       sync.Mutex
	lists    map[wire.ListActors]wire.BrokerActors // immutable
	since    time.Time                             // when the oldest list was made
	failures int64                                 // System.Failures() when the oldest list was made
}

// actorsHere lists actors of this broker. The list can be a second old, but always includes the latest failures. The caller
// must not change the list.
func (o *Observer) actorsHere(q *wire.ListActors) wire.BrokerActors {
	a := &o.actors
	a.mu.Lock()
	defer a.mu.Unlock() // other requests wait until the list is complete, and then share it
	now, failures := o.Sys.Now(), o.Sys.Failures()
	if now.Sub(a.since) >= actorsFresh || failures != a.failures || len(a.lists) >= maxActorLists {
		a.lists, a.since, a.failures = make(map[wire.ListActors]wire.BrokerActors), now, failures
	}
	list, known := a.lists[*q]
	if !known {
		list = o.listActors(q)
		a.lists[*q] = list
	}
	return list
}

func (o *Observer) listActors(q *wire.ListActors) wire.BrokerActors {
	image, all := o.Sys.Image.Load(), o.Sys.Actors()
	nodes := make([]node, 0, len(all))
	for i := range all {
		if n := (node{Vitals: all[i]}); n.place(image, o.Partitions) {
			nodes = append(nodes, n)
		}
	}
	selected, matching := tree(nodes, q)
	list := wire.BrokerActors{Broker: o.Sys.Self, Chaos: o.Chaos, Matching: matching, Actors: make([]wire.ListedActor, len(selected))}
	for i, b := range selected {
		list.Actors[i] = wire.ListedActor{
			Name: b.name, Depth: b.depth, Does: o.does(b.node), Running: b.Running, Messages: b.Messages, Restarts: b.Restarts,
			Error: b.Error, FailedAt: b.FailedAt, Killable: b.Running && killable(b.name), LeftOut: b.leftOut,
		}
	}
	return list
}

// Values of node.minor: the order in which the list shows idle actors that have not failed.
const (
	orderBroker = iota
	orderController
	orderTopic
	orderReplica
	orderGroup
	orderOthers
	orderInternalTopic
	orderInternalReplica
	orderShard
)

// place sets the name under which operators see an actor, and the actor's place in the tree. The name has the topic's name
// instead of the topic id. place returns false if the topic was deleted.
func (n *node) place(image wire.View, partitions *replica.Partitions) bool {
	kind, below, _ := strings.Cut(n.Name, "/")
	n.name, n.minor = n.Name, orderOthers
	switch {
	case n.Name == "broker":
		n.minor = orderBroker
	case below == "":
		if kind == "controller" {
			n.parent, n.minor = "broker", orderController
		}
	case kind == "controller":
		n.name, _, _ = strings.Cut(n.Name, "$") // without the number that protoactor has added
		n.parent = "controller"
	case kind == "topic":
		id, _ := wire.ParseTopicID(below)
		topic, ok := image.TopicByID(id)
		if !ok {
			return false
		}
		n.name, n.parent, n.minor = "topic/"+topic.Name, "broker", orderTopic
		if topic.Internal {
			n.minor = orderInternalTopic
		}
	case kind == "replica":
		p := partitions.Find(partitionOf(below))
		if p == nil {
			return false
		}
		n.name, n.parent, n.minor = "replica/"+p.Topic+"/"+strconv.Itoa(int(p.TP.Partition)), "topic/"+p.Topic, orderReplica
		if wire.IsInternalTopic(p.Topic) {
			n.minor = orderInternalReplica
		}
	default:
		n.parent, n.minor = kind, orderShard
		if shard, group, ok := strings.Cut(below, "/"); ok {
			n.name, n.parent, n.minor = group, kind+"/"+shard, orderGroup
		}
	}
	return true
}

// partitionOf parses the result of wire.TopicPartition.String. If the name is invalid, the result names no partition.
func partitionOf(name string) (wire.TopicID, int32) {
	id, number, _ := strings.Cut(name, "/")
	topic, _ := wire.ParseTopicID(id)
	n, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return wire.TopicID{}, -1
	}
	return topic, int32(n)
}

// killable reports whether operators may kill an actor: another actor then takes over its work. The broker cannot run
// without the actors for which killable returns false.
func killable(name string) bool {
	kind, below, _ := strings.Cut(name, "/")
	switch kind {
	case "replica", "group", "groups", "transactions", "shares":
		return below != ""
	}
	return name == "controller"
}

// The map duties describes the actors that exist only once on each broker.
var duties = map[string]string{
	"broker":               "supervises the controller and the topics",
	"controller/log":       "writes the metadata log",
	"controller/snapshots": "writes snapshots of the metadata",
	"isr-proposals":        "reports changes of in-sync replicas to the controller",
	"balancer":             "chooses the replicas that move, to repair and balance the cluster",
	"inquiries":            "when the controller does not answer, asks other brokers whether this one still leads its partitions",
	"commands":             "sends commands to the controller on another broker",
	"membership":           "sends heartbeats to the controller",
	"forward":              "answers the requests of other brokers",
	"producer-ids":         "allocates producer ids",
	"tiers":                "starts the uploads and deletions of the tiered partitions that this broker leads",
	"mirrors":              "starts the pullers of mirrors, and their stewards while this broker is the controller",
	"backups":              "starts backups and restores while this broker is the controller",
	"groups":               "supervises the coordinators of consumer groups",
	"transactions":         "supervises the coordinators of transactions",
	"shares":               "supervises the coordinators of the progress of share groups",
}

// does returns what an actor is doing at the moment, such as "follows broker 2".
func (o *Observer) does(n *node) string {
	if !n.Running {
		return "does not run"
	}
	if duty := duties[n.name]; duty != "" {
		return duty
	}
	kind, below, _ := strings.Cut(n.Name, "/")
	switch kind {
	case "mirrors":
		return "fetches the mirrored partitions that this broker leads"
	case "controller":
		return o.controls()
	case "topic":
		topic, _ := wire.ParseTopicID(below)
		return o.supervises(topic)
	case "replica":
		return o.replicates(partitionOf(below))
	case "groups":
		if n.minor == orderGroup {
			return "coordinates a consumer group"
		}
		return "stores consumer groups in " + wire.OffsetsTopic + "-" + below
	case "transactions":
		return "coordinates the transactions in " + wire.TransactionsTopic + "-" + below
	case "shares":
		return "keeps the progress of share groups in " + wire.ShareStateTopic + "-" + below
	}
	return ""
}

func (o *Observer) controls() string {
	switch leader := o.Quorum().Leader; leader {
	case o.Sys.Self:
		return "is the controller of the cluster"
	case wire.NoBroker:
		return "looks for the controller of the cluster"
	default:
		return "copies the metadata of the controller on broker " + strconv.Itoa(int(leader))
	}
}

func (o *Observer) supervises(topic wire.TopicID) string {
	replicas, leaders := 0, 0
	for n := range o.Partitions.Size(topic) {
		if p := o.Partitions.Find(topic, int32(n)); p != nil {
			replicas++
			if p.View() != nil {
				leaders++
			}
		}
	}
	if replicas == 1 {
		return "supervises 1 replica"
	}
	return "supervises " + strconv.Itoa(replicas) + " replicas, of which " + strconv.Itoa(leaders) + " lead"
}

func (o *Observer) replicates(topic wire.TopicID, partition int32) string {
	p := o.Partitions.Find(topic, partition)
	if p == nil {
		return "stops"
	}
	if view := p.View(); view != nil {
		return "leads in leader epoch " + strconv.Itoa(int(view.LeaderEpoch))
	}
	if view := p.Followed(); view != nil && view.Leader.Broker != wire.NoBroker {
		return "follows broker " + strconv.Itoa(int(view.Leader.Broker))
	}
	if p.Log() == nil {
		return "opens its log"
	}
	return "waits for a leader"
}
