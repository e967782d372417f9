package network

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Network gives each broker a host of its own: a network namespace that is connected to a common bridge. The namespace of this process is
// connected to the same bridge, so this process can reach all brokers. Network can drop the packets from one host to another, in one
// direction or both.
//
//	ns 1 --veth--.
//	ns 2 --veth--- bridge, in a namespace of its own --veth-- namespace of this process
//	ns 3 --veth--'
//
// Network.Cut adds a routing rule to the receiving host. The rule drops packets without an answer, so connections stay open. Network needs root and the
// command ip. It does not use nft or tc, because some kernels lack their filters.
type Network struct {
	name   string // prefix of the names of the namespaces
	subnet int    // third part of all IP addresses
	hosts  int
}

var created atomic.Int32 // number of networks that this process has created

// Priorities of the routing rules of a host. The kernel tries the rule with the smallest number first.
const (
	cutPref     = 10   // rule that drops the packets of host 0 (ns 1); the rule for host n has the priority cutPref+n
	deliverPref = 1000 // rule that delivers packets
)

// NewNetwork creates a network with the given number of hosts. A process may have two networks at the same time. Further networks could get the
// same addresses as the networks of another process.
func NewNetwork(hosts int) (*Network, error) {
	number := int(created.Add(1))
	n := &Network{name: fmt.Sprintf("trp%d.%d", os.Getpid(), number), subnet: (os.Getpid()*2 + number) % 250, hosts: hosts}
	if err := n.make(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Network) make() error {
	if os.Getuid() != 0 {
		return errors.New("network namespaces need root")
	}
	bridge := n.namespace(0)
	if err := shell(
		"ip netns add "+bridge,
		"ip -n "+bridge+" link add br0 type bridge",
		"ip -n "+bridge+" link set br0 up",
	); err != nil {
		return err
	}
	for i := 1; i <= n.hosts; i++ {
		host := n.namespace(i)
		if err := shell(
			"ip netns add "+host,
			"ip -n "+host+" link set lo up",
			fmt.Sprintf("ip link add eth0 netns %s type veth peer name v%d netns %s", host, i, bridge),
			fmt.Sprintf("ip -n %s link set v%d master br0 up", bridge, i),
			fmt.Sprintf("ip -n %s addr add %s/24 dev eth0", host, n.address(i)),
			"ip -n "+host+" link set eth0 up",
			// The rule that delivers packets has priority 0 by default. It must come after the rules that drop packets.
			fmt.Sprintf("ip -n %s rule add pref %d lookup local", host, deliverPref),
			"ip -n "+host+" rule del pref 0",
		); err != nil {
			return err
		}
	}
	return shell(
		fmt.Sprintf("ip link add %s type veth peer name v0 netns %s", n.name, bridge),
		"ip -n "+bridge+" link set v0 master br0 up",
		fmt.Sprintf("ip addr add %s/24 dev %s", n.address(254), n.name),
		"ip link set "+n.name+" up",
	)
}

func (n *Network) namespace(i int) string { return fmt.Sprintf("%s-%d", n.name, i) }

// address returns an address of the range that is reserved for benchmarks.
func (n *Network) address(i int) string { return fmt.Sprintf("198.18.%d.%d", n.subnet, i) }

// Hosts returns the hosts for brokers.
func (n *Network) Hosts() []testbed.Host {
	var hosts []testbed.Host
	for i := 1; i <= n.hosts; i++ {
		hosts = append(hosts, testbed.Host{Address: n.address(i), Inside: []string{"ip", "netns", "exec", n.namespace(i)}})
	}
	return hosts
}

// Cut drops all packets from one host to another. Hosts are numbered from 0, but their namespaces and addresses from 1.
func (n *Network) Cut(from, to int) error {
	return shell(fmt.Sprintf("ip -n %s rule add pref %d from %s blackhole", n.namespace(to+1), cutPref+from, n.address(from+1)))
}

// Heal removes the rules of all calls of Cut.
func (n *Network) Heal() error {
	for to := range n.hosts {
		rules, err := exec.Command("ip", "-n", n.namespace(to+1), "rule", "list").CombinedOutput()
		if err != nil {
			return fmt.Errorf("ip rule list: %w: %s", err, rules)
		}
		for from := range n.hosts {
			pref := fmt.Sprintf("%d:", cutPref+from)
			if !strings.Contains("\n"+string(rules), "\n"+pref) {
				continue
			}
			if err := shell(fmt.Sprintf("ip -n %s rule del pref %d", n.namespace(to+1), cutPref+from)); err != nil {
				return err
			}
		}
	}
	return nil
}

// Close removes the namespaces. All processes in them must have ended.
func (n *Network) Close() error {
	var errs []error
	for i := range n.hosts + 1 {
		if _, err := os.Stat("/run/netns/" + n.namespace(i)); err == nil {
			errs = append(errs, shell("ip netns del "+n.namespace(i)))
		}
	}
	return errors.Join(errs...) // removing a namespace also removes its veth pair
}

// shell runs commands one after the other.
func shell(lines ...string) error {
	for _, line := range lines {
		words := strings.Fields(line)
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, strings.TrimSpace(string(out)))
		}
	}
	return nil
}
