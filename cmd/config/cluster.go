package config

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// This file reads the configuration of the cluster: brokers to join, keys, certificates.

// maxJoin limits the list of addresses to join, because a starting broker connects to all of them.
const maxJoin = 100

// parseJoin parses a list of host:port, and removes duplicates.
func parseJoin(value string) ([]string, error) {
	var join []string
	for _, address := range splitList(value) {
		address = input.Address(address)
		host, port, err := SplitAddress(address)
		switch {
		case err != nil:
			return nil, err
		case port == 0 || IsWildcard(host):
			return nil, fmt.Errorf("no broker can be reached at %q; write a broker's --cluster address, as in 10.0.0.1:7946", address)
		case !slices.Contains(join, address):
			join = append(join, address)
		}
	}
	if len(join) > maxJoin {
		return nil, fmt.Errorf("%d addresses; write at most %d: one broker that answers is enough", len(join), maxJoin)
	}
	return join, nil
}

func (c Config) validateCluster() error {
	set := 0
	for _, file := range []string{c.ClusterTLS.Cert, c.ClusterTLS.Key, c.ClusterTLS.CA} {
		if file != "" {
			set++
		}
	}
	if set != 0 && set != 3 {
		return fmt.Errorf("only some of %s, %s and %s are set; set all or none, because brokers need all three to authenticate to each other",
			KeyClusterTLSCert, KeyClusterTLSKey, KeyClusterTLSCA)
	}
	if set == 0 && c.ClusterTLSOptional {
		return fmt.Errorf("%s needs %s, %s and %s", KeyClusterTLSOptional, KeyClusterTLSCert, KeyClusterTLSKey, KeyClusterTLSCA)
	}
	return c.validateReach()
}

// validateReach returns an error if the broker can connect to brokers on other machines, but they cannot connect to it.
func (c Config) validateReach() error {
	host, port, err := SplitAddress(c.Cluster)
	if err != nil || !wire.IsLoopback(host) || c.ClusterAdvertise != "" {
		return nil //nolint:nilerr // Validate has reported a bad address
	}
	for _, address := range c.Join {
		if other, _, err := SplitAddress(address); err == nil && !wire.IsLoopback(other) {
			return fmt.Errorf("%s is %s, which only this machine can reach, but %s names %s: add --cluster 0.0.0.0:%d, "+
				"and --cluster-advertise HOST:PORT if other brokers reach this machine by another address",
				KeyCluster, c.Cluster, KeyJoin, address, port)
		}
	}
	return nil
}

// AdvertisedCluster returns the address that other brokers connect to. The caller passes the address to which the cluster port is
// bound, and net.InterfaceAddrs, which tests replace.
func (c Config) AdvertisedCluster(bound net.Addr, interfaces func() ([]net.Addr, error)) (string, error) {
	host, port, err := ReachableAddress(c.Cluster, c.ClusterAdvertise, bound, interfaces)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port))), nil
}

// GossipKeys reads the keys that encrypt gossip.
func (c Config) GossipKeys() ([][]byte, error) {
	if c.ClusterKeyFile == "" {
		return nil, nil
	}
	text, err := input.ReadFile(c.ClusterKeyFile, maxConfigFileBytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", KeyClusterKeyFile, err)
	}
	keys, err := gossip.ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", KeyClusterKeyFile, c.ClusterKeyFile, err)
	}
	return keys, nil
}

// ClusterCertificates returns the TLS configuration for connections between brokers, or false if they use no TLS. A broker may join the
// cluster with any certificate that the configured authority has signed.
func (c Config) ClusterCertificates() (certs.Config, bool) {
	files := c.ClusterTLS
	return certs.Config{
		KeyStore:   certs.Store{Setting: KeyClusterTLSCert + " and " + KeyClusterTLSKey, Files: []string{files.Cert, files.Key}},
		TrustStore: certs.Store{Setting: KeyClusterTLSCA, Files: []string{files.CA}},
		Uses:       []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}, files != TLSFiles{}
}

// ChaosToken returns the token that a request needs to stop or crash an actor. If the result is "", the broker refuses all such requests.
func (c Config) ChaosToken() (string, error) {
	if c.ChaosTokenFile == "" {
		return "", nil
	}
	text, err := input.ReadFile(c.ChaosTokenFile, maxConfigFileBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", KeyChaosTokenFile, err)
	}
	token := strings.TrimSpace(text)
	if token == "" || strings.ContainsAny(token, " \t\r\n") {
		return "", fmt.Errorf("%s: %s has no token; write one word that cannot be guessed, as \"openssl rand -hex 16\" prints it",
			KeyChaosTokenFile, c.ChaosTokenFile)
	}
	return token, nil
}
