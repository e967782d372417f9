package wire

import "time"

// The messages that brokers exchange on the cluster port before they have links. With a Hello, two brokers identify
// themselves to each other. With a JoinCluster, a broker asks to join the cluster of the other broker. Each request is
// one frame, and the answer is one frame of the same kind.

// HelloPreface is the first four bytes of a connection for the messages in this file.
var HelloPreface = [4]byte{'H', 'L', 'O', '1'}

// The kinds of frames on a connection that begins with HelloPreface.
const (
	KindHello       Kind = 92
	KindJoinCluster Kind = 93
)

// HelloProtocol is the version of the messages in this file.
const HelloProtocol = 1

// Hello identifies the broker that sends it. The other broker answers with its own Hello.
type Hello struct {
	Protocol      int
	ClusterID     string   // "" if the broker belongs to no cluster yet
	Broker        BrokerID // NoBroker if the broker belongs to no cluster yet
	Directory     string   // id of the broker's first log directory
	Incarnation   Incarnation
	RecoveryEpoch uint64 // how often the cluster was recovered after the loss of its quorum, as far as the broker knows
	Seeds         uint64 // hash of the broker's --join list, to compare it with other brokers' lists; 0 without a list
	Address       string // host:port for connections from other brokers
	// Known is the broker id that the sender expects at the receiver's address, or usually NoBroker. If a broker is missing
	// in gossip, other brokers send a Hello with this field to its last address. The missing broker may have lost its disk, and
	// founded another cluster. From this field, it learns its id in the former cluster (cmd/node/claims.go).
	Known   BrokerID
	Members []Member // in an answer: the known brokers of the cluster, including the sender

	// The remaining fields decide which side stays if a cluster meets a recovery of itself (cluster/bootstrap). A time is zero if
	// it is unknown. Older versions send none of these fields.
	Clock       time.Time       // present time of the sender, so that the receiver can convert the other times to its own clock
	RecoveredAt time.Time       // time of the recovery that began RecoveryEpoch
	QuorumFrom  time.Time       // first time that a controller answered this process, or a broker that ran when this process started
	QuorumUntil time.Time       // last time that a controller answered this process
	Refused     RefusedRecovery // last recovery that the sender has refused to join
}

// RefusedRecovery is a recovery of a cluster that the brokers of the original cluster do not join, because they had a quorum at its time.
type RefusedRecovery struct {
	Epoch   uint64    // recovery epoch of the recovered cluster; 0 if no recovery was refused
	At      time.Time // Hello.RecoveredAt of the recovered cluster, which tells two recoveries with the same epoch apart
	Address string    // host:port of a broker of the recovered cluster
}

// Member is a broker of a cluster, with its address.
type Member struct {
	Broker  BrokerID
	Address string // host:port for connections from other brokers
}

// JoinCluster asks to register the sender as a broker of the cluster. The payload of its frame is the command that registers
// the broker, as cluster/metadata encodes it.
type JoinCluster struct {
	Protocol  int
	ClusterID string // from the answer to the Hello
}

// JoinedCluster answers a JoinCluster.
type JoinedCluster struct {
	Err       error
	ClusterID string
	Broker    BrokerID
	Members   []Member
}

func (m *Hello) fields(c *codec) {
	length(c, &m.Protocol)
	text(c, &m.ClusterID)
	number(c, &m.Broker)
	text(c, &m.Directory)
	unsigned(c, &m.Incarnation)
	unsigned(c, &m.RecoveryEpoch, &m.Seeds)
	text(c, &m.Address)
	number(c, &m.Known)
	list(c, &m.Members)
	if c.more() {
		c.moment(&m.Clock, &m.RecoveredAt, &m.QuorumFrom, &m.QuorumUntil)
		c.message(&m.Refused)
	}
}

func (m *RefusedRecovery) fields(c *codec) {
	unsigned(c, &m.Epoch)
	c.moment(&m.At)
	text(c, &m.Address)
}

func (m *JoinCluster) fields(c *codec) {
	length(c, &m.Protocol)
	text(c, &m.ClusterID)
}

func (m *JoinedCluster) fields(c *codec) {
	c.failure(&m.Err)
	text(c, &m.ClusterID)
	number(c, &m.Broker)
	list(c, &m.Members)
}

func (m *Member) fields(c *codec) {
	number(c, &m.Broker)
	text(c, &m.Address)
}
