package config

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// The keys of a broker's directories and addresses. A key that also exists in Kafka has Kafka's name. Each key also has a short
// name: the name of its flag. Configuration files and the environment accept both names.
const (
	KeyData      = "log.dirs"             // --data
	KeyListen    = "listeners"            // --listen
	KeyAdvertise = "advertised.listeners" // --advertise
	KeyCluster   = "cluster.listener"     // --cluster
	KeyAdmin     = "admin.listener"       // --admin
)

// The keys for joining a cluster, and for the connections to its brokers.
const (
	KeyJoin             = "cluster.join"      // --join
	KeyClusterAdvertise = "cluster.advertise" // --cluster-advertise
	KeyClusterKeyFile   = "cluster.key.file"  // --cluster-key-file
	KeyClusterTLSCert   = "cluster.tls.cert"  // --cluster-tls-cert
	KeyClusterTLSKey    = "cluster.tls.key"   // --cluster-tls-key
	KeyClusterTLSCA     = "cluster.tls.ca"    // --cluster-tls-ca

	KeyClusterTLSOptional = "cluster.tls.optional"
)

// KeyRejoinMarker names the file without which a removed broker joins its cluster again, as a new broker.
const KeyRejoinMarker = "cluster.rejoin.marker"

// KeyChaosTokenFile names the file with the token that allows a request to stop or crash actors of this broker.
const KeyChaosTokenFile = "chaos.token.file" // --chaos-token-file

// The keys of the first user of a new cluster.
const (
	KeyFirstUser         = "first.user"               // --first-user
	KeyFirstUserPassword = "first.user.password.file" // --first-user-password-file
)

// The broker's id and rack.
const (
	KeyNodeID = "node.id"     // --node-id
	KeyRack   = "broker.rack" // --rack
)

// aliases maps short names, and Kafka's older names, to keys.
var aliases = map[string]string{
	"data":      KeyData,
	"listen":    KeyListen,
	"advertise": KeyAdvertise,
	"cluster":   KeyCluster,
	"admin":     KeyAdmin,
	"log.dir":   KeyData,
	"broker.id": KeyNodeID,
	"node-id":   KeyNodeID,
	"rack":      KeyRack,
	"join":      KeyJoin,

	"cluster-advertise": KeyClusterAdvertise,
	"cluster-key-file":  KeyClusterKeyFile,
	"cluster-tls-cert":  KeyClusterTLSCert,
	"cluster-tls-key":   KeyClusterTLSKey,
	"cluster-tls-ca":    KeyClusterTLSCA,
	"chaos-token-file":  KeyChaosTokenFile,

	"first-user":               KeyFirstUser,
	"first-user-password-file": KeyFirstUserPassword,
}

// AdminOff is the admin address that disables the admin server.
const AdminOff = "off"

// Default returns the configuration of a single broker that only this machine can reach.
func Default() Config {
	return Config{
		Data:      []string{"troupe-data"},
		Listeners: ListenAt("127.0.0.1:9092"),
		Cluster:   "127.0.0.1:7946",
		Admin:     "127.0.0.1:9644",
		Static:    map[string]string{},
	}
}

// Config is the configuration that a broker starts with. It never changes. Values that were changed while brokers run are in
// the metadata log, and take precedence over Static.
type Config struct {
	Data      []string   // log directories; the first also holds the metadata
	Listeners []Listener // ports for clients, in the order of the configuration
	Cluster   string     // host:port for other brokers
	Admin     string     // host:port of the admin server, or AdminOff

	AdminSecurity AdminSecurity
	RegistryTLS   *certs.Config // of RegistryPort; nil without TLS

	Join             []string // host:port of each broker to join
	ClusterAdvertise string   // host:port that other brokers connect to; port 0: the port of Cluster; "": derived from Cluster
	ClusterKeyFile   string   // file with the keys that encrypt gossip, or "" for no encryption
	ClusterTLS       TLSFiles // certificates for TLS between brokers

	// ClusterTLSOptional also allows connections to brokers without TLS. It is needed while a cluster changes to TLS.
	ClusterTLSOptional bool

	Quorum Quorum // Kafka's settings for controllers, whose addresses a broker can use instead of Join

	FirstUser FirstUser // created together with the cluster

	ChaosTokenFile string // file with the token for requests to stop or crash actors; "" refuses all of them

	// Static has the validated values of the keys that were set, by Kafka's names. It has only keys that DescribeConfigs knows.
	// Kafka calls these values STATIC_BROKER_CONFIG.
	Static map[string]string

	// Ignored lists Kafka's keys that were set but have no effect in Troupe, sorted.
	Ignored []string
	// Unknown lists the KAFKA_ variables of the environment that name no broker configuration, sorted.
	Unknown []string
	// Overridden lists the settings that another source overrides, sorted by key.
	Overridden []Overridden
	// Objections lists the settings that an operator should change.
	Objections []Objection

	FirstTopics []wire.NewTopic // created at each start if they are missing
	InImage     bool            // the broker runs in the container image: see ImageFile

	scramUsers   []account              // created together with the cluster
	storeSecrets map[string]wire.Secret // by key; Static has "hidden" instead
	registry     *registrySettings      // nil without a schema registry
}

// TLSFiles are PEM files with which brokers authenticate to each other. All are "" without TLS.
type TLSFiles struct{ Cert, Key, CA string }

// Validate returns an error if the directories, the addresses or the settings of the cluster cannot work. It opens no files.
func (c Config) Validate() error {
	if len(c.Data) == 0 {
		return fmt.Errorf("%s is empty; name at least one directory, as in --data ./troupe-data", KeyData)
	}
	seen := make(map[string]bool, len(c.Data))
	for _, dir := range c.Data {
		if dir == "" {
			return fmt.Errorf("%s has an empty entry; name a directory, as in --data ./troupe-data", KeyData)
		}
		if seen[filepath.Clean(dir)] {
			return fmt.Errorf("%s names %s twice; name each directory once", KeyData, dir)
		}
		seen[filepath.Clean(dir)] = true
	}
	if len(c.Listeners) == 0 {
		return fmt.Errorf("%s is empty; write host:port, as in --listen 127.0.0.1:9092", KeyListen)
	}
	for _, port := range c.ports() {
		if _, _, err := SplitAddress(port.address); err != nil {
			return fmt.Errorf("%s: %w", port.key, err)
		}
	}
	return errors.Join(c.validatePorts(), c.validateCluster(), c.validateAuthorizer(), c.validateRegistry(), c.FirstUser.validate())
}

// port is a configured port, with the key that sets it.
type port struct{ key, address string }

// ports lists the ports that the broker binds.
func (c Config) ports() []port {
	var list []port
	for _, l := range c.Listeners {
		list = append(list, port{KeyListen, l.Address})
	}
	list = append(list, port{KeyCluster, c.Cluster})
	if c.Admin != AdminOff {
		list = append(list, port{KeyAdmin, c.Admin})
	}
	if address := c.RegistryPort().Address; address != "" {
		list = append(list, port{KeyRegistryListen, address})
	}
	return list
}

// validatePorts returns an error if two ports cannot both be bound. Its error is more helpful than that of a failed bind.
func (c Config) validatePorts() error {
	ports := c.ports()
	for i, a := range ports {
		for _, b := range ports[:i] {
			if overlaps(a.address, b.address) {
				return fmt.Errorf("%s %s and %s %s use the same port; give each its own port (0 stands for any free port)", b.key, b.address, a.key, a.address)
			}
		}
	}
	return nil
}
