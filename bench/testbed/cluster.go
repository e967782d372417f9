package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ClusterConfig describes a cluster of processes.
type ClusterConfig struct {
	Binary      string
	Dir         string // directory for data and logs of the brokers
	Brokers     int
	First       string   // program that each broker runs until Member.UseBinary changes it; "" for Binary
	Flags       []string // further flags of each broker
	Together    bool     // whether each broker gets the addresses of all brokers, so that they can start at the same time
	Racks       []string // rack of each broker, or nil
	Environment []string // environment variables of each broker
	Hosts       []Host   // where the brokers run; nil for this machine, with free ports of the loopback interface

	// Front gets the address at which a member listens for other brokers. It returns the address that the other brokers connect to,
	// such as the address of a proxy. If Front is nil, the other brokers connect to the member directly.
	Front func(member int, address string) (string, error)

	// ClientFront gets the address at which a member listens for clients. It returns the address that the member advertises to clients. If
	// ClientFront is nil, clients connect to the member directly.
	ClientFront func(member int, address string) (string, error)
}

// SmallJournal is an entry for ClusterConfig.Environment. With it, a light load gets a journal within a second, and fills it often.
const SmallJournal = "TROUPE_LOG_JOURNAL_BYTES=4194304"

// Host is an environment for one broker, with its own IP address, such as a network namespace.
type Host struct {
	Address string   // IP address
	Inside  []string // command that runs another command on the host, such as ip netns exec NAME
}

// Cluster is a cluster of brokers. Each broker is a process.
type Cluster struct {
	Members []*Member
	spares  int // number of calls of Spare
}

// Member is a broker. It keeps its data directory and its addresses when its process restarts.
type Member struct {
	cluster *Cluster
	cfg     *ClusterConfig
	data    string
	log     string
	host    *Host // nil for this machine
	rack    string
	joins   bool // whether the next start joins the other members, if there are any (flag --join)

	binary        string // path of the program for the next starts, or "" for ClusterConfig.Binary
	gossip, admin string
	advertised    string // address that other brokers connect to: Member.gossip, or the result of Front
	forClients    string // address that clients connect to: Member.listen, or the result of ClientFront
	foreign       bool   // whether FindCluster found the broker, which may then be a broker of Apache Kafka

	mu      sync.Mutex // guards the fields below: one goroutine may restart the member while others observe it
	id      int32
	process *Process // newest process, or nil before the first start
	listen  string
	watcher *kgo.Client // client that View uses, or nil
}

// StartCluster starts the brokers, and returns when all of them serve clients.
func StartCluster(ctx context.Context, cfg ClusterConfig) (*Cluster, error) {
	c, err := NewCluster(cfg)
	if err != nil {
		return nil, err
	}
	atOnce := 1
	if cfg.Together {
		atOnce = cfg.Brokers
	}
	for members := range slices.Chunk(c.Members, atOnce) {
		if err := StartAll(ctx, members...); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// NewCluster assigns addresses and directories, but starts no broker.
func NewCluster(cfg ClusterConfig) (*Cluster, error) {
	c := &Cluster{}
	for i := range cfg.Brokers {
		m := newMember(c, &cfg, i+1)
		m.joins = i > 0 || cfg.Together
		if cfg.Racks != nil {
			m.rack = cfg.Racks[i]
		}
		if cfg.Hosts != nil {
			m.host = &cfg.Hosts[i]
		}
		c.Members = append(c.Members, m)
	}
	return c, c.Move()
}

func newMember(c *Cluster, cfg *ClusterConfig, number int) *Member {
	data := filepath.Join(cfg.Dir, "broker-"+strconv.Itoa(number))
	return &Member{cluster: c, cfg: cfg, id: -1, binary: cfg.First, data: data, log: data + ".log"}
}

// Spare returns a new broker that can join the cluster. Close does not kill this broker: the caller has to call Discard.
func (c *Cluster) Spare() (*Member, error) {
	addresses, err := FreeAddresses(3)
	if err != nil {
		return nil, err
	}
	c.spares++
	m := newMember(c, c.Members[0].cfg, len(c.Members)+c.spares)
	m.joins, m.binary = true, ""
	m.gossip, m.admin = addresses[1], addresses[2]
	m.advertised, m.forClients = m.gossip, addresses[0]
	m.listenAt(addresses[0])
	return m, nil
}

// Add starts a new broker, and makes it a member. No other goroutine may read Cluster.Members meanwhile.
func (c *Cluster) Add(ctx context.Context) error {
	m, err := c.Spare()
	if err != nil {
		return err
	}
	if err := m.Start(ctx); err != nil {
		return err
	}
	c.Members = append(c.Members, m)
	return nil
}

// Discard kills a broker and removes its data.
func (m *Member) Discard() error {
	m.listenAt(m.Kafka()) // closes the client that View uses
	if m.Alive() {
		m.Process().Kill()
	}
	return m.Wipe()
}

// Move assigns new addresses to all members that do not run. The members use these addresses from their next start on.
func (c *Cluster) Move() error {
	const each = 3
	addresses, err := FreeAddresses(each * len(c.Members))
	if err != nil {
		return err
	}
	for i, m := range c.Members {
		if m.host != nil { // only this member runs on m.host, so all ports of m.host are free
			for port := range each {
				addresses[each*i+port] = net.JoinHostPort(m.host.Address, strconv.Itoa(firstPort+port))
			}
		}
		if !m.Alive() {
			m.gossip, m.admin = addresses[each*i+1], addresses[each*i+2]
			m.listenAt(addresses[each*i])
			if err := m.advertise(i); err != nil {
				return err
			}
		}
	}
	return nil
}

// advertise sets the addresses that other brokers and clients connect to.
func (m *Member) advertise(number int) (err error) {
	if m.forClients = m.Kafka(); m.cfg.ClientFront != nil {
		if m.forClients, err = m.cfg.ClientFront(number, m.forClients); err != nil {
			return err
		}
	}
	if m.advertised = m.gossip; m.cfg.Front != nil {
		m.advertised, err = m.cfg.Front(number, m.gossip)
	}
	return err
}

// Start starts the broker, and returns when it serves clients. The first member founds the cluster at its first start, and the others join
// it. With ClusterConfig.Together, the brokers themselves decide which of them founds the cluster.
func (m *Member) Start(ctx context.Context) error {
	if m.Alive() {
		return fmt.Errorf("broker %d is already running", m.ID())
	}
	args := []string{"broker", "--data", m.data, "--listen", m.Kafka(), "--cluster", m.gossip, "--admin", m.admin}
	if m.joins && slices.ContainsFunc(m.cluster.Members, func(other *Member) bool { return other != m }) {
		args = append(args, "--join", strings.Join(m.others(), ","))
	}
	if m.rack != "" {
		args = append(args, "--rack", m.rack)
	}
	if m.advertised != m.gossip {
		args = append(args, "--cluster-advertise", m.advertised)
	}
	if m.forClients != m.Kafka() {
		args = append(args, "--advertise", m.forClients)
	}
	p, err := m.command(append(args, m.cfg.Flags...)).Start(ctx)
	if err != nil {
		return err
	}
	m.joins = true
	id, err := strconv.ParseInt(p.Ready("broker_id"), 10, 32)
	if err != nil {
		p.Kill()
		return fmt.Errorf("the ready line has no broker id: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.id, m.process = int32(id), p
	return nil
}

func (m *Member) command(args []string) Command {
	c := Command{Binary: cmp.Or(m.binary, m.cfg.Binary), Args: args, Environment: m.cfg.Environment, LogFile: m.log}
	if m.host != nil {
		c.Inside = m.host.Inside
	}
	return c
}

// others returns the addresses for the flag --join. With ClusterConfig.Together, the member's own address is one of them, so that all
// members have the same list.
func (m *Member) others() []string {
	var addresses []string
	for _, other := range m.cluster.Members {
		if other != m || m.cfg.Together {
			addresses = append(addresses, other.Gossip())
		}
	}
	return addresses
}

// UseBinary sets the program for the next starts, as in an upgrade. "" stands for ClusterConfig.Binary.
func (m *Member) UseBinary(path string) { m.binary = path }

// SetRack sets the rack for the next starts.
func (m *Member) SetRack(rack string) { m.rack = rack }

// HasOwnBinary reports whether the next start uses another program than ClusterConfig.Binary.
func (m *Member) HasOwnBinary() bool { return m.binary != "" }

// ID returns the broker id, or -1 before the first start.
func (m *Member) ID() int32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.id
}

// Kafka returns the address at which the broker listens for clients.
func (m *Member) Kafka() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.listen
}

// Gossip returns the address for other brokers.
func (m *Member) Gossip() string { return m.advertised }

// Admin returns the address of the admin server.
func (m *Member) Admin() string { return m.admin }

// Data returns the data directory.
func (m *Member) Data() string { return m.data }

// LogFile returns the file with all that the broker's processes have logged.
func (m *Member) LogFile() string { return m.log }

// Process returns the newest process, or nil before the first start.
func (m *Member) Process() *Process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process
}

// Alive reports whether the broker has a process, which may be paused.
func (m *Member) Alive() bool {
	p := m.Process()
	return p != nil && p.Alive()
}

// Wipe removes the data of a broker that is down, as if it had a new disk.
func (m *Member) Wipe() error {
	if m.Alive() {
		return fmt.Errorf("broker %d is running: stop it before its directory is removed", m.ID())
	}
	return os.RemoveAll(m.data)
}

// Kafka returns the addresses at which the members serve clients, separated by commas.
func (c *Cluster) Kafka() string { return strings.Join(c.Addresses(), ",") }

// Addresses returns the addresses at which the members serve clients.
func (c *Cluster) Addresses() []string {
	var addresses []string
	for _, m := range c.Members {
		addresses = append(addresses, m.Kafka())
	}
	return addresses
}

// Member returns the member with a broker id, or nil.
func (c *Cluster) Member(id int32) *Member {
	i := slices.IndexFunc(c.Members, func(m *Member) bool { return m.ID() == id })
	if i < 0 {
		return nil
	}
	return c.Members[i]
}

// KillAll kills members at the same time with SIGKILL.
func KillAll(members ...*Member) {
	var killing sync.WaitGroup
	for _, m := range members {
		if m.Alive() {
			killing.Go(m.Process().Kill)
		}
	}
	killing.Wait()
}

// StartAll starts the members that do not run. They start at the same time, because a member may need the others.
func StartAll(ctx context.Context, members ...*Member) error {
	var starting sync.WaitGroup
	errs := make([]error, len(members))
	for i, m := range members {
		if !m.Alive() {
			starting.Go(func() { errs[i] = m.Start(ctx) })
		}
	}
	starting.Wait()
	return errors.Join(errs...)
}

// Stop stops the members one after the other with SIGTERM.
func (c *Cluster) Stop() error {
	var errs []error
	for _, m := range c.Members {
		if m.Alive() {
			errs = append(errs, m.Process().Stop())
		}
	}
	return errors.Join(errs...)
}

// Close kills all members that still run.
func (c *Cluster) Close() {
	for _, m := range c.Members {
		m.listenAt(m.Kafka()) // closes the client that View uses
		if m.Alive() {
			m.Process().Kill()
		}
	}
}
