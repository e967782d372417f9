package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
)

// The ports of the brokers in a new cluster, and the files that "cluster secure" writes only for a new cluster.
const (
	clientPort  = "9093"
	clusterPort = "7946"

	serverFile   = "server.properties"
	passwordFile = "first-user.password"
)

// hostName matches names of machines.
var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// futureBroker returns a broker that does not run yet.
func futureBroker(ctx context.Context, flag, host string) (*securedBroker, error) {
	if net.ParseIP(host) == nil && !hostName.MatchString(host) {
		return nil, usagef("--%s %s: write only the name or the IP address of a machine", flag, host)
	}
	b := &securedBroker{Broker: client.Broker{Broker: wire.Broker{ID: wire.NoBroker, Host: host}}}
	b.hosts = hostsOf(ctx, &b.Broker)
	return b, nil
}

// newCluster writes the files for a cluster that does not exist yet. From the first start on, its clients need a user, and its
// brokers need a certificate.
func (s *securing) newCluster(cmd *cobra.Command, hosts []string) error {
	var clients, join []string
	for _, host := range hosts {
		b, err := futureBroker(cmd.Context(), "new-cluster", strings.TrimSpace(host))
		if err != nil {
			return err
		}
		if s.any(func(other *securedBroker) bool { return strings.EqualFold(other.Host, b.Host) }) {
			return usagef("--new-cluster names %s twice: start with one broker on this host, and add more with --add-broker", b.Host)
		}
		s.brokers = append(s.brokers, *b)
		clients, join = append(clients, net.JoinHostPort(b.Host, clientPort)), append(join, net.JoinHostPort(b.Host, clusterPort))
	}
	if exists(s.dir) {
		return fmt.Errorf("%s exists already: choose another directory for the new cluster with --dir", s.dir)
	}
	out := cmd.OutOrStdout()
	if s.dryRun {
		for i := range s.brokers {
			b := &s.brokers[i]
			_, err := fmt.Fprintf(out, "%s would be created, with a certificate for %s\n",
				s.directory(b), strings.Join(b.hosts, " "))
			if err != nil {
				return err
			}
		}
		return nil
	}
	authority, err := s.authority()
	if err != nil {
		return err
	}
	keys, err := s.gossipKeys()
	if err != nil {
		return err
	}
	password := randomText()
	if err := s.writeClientSettings(clients, password); err != nil {
		return err
	}
	for i := range s.brokers {
		b := &s.brokers[i]
		files, err := s.certify(b, authority)
		if err != nil {
			return err
		}
		files = append(files,
			certs.File{Path: gossipKeyFile, Content: keys, Private: true},
			certs.File{Path: passwordFile, Content: []byte(password + "\n"), Private: true},
			certs.File{Path: serverFile, Content: s.serverSettings(b, join)})
		if err := s.writeDirectory(b, files); err != nil {
			return err
		}
	}
	first, flags := &s.brokers[0], s.loginHint(clients[0])
	if len(s.brokers) >= minTolerantBrokers {
		flags = "--wait " + flags
	}
	_, err = fmt.Fprintf(out, `%[1]s: created, with a directory for each broker

1. Copy the directory of each broker to its machine, %[2]s to %[3]s, and so on.
   The user who runs the broker must be able to read the copy.
2. Start each broker:
     troupe broker --data /var/lib/troupe --config %[4]s
3. Log in as the user %[5]s, who may do everything:
     troupe cluster health %[6]s
`, s.dir, s.directory(first), s.install, s.installed(first, serverFile), s.user, flags)
	return err
}

// serverSettings returns the complete configuration of a broker in a new cluster, except its log directories.
func (s *securing) serverSettings(b *securedBroker, join []string) []byte {
	settings := []string{
		config.KeyListen, "SASL_SSL://0.0.0.0:" + clientPort,
		config.KeyAdvertise, "SASL_SSL://" + net.JoinHostPort(b.Host, clientPort),
		"ssl.keystore.location", s.installed(b, certificateFile) + "," + s.installed(b, privateKeyFile),
		"sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256",
		config.KeyAuthorizer, config.StandardAuthorizer,
		config.KeyFirstUser, s.user,
		config.KeyFirstUserPassword, s.installed(b, passwordFile),
		config.KeyCluster, "0.0.0.0:" + clusterPort,
		config.KeyClusterAdvertise, net.JoinHostPort(b.Host, clusterPort),
		config.KeyJoin, strings.Join(join, ","),
		config.KeyClusterKeyFile, s.installed(b, gossipKeyFile),
	}
	return properties("Clients need a user, and other brokers need a certificate.", append(settings, s.linkSettings(b)...)...)
}

// addBroker writes the directory of a broker that is to join the cluster later. The new broker gets the same listeners
// as the present brokers, but on its own host, and on other ports if that host has a broker already.
func (s *securing) addBroker(ctx context.Context, cmd *cobra.Command, c *client.Client, host string) error {
	added, err := futureBroker(ctx, "add-broker", host)
	if err != nil {
		return err
	}
	present := &s.brokers[0]
	if at, _, err := net.SplitHostPort(present.ClusterAddress); err == nil && wire.IsLoopback(at) && !wire.IsLoopback(host) {
		return fmt.Errorf("other machines cannot reach the cluster port of broker %d, %s: "+
			"restart the broker with another address in %s first", present.ID, present.ClusterAddress, config.KeyCluster)
	}
	if present.config[config.KeyClusterTLSCert] == "" && !exists(filepath.Join(s.dir, authorityFile)) {
		return errors.New("the brokers have no certificates for each other: run the command without --add-broker first")
	}
	authority, err := s.authority()
	if err != nil {
		return err
	}
	added.config, added.name = present.config, s.unusedName(host)
	taken := s.takenPorts(added)
	if added.plan, added.same, err = config.PlanNewBroker(present.config, present.hosts, host, s.authorizer, taken...); err != nil {
		return err
	}
	dir := s.directory(added)
	if exists(dir) {
		return fmt.Errorf("%s exists already: start its broker before you add another one on this host, or delete it to get new files", dir)
	}
	keys, err := s.gossipKeys()
	if err != nil {
		return err
	}
	if len(taken) > 0 {
		note(ctx, "%s has a broker already: clients reach the new one at %s; give it a configuration file and a data directory of its own",
			host, cmp.Or(added.plan.Address, added.plan.Both.Listeners))
	}
	out := cmd.OutOrStdout()
	if s.dryRun {
		_, err := fmt.Fprintf(out, "%s would be created, with a certificate for %s\n", dir, strings.Join(added.hosts, " "))
		return err
	}
	own := s.takeOver(added, present)
	if err := s.createBroker(added, authority, keys); err != nil {
		return err
	}
	files := s.installed(added, bothFile)
	if present.plan.Done(true) {
		files += " " + s.installed(added, closedFile)
	}
	if hasOldGossipKey(ctx, c, keys) {
		note(ctx, "the gossip key was replaced since %s was written: copy the file %s of another broker over %s", filepath.Join(s.dir, gossipKeyFile),
			present.config[config.KeyClusterKeyFile], filepath.Join(dir, gossipKeyFile))
	}
	var join []string
	for i := range s.brokers {
		join = append(join, s.brokers[i].ClusterAddress)
	}
	if _, err = fmt.Fprintf(out, `%s: created, with a certificate for %s

Copy the directory to %s on the machine of the new broker, so that the user who runs the broker can read it.
Then start the broker with its settings, and with the list of the other brokers:
  cat %s >> server.properties
  troupe broker --config server.properties --join %s
`, dir, strings.Join(added.hosts, " "), s.install, files, strings.Join(join, ",")); err != nil {
		return err
	}
	return printOwnFiles(out, own, present.secrets, host)
}

// unusedName returns a name for the directory of a new broker that no running broker has.
func (s *securing) unusedName(host string) string {
	name := brokerPrefix + host
	for n := 2; s.any(func(b *securedBroker) bool { return b.usedDirectory() == name }); n++ {
		name = fmt.Sprintf("%s%s-%d", brokerPrefix, host, n)
	}
	return name
}

// takeOver changes the settings that the new broker takes over from the present one. If a setting names a file in the
// directory of the present broker, takeOver replaces it by the same file in the directory of the new broker. It
// returns the settings that name files elsewhere, which the operator has to copy or create.
func (s *securing) takeOver(added, present *securedBroker) (own []config.Setting) {
	for i := range added.same {
		one := &added.same[i]
		if !strings.HasSuffix(one.Key, "store.location") {
			continue
		}
		one.Value = strings.ReplaceAll(one.Value, s.installed(present, "")+"/", s.installed(added, "")+"/")
		if !strings.HasPrefix(one.Value, s.installed(added, "")+"/") {
			own = append(own, *one)
		}
	}
	return own
}

// printOwnFiles lists what the new broker needs besides its directory. These are key stores and trust stores in other
// places, and the settings with secrets, which the present brokers do not reveal.
func printOwnFiles(out io.Writer, files []config.Setting, secrets []string, host string) error {
	var needs []string
	for _, one := range files {
		needs = append(needs, one.Key+": the file "+one.Value)
	}
	for _, key := range secrets {
		needs = append(needs, key+": the value in the configuration of the other brokers")
	}
	if len(needs) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(out, "\nBefore the start, the new broker also needs these files and settings. "+
		"Its certificates must be for %s:\n  %s\n", host, printableLines(needs))
	return err
}

// hasOldGossipKey reports whether a running broker no longer knows the first key in keys, which is the content of the file
// gossip.keys. A new broker with this file would encrypt its gossip with this key, and the running broker could not read that gossip.
func hasOldGossipKey(ctx context.Context, c *client.Client, keys []byte) bool {
	saved, err := gossip.ParseKeys(string(keys))
	rings, askErr := c.GossipKeys(ctx)
	if err != nil || askErr != nil {
		return false
	}
	return slices.ContainsFunc(rings, func(ring client.GossipKeys) bool {
		return len(ring.Fingerprints) > 0 && !slices.Contains(ring.Fingerprints, wire.GossipKey(saved[0]).Fingerprint())
	})
}
