package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// The files that "troupe cluster secure" writes. Each broker has a directory of its own, which is copied to its machine.
const (
	authorityFile    = "authority.pem"
	authorityKeyFile = "authority.key" // stays with the operator
	clientFile       = "client.properties"
	gossipKeyFile    = "gossip.keys"

	brokerPrefix    = "broker-" // begins the name of a broker's directory and certificate
	certificateFile = "broker.pem"
	privateKeyFile  = "broker.key"
	bothFile        = "both.properties"
	closedFile      = "closed.properties"
)

// securing is one run of "troupe cluster secure".
type securing struct {
	dir     string // where the files are written
	install string // directory on each broker's machine, into which the directory of this broker is copied
	user    string
	now     time.Time
	dryRun  bool // the command makes all checks, but changes nothing
	brokers []securedBroker
	losing  []losingClient

	authorizer bool // the brokers have an authorizer, or get one
	ownUsers   bool // clients already log in at the operator's own listeners, so the command creates neither a listener nor a user
}

// securedBroker is a broker with its present state and its plan.
type securedBroker struct {
	client.Broker
	config  map[string]string // settings that differ from the defaults, without secrets
	secrets []string          // keys of the settings with secrets
	name    string            // name of its directory, if --add-broker has chosen one
	plan    config.SecurePlan
	hosts   []string         // names and IP addresses for its certificate
	same    []config.Setting // settings that a new broker takes over from the present brokers
}

const secureHelp = `Secure changes a running cluster from open ports to encryption and logins. Clients continue to work, and no
record is lost:

  1. troupe cluster secure --apply COMMAND           gives the brokers a second listener, with encryption and logins
  2. move the clients to this listener; troupe client list shows those that are left
  3. troupe cluster secure --apply COMMAND --close   closes the open ports, and switches permissions on

The command first creates the files in the directory --dir: an authority, a directory for each broker with its
certificate and settings, and client.properties with the first user, who may do everything. It also lists the clients
that would stop in step 3, with the permissions that they need. Only --renew changes existing files.

It adds only what a broker lacks. If clients log in already, at listeners of yours, these listeners, their certificates
and your users stay as they are. Then the steps only protect the connections between the brokers.

For a new cluster, --new-cluster creates the complete settings of brokers that are closed from the start.

--renew replaces the certificates that the command has made in --dir, and says where to copy them. They keep their
names and private keys, and the brokers need no restart. It also works if they have expired, or if no broker runs.

With --apply, the command restarts the brokers one by one. COMMAND must install the files of one broker, and restart it
with its new settings. The shell runs it once for each broker, with these environment variables:

  BROKER_ID        id of the broker
  BROKER_HOST      name or IP address by which clients reach it
  BROKER_DIR       directory with its files, to be copied into the directory --install-dir on its machine
  BROKER_SETTINGS  file with the new settings, to be appended to its configuration file

After each restart, the command waits until the broker has its new listeners, and until the cluster is healthy and
survives the failure of any one broker. It stops at the first failure. Run it again to continue. With --close, it uses
the new listener and client.properties, whatever --bootstrap says, because the open listener closes meanwhile.

Without --apply, the command changes no broker, and explains how to do it yourself.

Do not copy authority.key to the brokers: everyone who has this file can add brokers to the cluster. For the same
reason, use this authority only for brokers, and not for the certificates of clients.`

func newClusterSecure(std streams, bootstrap *string) *cobra.Command {
	var o secureOptions
	cmd := &cobra.Command{
		Use:   "secure",
		Short: "Change an open cluster to encryption and logins, without an interruption",
		Long:  secureHelp,
		Example: `  troupe cluster secure --dry-run
  troupe cluster secure --apply 'scp -r "$BROKER_DIR" "$BROKER_HOST:/etc/troupe/" &&
    ssh "$BROKER_HOST" "chown -R troupe /etc/troupe/broker-* &&
      cat >> /etc/troupe/server.properties && systemctl restart troupe" < "$BROKER_SETTINGS"'
  troupe cluster secure --add-broker host4
  troupe cluster secure --renew
  troupe cluster secure --new-cluster host1,host2,host3`,
		Args: exactly(),
	}
	set := cmd.Flags()
	set.StringVar(&o.dir, "dir", "troupe-security", "`directory` for the new files")
	set.StringVar(&o.install, "install-dir", "/etc/troupe", "`directory` for these files on the machines of the brokers")
	set.StringVar(&o.user, "user", "admin", "`name` of the first user")
	set.BoolVar(&o.dryRun, "dry-run", false, "only show what would be done")
	set.StringVar(&o.command, "apply", "", "restart the brokers one after the other with this `command`")
	set.BoolVar(&o.closing, "close", false, "with --apply: close the open ports (step 3)")
	set.StringVar(&o.add, "add-broker", "", "create the files of a new broker on this `host`")
	set.StringVar(&o.found, "new-cluster", "", "create the files of a new cluster on these `hosts`, separated by commas")
	set.BoolVar(&o.renewing, "renew", false, "renew the certificates that this command has made in --dir")
	timeoutFlag(set, &o.timeout, 5*time.Minute)
	yesFlag(set, &o.yes)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return o.run(cmd, std, bootstrap) }
	return cmd
}

// secureOptions has the flags of "troupe cluster secure".
type secureOptions struct {
	securing
	rollout
	renewing bool
	add      string // host of a new broker
	found    string // hosts of a new cluster
}

func (o *secureOptions) run(cmd *cobra.Command, std streams, bootstrap *string) error {
	s, r, dryRun, add, found := &o.securing, &o.rollout, o.dryRun, o.add, o.found
	var err error
	if s.user, err = parseUser(s.user); err != nil {
		return err
	}
	switch {
	case strings.ContainsAny(s.user, `"\;`):
		return usagef("--user %s: the name cannot have quotes, backslashes or semicolons here", s.user)
	case o.renewing && add+found+r.command != "":
		return usagef("--renew cannot be used together with --apply, --add-broker or --new-cluster: it only replaces files in --dir")
	case r.closing && r.command == "":
		return usagef("--close needs --apply, with the command that restarts a broker")
	case add != "" && r.command != "":
		return usagef("--add-broker and --apply cannot be used together: a new broker is started, and not restarted")
	}
	if s.dir, err = input.Path(s.dir, os.Getenv("HOME")); err != nil {
		return err
	}
	s.now = std.now()
	if o.renewing {
		return s.renew(cmd, bootstrap)
	}
	if found != "" {
		if add+r.command != "" {
			return usagef("--new-cluster cannot be used together with --add-broker or --apply: it needs no running broker")
		}
		return s.newCluster(cmd, strings.Split(found, ","))
	}
	if r.command != "" && !dryRun {
		if err := requireTerminal(std, r.yes, "The brokers will be restarted one after the other."); err != nil {
			return err
		}
	}
	if r.closing {
		if err := s.useNewListener(cmd, bootstrap); err != nil {
			return err
		}
	}
	err = withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
		if err := s.planAll(ctx, c); err != nil {
			return err
		}
		if add != "" {
			return s.addBroker(ctx, cmd, c, add)
		}
		created, err := s.create(ctx, c)
		if err != nil {
			return err
		}
		return s.printSteps(cmd, created, r.command != "")
	})
	if err != nil || r.command == "" || dryRun {
		return err
	}
	return r.run(cmd, std, *bootstrap, s)
}

// useNewListener makes the command connect to the listener with encryption and logins, as the first user, because the
// command closes the open listener.
func (s *securing) useNewListener(cmd *cobra.Command, bootstrap *string) error {
	set := cmd.Flags()
	if set.Lookup(flagCommandConfig).Value.String() != "" || set.Lookup(flagLogin).Value.String() != "" {
		return nil
	}
	path := filepath.Join(s.dir, clientFile)
	settings, err := readSettings(path)
	if err != nil {
		return fmt.Errorf("%w; begin without --close, give the --dir of the former run, or log in with --%s or --%s", err, flagLogin, flagCommandConfig)
	}
	*bootstrap = cmp.Or(settings["bootstrap.servers"], *bootstrap)
	return set.Set(flagCommandConfig, path)
}

// planAll asks the brokers for their configurations, and plans the changes. It returns an error if the cluster cannot be secured.
// planAll writes no files.
func (s *securing) planAll(ctx context.Context, c *client.Client) error {
	cluster, err := c.DescribeCluster(ctx)
	if err != nil {
		return explain(err, "")
	}
	clients, err := c.ConnectedClients(ctx) // before the command opens further connections
	if err != nil {
		note(ctx, "some clients are missing in the list below: %v", err)
	}
	for i := range cluster.Brokers {
		b, err := askBroker(ctx, &cluster.Brokers[i])
		if err != nil {
			return fmt.Errorf("cannot read the configuration of broker %d: %w; all brokers must run", b.ID, err)
		}
		b.hosts = hostsOf(ctx, &b.Broker)
		s.brokers = append(s.brokers, b)
	}
	for range 2 { // if one broker has or gets an authorizer, the second round plans one for all
		for i := range s.brokers {
			if err := s.planFor(&s.brokers[i]); err != nil {
				return err
			}
		}
	}
	s.ownUsers = !exists(filepath.Join(s.dir, clientFile)) && !s.any(func(b *securedBroker) bool { return b.plan.AddListener })
	return s.findLosses(ctx, c, clients)
}

// planFor plans the change of one broker.
func (s *securing) planFor(b *securedBroker) (err error) {
	if b.plan, err = config.PlanSecurity(b.config, b.Host, s.authorizer, s.takenPorts(b)...); err != nil {
		return fmt.Errorf("broker %d: %w", b.ID, err)
	}
	s.authorizer = s.authorizer || b.plan.Authorize || b.config[config.KeyAuthorizer] != ""
	return nil
}

// takenPorts returns the present and the planned ports of the other brokers on the machine of a broker. Brokers on
// different loopback addresses can have the same ports, unless one of them listens on all addresses.
func (s *securing) takenPorts(b *securedBroker) (taken []uint16) {
	_, everywhere := config.Ports(b.config)
	for i := range s.brokers {
		other := &s.brokers[i]
		ports, otherEverywhere := config.Ports(other.config)
		sameHost := slices.ContainsFunc(b.hosts, func(host string) bool { return slices.Contains(other.hosts, host) })
		overlap := wire.IsLoopback(b.Host) && wire.IsLoopback(other.Host) && (everywhere || otherEverywhere)
		if other.ID == b.ID || !sameHost && !overlap {
			continue
		}
		taken = append(taken, ports...)
		for _, address := range []string{other.plan.Address, other.ClusterAddress} {
			_, text, _ := net.SplitHostPort(address) // "" without an address
			if port, err := strconv.ParseUint(text, 10, 16); err == nil {
				taken = append(taken, uint16(port))
			}
		}
	}
	return taken
}

// loginHint returns the flags with which a command reaches the secured cluster. They include the address of a broker only
// if TROUPE_BOOTSTRAP would override the addresses in the file.
func (s *securing) loginHint(address string) string {
	hint := "--command-config " + shellWord(filepath.Join(s.dir, clientFile))
	if os.Getenv(bootstrapVariable) != "" {
		return "--bootstrap " + address + " " + hint
	}
	return hint
}

// any reports whether a condition is true for at least one of the brokers.
func (s *securing) any(condition func(*securedBroker) bool) bool {
	return slices.ContainsFunc(s.brokers, func(b securedBroker) bool { return condition(&b) })
}

// done reports whether "troupe cluster secure" has nothing left to do on any broker.
func (s *securing) done() bool {
	return !s.any(func(b *securedBroker) bool { return !b.plan.Done(true) })
}

// closesListeners reports whether clients have to move, because step 3 removes listeners.
func (s *securing) closesListeners() bool {
	return s.any(func(b *securedBroker) bool { return len(b.plan.Open) > 0 })
}

// askBroker asks a broker for the settings that it was started with. Only the broker itself knows them.
func askBroker(ctx context.Context, broker *client.Broker) (securedBroker, error) {
	b := securedBroker{Broker: *broker, config: make(map[string]string)}
	c, err := connect(ctx, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))
	if err != nil {
		return b, err
	}
	defer func() { _ = c.Close() }() // the client was needed only for this request
	entries, err := c.DescribeConfigs(ctx, client.BrokerConfigs(fmt.Sprint(b.ID)))
	for _, e := range entries {
		switch {
		case e.Source == wire.SourceDefault:
		case e.Sensitive:
			b.secrets = append(b.secrets, e.Name)
		case e.Value != nil:
			b.config[e.Name] = *e.Value
		}
	}
	b.config[config.KeyCluster] = cmp.Or(b.config[config.KeyCluster], b.ClusterAddress)
	return b, err
}

// hostsOf returns the names and IP addresses by which clients and other brokers reach a broker.
func hostsOf(ctx context.Context, b *client.Broker) []string {
	hosts := []string{b.Host}
	if host, _, err := net.SplitHostPort(b.ClusterAddress); err == nil {
		hosts = append(hosts, host)
	}
	for _, host := range slices.Clone(hosts) {
		addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // empty if only the brokers can resolve the name
		for _, ip := range addresses {
			hosts = append(hosts, ip.WithZone("").Unmap().String()) // certificates have no zones
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// printSteps shows how far each broker is, what clients would lose, and what the operator does next. If the parameter
// "applies" is true, the command itself restarts the brokers, so printSteps does not say how to restart them.
func (s *securing) printSteps(cmd *cobra.Command, created string, applies bool) error {
	out := cmd.OutOrStdout()
	var rows [][]string
	for i := range s.brokers {
		b := &s.brokers[i]
		address := "none needed"
		if b.plan.AddListener {
			address = b.plan.Address
		} else if b.plan.Address != "" {
			address = "present"
		}
		rows = append(rows, []string{fmt.Sprint(b.ID), net.JoinHostPort(b.Host, fmt.Sprint(b.Port)), address, strings.Join(b.hosts, " "), nextStep(&b.plan)})
	}
	if err := writeTable(out, []string{"BROKER", "CLIENTS NOW", "NEW LISTENER", "CERTIFICATE FOR", "NEXT STEP"}, rows); err != nil {
		return err
	}
	if err := s.printLosses(out); err != nil {
		return err
	}
	if !s.ownUsers {
		path, has := filepath.Join(s.dir, clientFile), "has"
		if !exists(path) {
			has = "would have"
		}
		if _, err := fmt.Fprintf(out, "\nUser %s: %s. The file %s %s the password.\n", s.user, created, path, has); err != nil {
			return err
		}
	}
	at := slices.IndexFunc(s.brokers, func(b securedBroker) bool { return !b.plan.Done(true) })
	if applies || at < 0 {
		return nil
	}
	example := &s.brokers[at]
	move, login := "Nothing: the clients log in already, and keep their listeners.", ""
	if len(s.losing) > 0 {
		move = `Give the clients their permissions, with "troupe acl grant". They log in already, and keep their listeners.`
	}
	if s.closesListeners() {
		move = `Add the users and permissions of the clients, with "troupe user add" and "troupe acl grant". Then move the
   clients of the open listeners to the new one.`
	}
	if !s.ownUsers {
		login = fmt.Sprintf(`
   Now the command troupe needs the new listener, too. Add to each command, such as troupe cluster health:
     %s`, s.loginHint(cmp.Or(example.plan.Address, "HOST:PORT")))
	}
	_, err := fmt.Fprintf(out, `
1. Restart the brokers one after the other with their new settings. Either give the command that restarts one broker to
     troupe cluster secure --apply COMMAND
   or do it yourself: copy the directory of each broker to its machine, %[1]s to %[2]s, and so on.
   Before each start, append the new settings to the configuration file of the broker:
     cat %[3]s >> server.properties
   After each start, repeat "troupe cluster health" until it says "healthy". With at least three brokers, and three
   replicas of every topic, "troupe cluster health --wait" waits for you.
2. %[4]s
3. Close the open ports: add --close to the command of step 1, or restart the brokers yourself, now with
     cat %[5]s >> server.properties%[6]s

Flags and environment variables take precedence over the configuration file. So remove --listen and --advertise from
the command line of the brokers. In step 1, a broker may log "link refused" once before its restart. This is normal: the
restarted brokers first try to connect to it with TLS, and then connect without TLS.
`, s.directory(example), s.install, s.installed(example, bothFile), move, s.installed(example, closedFile), login)
	return err
}

// nextStep names the steps of the help text that are left for a broker.
func nextStep(plan *config.SecurePlan) string {
	switch {
	case plan.Done(true):
		return "none: done"
	case !plan.Done(false):
		return "1"
	case len(plan.Open) == 0:
		return "3" // no client has to move
	default:
		return "2 and 3"
	}
}
