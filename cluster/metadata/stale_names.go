package metadata

import (
	"errors"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A broker can return with the same host name at another IP address, as a pod does in Kubernetes. Caches of the DNS then
// still answer with the former address, or say that the name does not exist. The broker replicates as usual, because it
// connects to the other brokers. But clients cannot connect to it. So its name counts as stale for staleNameTime:
//
//   - The broker leads a partition only if no other replica can, or if an operator elects it.
//   - Leaders redirect no consumers to it.
//   - It has not caught up (CatchUp), so a rolling update does not stop the next broker.
//
// The rule relies on time, because a lookup would prove nothing. Each client may use another cache, and a pod finds its own
// name in /etc/hosts.

// staleNameTime is how long a name counts as stale. CoreDNS in Kubernetes and the JVM each keep an answer for 30 s by
// default. The rest is for Kubernetes to publish the new address.
const staleNameTime = 35 * time.Second

// BrokerLocated stores the IP address of a broker process, and whether its host names are stale.
type BrokerLocated struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	IP          string
	StaleName   bool
}

// locate returns the record with the IP address of a broker that registers, if there is one to store. The parameter "old" is
// the previous registration, or nil for a new broker.
func (c RegisterBroker) locate(img *Image, old *broker) []Record {
	if c.IP == "" || img.metadataVersion() < versionStaleNames {
		return nil
	}
	located := &BrokerLocated{Broker: c.ID, Incarnation: c.Incarnation, IP: c.IP}
	if old == nil {
		// Clients learn the name of a new pod before the DNS does, and a removed broker may have had that name. A cluster
		// without topics has no producers that could wait.
		located.StaleName = c.NewPod && img.topics.len() > 0
	} else {
		replaced := c.NewPod && old.Incarnation != c.Incarnation
		located.StaleName = old.StaleName || old.IP != c.IP || replaced // an unknown former address may have been another one
	}
	return []Record{located}
}

// TrustName ends the time in which the name of a broker process is stale. Liveness returns the command, and no broker
// sends it. The reply is nil.
type TrustName struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// Decide implements Command.
func (c TrustName) Decide(img *Image, _ Env) Decision {
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil || !b.StaleName {
		return Decision{}
	}
	return Decision{Records: []Record{&BrokerLocated{Broker: b.ID, Incarnation: b.Incarnation, IP: b.IP}}}
}

// hasStaleName reports whether clients may be unable to resolve the name of a broker.
func (img *Image) hasStaleName(id wire.BrokerID) bool {
	b := img.broker(id)
	return b != nil && b.StaleName
}

// checkName returns an error while the name of a broker is stale, and clients can use another broker instead. Without such
// a broker, a wait would only prolong the outage: Kubernetes sends new clients to no pod that is not ready.
func (img *Image) checkName(b *broker) error {
	reachable := func(other *broker) bool { return other.Usable() && !other.StaleName }
	if b.StaleName && slices.ContainsFunc(img.brokers, reachable) {
		return errors.New("this broker has a new address or pod, and waits " + staleNameTime.String() + " for caches of the DNS to expire")
	}
	return nil
}

func (*BrokerLocated) kind() Kind { return KindBrokerLocated }

func (r *BrokerLocated) apply(d *draft) error {
	b, err := d.registeredProcess(r.Broker, r.Incarnation)
	if err != nil {
		return mismatch("broker %d is not registered with incarnation %d", r.Broker, r.Incarnation)
	}
	located := *b
	located.IP = r.IP
	located.StaleName = r.StaleName
	d.setBroker(&located)
	return nil
}

func (r *BrokerLocated) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Incarnation)
	text(f, &r.IP)
	f.bool(&r.StaleName)
}

// locations returns the records of all brokers with a known IP address.
func (img *Image) locations() (all []BrokerLocated) {
	for _, b := range img.brokers {
		if b.IP != "" {
			all = append(all, BrokerLocated{Broker: b.ID, Incarnation: b.Incarnation, IP: b.IP, StaleName: b.StaleName})
		}
	}
	return all
}

// locationFields writes or reads the IP addresses of the brokers in a snapshot.
func (img *Image) locationFields(f *codec) {
	all := img.locations()
	list(f, &all, (*BrokerLocated).fields)
	if !f.reads() || f.r.err != nil {
		return
	}
	for _, r := range all {
		b, err := img.registeredProcess(r.Broker, r.Incarnation)
		if err != nil {
			f.r.fail("broker %d has an IP address, but is not registered", r.Broker)
			return
		}
		b.IP = r.IP
		b.StaleName = r.StaleName
	}
}
