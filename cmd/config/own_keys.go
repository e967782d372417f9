package config

import (
	"strings"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
)

// ownKey is a broker key that Kafka does not have, and that only this package and package node read. A change of its value needs a restart.
type ownKey struct {
	doc       string // description in cmd/manual/SETTINGS.md
	byDefault string // value without a setting, or "" for none
	secret    bool   // Config.Static has "hidden" instead of the value

	// set is nil if newConfig reads the key together with others.
	set func(c *Config, value string, r reader) error
}

// ownKeys has the keys by name. All other broker keys are in the tables of package settings.
var ownKeys = map[string]ownKey{
	KeyCluster: {
		doc:       "The address that the broker listens on for other brokers, as host:port, with TCP and UDP.",
		byDefault: Default().Cluster,
		set: func(c *Config, value string, r reader) (err error) {
			c.Cluster, err = parseAddress(value, r.names)
			return err
		},
	},
	KeyClusterAdvertise: {
		doc: "The address that other brokers connect to, if it differs from cluster.listener.",
		set: func(c *Config, value string, _ reader) error {
			address, err := (listenerNames{}).only(value)
			if err == nil {
				c.ClusterAdvertise, err = parseAdvertised(address)
			}
			return err
		},
	},
	KeyJoin: {
		doc: "The cluster addresses of brokers to join, separated by commas. Without them, a new broker founds a cluster of its own.",
		set: func(c *Config, value string, _ reader) (err error) {
			c.Join, err = parseJoin(value)
			return err
		},
	},
	KeyRejoinMarker: {
		doc: "A file that the broker creates at each start, outside of its log directories. If the cluster has removed the broker and " +
			"the file is missing, the broker sets its logs aside and joins as a new broker. For volumes that outlive their pods. " +
			"A missing file also shows that the pod is new, so that leaderships wait for caches of the DNS.",
		set: func(*Config, string, reader) error { return nil }, // the broker takes the value from Config.Static
	},
	KeyClusterKeyFile: {
		doc: "The file with the keys that encrypt gossip, one on each line. The broker writes to the file when the key is rotated.",
		set: setPath(func(c *Config) *string { return &c.ClusterKeyFile }),
	},
	KeyClusterTLSCert: {
		doc: "The file with this broker's certificate for other brokers, in PEM. It needs cluster.tls.key and cluster.tls.ca.",
		set: setPath(func(c *Config) *string { return &c.ClusterTLS.Cert }),
	},
	KeyClusterTLSKey: {
		doc: "The file with the private key of cluster.tls.cert, in PEM.",
		set: setPath(func(c *Config) *string { return &c.ClusterTLS.Key }),
	},
	KeyClusterTLSCA: {
		doc: "The file with the authority that signs the certificates of brokers. Every certificate that it has signed can join the cluster.",
		set: setPath(func(c *Config) *string { return &c.ClusterTLS.CA }),
	},
	KeyClusterTLSOptional: {
		doc:       "Whether a broker with a certificate also connects to brokers without TLS, and accepts them. For a cluster that changes to TLS.",
		byDefault: "false",
		set:       setBool(func(c *Config) *bool { return &c.ClusterTLSOptional }),
	},
	KeyAdmin: {
		doc:       "The address of the console and the metrics: host:port, the same after https:// for TLS, or off.",
		byDefault: Default().Admin,
		set: func(c *Config, value string, r reader) (err error) {
			if c.Admin = strings.ToLower(value); c.Admin != AdminOff {
				c.Admin, err = parseAddress(adminAddress(c.Admin), r.names)
			}
			return err
		},
	},
	keyMonitoringLogin: {
		doc:       "Whether the metrics and the probes on the admin port need a login, as the console does. It needs authorizer.class.name.",
		byDefault: "false",
		set:       setBool(func(c *Config) *bool { return &c.AdminSecurity.Monitoring }),
	},
	keyAllowedHosts: {
		doc: "The host names that the console accepts besides localhost and IP addresses, separated by commas. Metrics and probes are exempt. " +
			"Without this setting, a port that is not on loopback accepts all names.",
		set: setAllowedHosts,
	},
	KeyProbes: {
		doc: "The address of a port that answers only /healthz, /readyz and /insyncz, without TLS, login and reasons: host:port, or off.",
		set: func(c *Config, value string, r reader) (err error) {
			if value != "" && !strings.EqualFold(value, AdminOff) {
				c.AdminSecurity.Probes, err = parseAddress(value, r.names)
			}
			return err
		},
	},
	KeyChaosTokenFile: {
		doc: "The file with the token that allows requests to the admin port to kill actors and to inject faults. For tests.",
		set: setPath(func(c *Config) *string { return &c.ChaosTokenFile }),
	},
	KeyFirstUser: {
		doc: "The name of a user that is created with a new cluster, and may do everything. An existing cluster ignores it.",
		set: func(c *Config, value string, _ reader) error {
			c.FirstUser.Name = wire.Principal(value).User()
			return nil
		},
	},
	KeyFirstUserPassword: {
		doc: "The file with the password of first.user. Only the broker that founds the cluster reads it.",
		set: setPath(func(c *Config) *string { return &c.FirstUser.PasswordFile }),
	},
	KeyRegistryListen: {
		doc:       "The address of the built-in schema registry: host:port, the same after https:// for TLS, or off. The usual port is 8081.",
		byDefault: AdminOff,
		set:       checkWith(parseRegistryAddress),
	},
	KeyRegistryLogin: {
		doc: "Whether the port of the schema registry demands a password, a token or a certificate. By default, it does if any listener does.",
		set: checkWith(parseBool),
	},
	keyRegistryClearText: {
		doc:       "Whether the port of the schema registry accepts passwords and tokens from the network without TLS, such as behind a proxy.",
		byDefault: "false",
		set:       checkWith(parseBool),
	},
	keyRegistryHosts: {doc: "Like admin.allowed.hosts, for the port of the schema registry.", set: checkWith(parseHosts)},
	keyRegistryURL: {
		doc:    "The address of the schema registry with which the console decodes records, or several addresses separated by commas.",
		secret: true, // the address may have a login
	},
	keyRegistryUser: {doc: "The login at the schema registry, as user:password.", secret: true},
	registryPrefix + "basic.auth.credentials.source": {
		doc: "USER_INFO or URL, as for Confluent's clients. The broker finds the login in both places without this setting.",
		set: checkCredentialsSource,
	},
	registryPrefix + "ssl.truststore.location": {
		doc: "The file with the authorities that sign the certificate of the schema registry: PEM, PKCS #12 or JKS. Without it, those of the system.",
	},
	registryPrefix + "ssl.truststore.password": {doc: "The password of the trust store for the schema registry.", secret: true},
	registryPrefix + "ssl.truststore.type":     {doc: "Accepted as for Confluent's clients. The broker recognizes the format itself."},
	registryPrefix + "ssl.keystore.location":   {doc: "The file with the private key and the certificate that the broker shows to the schema registry."},
	registryPrefix + "ssl.keystore.password":   {doc: "The password of the key store for the schema registry.", secret: true},
	registryPrefix + "ssl.keystore.type":       {doc: "Accepted as for Confluent's clients. The broker recognizes the format itself."},
	registryPrefix + "ssl.key.password":        {doc: "The password of the private key for the schema registry, if it has its own.", secret: true},
}

// checkWith returns the function ownKey.set for a value that stays in Config.Static.
func checkWith[T any](parse func(string) (T, error)) func(*Config, string, reader) error {
	return func(_ *Config, value string, _ reader) error {
		_, err := parse(value)
		return err
	}
}

// setPath returns the function ownKey.set for a field that holds the path of a file.
func setPath(field func(*Config) *string) func(*Config, string, reader) error {
	return func(c *Config, value string, r reader) (err error) {
		*field(c), err = input.Path(value, r.home)
		return err
	}
}

// setBool returns the function ownKey.set for a field that is true or false.
func setBool(field func(*Config) *bool) func(*Config, string, reader) error {
	return func(c *Config, value string, _ reader) (err error) {
		*field(c), err = parseBool(value)
		return err
	}
}
