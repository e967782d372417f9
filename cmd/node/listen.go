package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"

	"github.com/troupe-mq/troupe/cmd/config"
)

// listen binds all ports. Start calls it before it changes any files, because a port may be in use.
func (n *Node) listen(ctx context.Context) error {
	var err error
	for _, l := range n.cfg.Listeners {
		p := &clientPort{Listener: l}
		if l.TLS != nil {
			if p.certificates, err = n.openCertificates(l.Name, *l.TLS); err != nil {
				return fmt.Errorf("listener %s: %w", l.Name, err)
			}
		}
		if p.logins, err = n.openLogins(&l); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		if p.socket, err = n.listenForClients(ctx, config.KeyListen, l.Address); err != nil {
			return err
		}
		n.clients = append(n.clients, p)
	}
	if address := n.cfg.RegistryPort().Address; address != "" {
		if n.schemas.socket, err = n.listenForClients(ctx, config.KeyRegistryListen, address); err != nil {
			return err
		}
	}
	if n.cfg.Admin != config.AdminOff {
		_, configured := n.cfg.Static[config.KeyAdmin]
		err = n.orAnyPort(!configured, config.KeyAdmin, n.cfg.Admin, func(address string) (err error) {
			n.admin, err = listenAt(ctx, config.KeyAdmin, address)
			return err
		})
		if err != nil {
			return err
		}
	}
	return n.listenForBrokers(ctx)
}

func (n *Node) listenForBrokers(ctx context.Context) (err error) {
	if n.controllers = n.opts.Controllers; n.controllers == nil && n.cfg.Quorum.Listen != "" {
		if n.controllers, err = listenAt(ctx, config.KeyListen, n.cfg.Quorum.Listen); err != nil {
			return err
		}
	}
	if n.cluster, n.packets = n.opts.Cluster, n.opts.ClusterPackets; n.cluster != nil {
		return nil
	}
	return n.orAnyPort(n.cfg.Quorum.AnyPort, config.KeyCluster, n.cfg.Cluster, func(address string) (err error) {
		n.cluster, n.packets, err = listenCluster(ctx, address)
		if err == nil && n.opts.Packets != nil {
			n.packets = n.opts.Packets(n.packets)
		}
		return err
	})
}

func (n *Node) listenForClients(ctx context.Context, key, address string) (net.Listener, error) {
	if n.opts.Listen != nil {
		return n.opts.Listen(address)
	}
	return listenAt(ctx, key, address)
}

// orAnyPort listens at an address. If its port is in use and anyPort is set, it takes a free port instead. So several
// brokers on one machine need no configuration of ports.
func (n *Node) orAnyPort(anyPort bool, key, address string, listen func(address string) error) error {
	err := listen(address)
	if !anyPort || !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	host, _, _ := config.SplitAddress(address) // valid, since listen has found its port in use
	n.log.Warn("the default port is in use: listening on a free port instead", "key", key, "address", address)
	return listen(net.JoinHostPort(host, "0"))
}

func listenAt(ctx context.Context, key, address string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, cannotListen(key, err)
	}
	return l, nil
}

// cannotListen adds a remedy to the error of a port that cannot be opened.
func cannotListen(key string, err error) error {
	remedy := "choose another address"
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		remedy = "choose another address, or stop the process that uses this one"
	case errors.Is(err, syscall.EACCES):
		remedy = "ports below 1024 need privileges: choose one from 1024 up"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		remedy = "this machine has no such address: listen on 0.0.0.0, and set the address for clients with --advertise"
		if key == config.KeyCluster {
			remedy = "this machine has no such address: listen on 0.0.0.0, and set the address for other brokers with --cluster-advertise"
		}
	}
	return fmt.Errorf("%s: %w; %s", key, err, remedy)
}

// clusterPortAttempts limits the search for a port number that is free for both TCP and UDP.
const clusterPortAttempts = 20

// listenCluster binds the cluster port for both TCP and UDP, with the same port number.
func listenCluster(ctx context.Context, address string) (l net.Listener, packets net.PacketConn, err error) {
	for range clusterPortAttempts {
		l, err = listenAt(ctx, config.KeyCluster, address)
		if err != nil {
			return nil, nil, err
		}
		packets, err = new(net.ListenConfig).ListenPacket(ctx, "udp", l.Addr().String())
		if err == nil {
			return l, packets, nil
		}
		_ = l.Close()
		if !strings.HasSuffix(address, ":0") {
			break
		}
	}
	return nil, nil, cannotListen(config.KeyCluster, err)
}
