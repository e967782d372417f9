package doctor

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/wire"
)

// Cluster has the facts that a client can find out about a cluster.
type Cluster struct {
	Remote  bool // the client has reached the cluster at an address that is not a loopback address
	Brokers []Broker
	Topics  []Topic
	From    int // metadata version of the cluster
	To      int // metadata version that all brokers support

	InContainer bool // the client runs in the container of a broker

	NoController string // what to do because the cluster has no controller; "" if it has one

	Balance *wire.Balance      // nil if it is unknown
	Backups *wire.BackupStatus // nil if it is unknown
	Probes  []wire.StoreProbe
	Now     time.Time
}

// Broker has the facts about a broker, as a client sees it.
type Broker struct {
	ID       int32
	State    string // as in troupe cluster describe
	Online   bool
	Host     string // advertised to clients
	Port     int32
	Resolve  error  // why the client cannot find the host
	Connect  error  // why the client cannot connect to the address
	Other    string // the server that answers at the address instead of this broker
	Machine  string // host at which other brokers reach this broker, or ""; suggested instead of a wrong Host
	Concerns wire.Concerns

	Unremovable error // why the controller would not remove this broker; only for a broker that is not online

	Endpoints []wire.Endpoint // advertised address of each listener; empty if the broker has an old version

	Objections []Objection // objections of this version of Troupe to the settings that the broker describes

	Reported *Machine      // what the broker reports about its machine; nil if it reports nothing
	Ahead    time.Duration // how far this broker's clock is ahead of the clock of the broker that collects the reports
}

func (b *Broker) name() string { return fmt.Sprintf("broker %d", b.ID) }

// Topic has the facts about a topic.
type Topic struct {
	Name            string
	Replicas        int  // smallest number of replicas of a partition
	MinISR          int  // min.insync.replicas; 0 if it is unknown
	DefaultMinISR   bool // neither the topic nor the cluster sets min.insync.replicas
	Offline         []int32
	UnderReplicated []int32
	Tiered          bool
}

// Reports reports whether at least one broker has described its machine.
func (c *Cluster) Reports() bool {
	return slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Reported != nil })
}

// SetInContainer notes whether the client runs in the container of a broker. The remedies then assume that all brokers run in containers.
func (c *Cluster) SetInContainer(inside bool) {
	c.InContainer = inside
	for i := range c.Brokers {
		if machine := c.Brokers[i].Reported; machine != nil {
			machine.InContainer = inside
		}
	}
}

// maxPartitions limits the number of findings about single partitions, for each topic and problem. If more partitions
// have the problem, one further finding says how many more.
const maxPartitions = 3

// CheckCluster returns what an operator should change in a cluster.
func CheckCluster(c *Cluster) (findings []Finding) {
	if c.NoController != "" {
		findings = append(findings, Finding{Subject: "cluster", Problem: c.NoController, Mend: "troupe cluster health"})
	}
	for i := range c.Brokers {
		findings = append(findings, checkBroker(&c.Brokers[i], c)...)
	}
	findings = append(findings, checkClocks(c.Brokers)...)
	var online []string
	for i := range c.Brokers {
		if c.Brokers[i].Online {
			online = append(online, strconv.Itoa(int(c.Brokers[i].ID)))
		}
	}
	for i := range c.Topics {
		findings = append(findings, checkTopic(&c.Topics[i], online)...)
	}
	if c.Balance != nil {
		findings = append(findings, checkBalance(c.Balance)...)
	}
	if c.Backups != nil {
		findings = append(findings, checkBackups(c.Backups, len(c.Topics), c.Now)...)
	}
	findings = append(findings, checkStore(c)...)
	if c.To > c.From {
		findings = append(findings, Finding{
			Subject: "versions", Problem: fmt.Sprintf("all brokers have a new version, but the metadata version is still %d instead of %d", c.From, c.To),
			Mend: "troupe cluster finish-upgrade", Advice: true,
		})
	}
	return findings
}

func checkBroker(b *Broker, c *Cluster) []Finding {
	name, id := b.name(), strconv.Itoa(int(b.ID))
	if b.State == string(wire.BrokerDraining) {
		mend := "troupe cluster remove-broker " + id
		if c.NoController != "" || b.Unremovable != nil {
			mend = "troupe cluster health"
		}
		return []Finding{{Subject: name, Problem: "the broker is being removed, and its removal has not ended yet", Mend: mend}}
	}
	if hung := b.Concerns.Of(wire.ConcernDiskHangs); len(hung) > 0 && !b.Online {
		return []Finding{{Subject: name, Problem: hung[0].Problem, Mend: showDiskLog, Where: "shell on the machine of " + name}}
	}
	if b.State == string(wire.BrokerShuttingDown) && len(b.Concerns.Of(wire.ConcernDiskFull)) > 0 {
		return checkConcerns(name, b.Concerns) // the broker runs, and hands over its leaderships until it has space
	}
	if !b.Online {
		advice, command := explain.LostBroker(wire.BrokerID(b.ID), c.NoController == "", b.Unremovable)
		f := Finding{
			Subject: name, Problem: fmt.Sprintf("the broker is %s; if it is lost permanently, %s: %q", b.State, advice, command),
			Mend: "sudo systemctl restart troupe", Where: "shell on the machine of " + name,
		}
		if c.InContainer {
			f.Mend = "docker restart CONTAINER"
			f.Where += `; in Kubernetes, "kubectl describe pod POD" shows why the broker does not run`
		}
		return []Finding{f}
	}
	return append(checkAddress(b, c), checkConcerns(name, b.Concerns)...)
}

// checkConcerns returns a finding for each concern of a broker. The concern has the remedy, and its kind says where to apply it.
func checkConcerns(broker string, concerns wire.Concerns) (findings []Finding) {
	for _, c := range concerns {
		f := Finding{Subject: broker, Problem: c.Text(), Mend: c.Mend, Advice: c.Severity == wire.SeverityAdvice}
		switch {
		case c.Kind == wire.ConcernSetting:
			f.Where = "configuration of " + broker
		case c.Kind == wire.ConcernCertificate && c.Mend == renewCommand:
			f.Where = "shell on the machine that has authority.key"
		case c.Kind == wire.ConcernCertificate:
			f.Where = "files of " + broker
		case c.Kind == wire.ConcernJournalDamaged:
			f.Where = "shell on the machine of " + broker
		}
		findings = append(findings, f)
	}
	return findings
}

func checkTopic(t *Topic, online []string) (findings []Finding) {
	name := "topic " + t.Name
	add := func(problem string, partitions []int32) {
		for _, p := range partitions[:min(len(partitions), maxPartitions)] {
			findings = append(findings, Finding{
				Subject: name, Problem: fmt.Sprintf("partition %d %s", p, problem), Mend: fmt.Sprintf("troupe explain partition %s %d", t.Name, p),
			})
		}
		if more := len(partitions) - maxPartitions; more > 0 {
			findings = append(findings, Finding{
				Subject: name, Problem: fmt.Sprintf("each of %d more partitions %s", more, problem), Mend: "troupe topic describe " + t.Name,
			})
		}
	}
	add("is offline, so clients cannot use it", t.Offline)
	add("has replicas that are not in sync", t.UnderReplicated)
	lower := fmt.Sprintf("troupe cluster config set min.insync.replicas=%d --topic %s", max(t.Replicas-1, 1), t.Name)
	switch {
	case t.MinISR > t.Replicas:
		findings = append(findings, Finding{
			Subject: name,
			Problem: fmt.Sprintf("min.insync.replicas is %d, but there are only %d replicas, so acknowledged records have fewer copies than that",
				t.MinISR, t.Replicas),
			Mend: lower,
		})
	case t.MinISR == t.Replicas && t.Replicas > 1:
		findings = append(findings, Finding{
			Subject: name, Problem: fmt.Sprintf("producers with acks=all need all %d replicas, so the failure of one broker stops them", t.Replicas),
			Mend: lower,
		})
	case t.MinISR == 1 && t.DefaultMinISR && t.Replicas >= 3:
		findings = append(findings, Finding{
			Subject: name, Problem: "min.insync.replicas is 1, so an acknowledged record may be on a single broker",
			Mend: "troupe cluster config set min.insync.replicas=2 --topic " + t.Name, Advice: true,
		})
	case t.Replicas == 1 && len(online) > 1:
		findings = append(findings, Finding{
			Subject: name, Problem: "each record is on a single broker, and is lost with its disk",
			Mend: fmt.Sprintf("troupe topic reassign %s --brokers %s --replication-factor %d",
				t.Name, strings.Join(online, ","), min(len(online), 3)),
			Advice: true,
		})
	}
	return findings
}
