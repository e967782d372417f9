package node

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// checkObjections returns a RefusedError if the broker is new and refuses a setting. Otherwise it logs all objections.
// Start calls it before it binds a port or writes a file.
func (n *Node) checkObjections(ctx context.Context) error {
	refusals := slices.DeleteFunc(slices.Clone(n.cfg.Objections), func(o config.Objection) bool { return !o.Refusal })
	if len(refusals) > 0 {
		belongs, err := n.belongsToCluster(ctx)
		if err != nil {
			return err
		}
		if !belongs {
			return &config.RefusedError{Refusals: refusals}
		}
	}
	for _, o := range n.cfg.Objections {
		LogObjection(n.log, o)
	}
	return nil
}

// LogObjection writes the warning for an objection.
func LogObjection(log *slog.Logger, o config.Objection) {
	log.Warn("setting should be changed", "key", o.Key, "reason", o.Problem, "remedy", o.Remedy, "stops_new_broker", o.Refusal)
}

// belongsToCluster reports whether a log directory names a cluster, or a running cluster expects this broker. A broker
// with a replaced disk and a pod without a volume have only blank directories.
func (n *Node) belongsToCluster(ctx context.Context) (bool, error) {
	found, err := findDirectories(n.opts.FS, n.cfg.Data)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(found, func(f foundDirectory) bool { return !f.identity.Blank() }) {
		return true, nil
	}
	if len(n.cfg.Join) == 0 {
		return false, nil
	}
	return n.isExpected(ctx)
}

// isExpected asks each broker of the join list once, and reports whether one of them knows a broker with the id or the
// cluster address of this one. The controller gives a broker its former id by the same two facts.
func (n *Node) isExpected(ctx context.Context) (bool, error) {
	client := helloClient{dialer: n.opts.Dialer, optional: n.cfg.ClusterTLSOptional}
	if cfg, secured := n.cfg.ClusterCertificates(); secured {
		certificates, err := certs.Open(cfg, n.opts.Now, n.log)
		if err != nil {
			return false, err
		}
		client.tls = certificates.TLS
	}
	id, hasID := n.cfg.NodeID()
	address := n.plannedClusterAddress()
	isSelf := func(m wire.Member) bool { return hasID && m.Broker == id || address != "" && m.Address == address }
	self := wire.Hello{Protocol: wire.HelloProtocol, Broker: wire.NoBroker, Known: wire.NoBroker, Address: address, Incarnation: n.incarnation}
	var expected atomic.Bool
	var asking sync.WaitGroup
	for _, other := range n.cfg.Join {
		asking.Go(func() {
			if answer, err := client.hello(ctx, other, self); err == nil && slices.ContainsFunc(answer.Members, isSelf) {
				expected.Store(true)
			}
		})
	}
	asking.Wait()
	return expected.Load(), ctx.Err()
}

// plannedClusterAddress returns the address that the broker will advertise to other brokers once it has bound its
// cluster port, or "" if the settings do not determine one.
func (n *Node) plannedClusterAddress() string {
	_, port, _ := config.SplitAddress(n.cfg.Cluster) // valid, since Validate has checked it
	var bound net.Addr = &net.TCPAddr{IP: net.IPv4zero, Port: int(port)}
	if n.opts.Cluster != nil {
		bound = n.opts.Cluster.Addr()
	}
	address, err := n.cfg.AdvertisedCluster(bound, net.InterfaceAddrs)
	if err != nil {
		return ""
	}
	return address
}

// clusterObjections are the objections that depend on the settings in the metadata log.
type clusterObjections struct {
	mu   sync.Mutex
	list []config.Objection
}

// reviewSettings compares the configuration of the broker with the settings in the metadata log, and logs new objections.
// It does nothing while the broker starts, because the broker then applies settings that may have been replaced since.
func (n *Node) reviewSettings() {
	if !n.serving.Load() {
		return
	}
	n.objections.mu.Lock()
	defer n.objections.mu.Unlock()
	entries, err := n.broker.DescribeConfigs(wire.ConfigResource{Type: wire.ConfigBroker, Name: strconv.Itoa(int(n.ready.BrokerID))})
	if err != nil {
		n.log.Warn("cannot compare the settings of the broker with those of the cluster", "err", err)
		return
	}
	entries = slices.DeleteFunc(entries, func(e wire.ConfigEntry) bool { return e.Source == wire.SourceStaticBroker }) // see checkObjections
	list := slices.Concat(n.cfg.ObjectToClusterValues(entries), config.ObjectToRunning(entries))
	for _, o := range list {
		if !slices.Contains(n.objections.list, o) {
			LogObjection(n.log, o)
		}
	}
	n.objections.list = list
}

// settingWarnings returns the objections as warnings for the health of the cluster, from which doctor reads them.
func (n *Node) settingWarnings() wire.Concerns {
	n.objections.mu.Lock()
	defer n.objections.mu.Unlock()
	return doctor.Warnings(ForDoctor(slices.Concat(n.cfg.Objections, n.objections.list)))
}

// ForDoctor converts objections to the type that package doctor takes.
func ForDoctor(objections []config.Objection) []doctor.Objection {
	converted := make([]doctor.Objection, len(objections))
	for i, o := range objections {
		converted[i] = doctor.Objection(o)
	}
	return converted
}
