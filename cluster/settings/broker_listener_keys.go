package settings

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// accepted accepts every value. The broker checks these keys later, together with the other keys of each listener that uses them.
func accepted(string) error { return nil }

// IsListenerKey reports whether a broker key can be set for one listener.
func IsListenerKey(name string) bool {
	return hasKey(brokerListenerKeys, name) || hasKey(limitKeys[:2], name)
}

// SecurityKeys returns the broker keys for the encryption and authentication of listeners. The caller must not change them.
func SecurityKeys() []Key { return brokerListenerKeys }

// The names of the broker keys that limit connections.
const (
	KeyMaxConnections = "max.connections"
	KeyPerIP          = "max.connections.per.ip"
	KeyPerIPOverrides = "max.connections.per.ip.overrides"
	KeyCreationRate   = "max.connection.creation.rate"
)

// limitKeys are the broker keys that limit connections. The first two can also be set for one listener.
var limitKeys = []Key{
	{
		Name: KeyMaxConnections, Type: wire.TypeInt, Default: "20000", validate: atLeast(1), Update: PerBroker,
		// Kafka: the default is no limit. Troupe limits the connections by default.
		Doc: "The largest number of client connections. It can also be set for one listener.",
	},
	{
		Name: KeyCreationRate, Type: wire.TypeInt, Default: "2147483647", validate: atLeast(1), Update: PerBroker,
		Doc: "How many clients can connect in a second. Further clients wait. It can also be set for one listener.",
	},
	{
		Name: KeyPerIP, Type: wire.TypeInt, Default: "2147483647", Update: PerBroker,
		Doc: "The largest number of connections from one IP address.",
	},
	{
		Name: KeyPerIPOverrides, Type: wire.TypeString, Default: "", Update: PerBroker,
		validate: func(value string) error { _, err := ParseConnectionOverrides(value); return err },
		Doc:      "Other values of max.connections.per.ip for some hosts, as host:number,host:number.",
	},
}

// ParseConnectionOverrides parses max.connections.per.ip.overrides. It returns the number of connections for each host name or IP
// address.
func ParseConnectionOverrides(value string) (map[string]int, error) {
	limits := make(map[string]int)
	for _, entry := range SplitList(value) {
		colon := strings.LastIndexByte(entry, ':') // the last one, because an IPv6 address has colons too
		n, err := strconv.ParseUint(entry[colon+1:], 10, 31)
		if colon < 1 || err != nil {
			return nil, fmt.Errorf("expected host:number, as in 10.0.0.1:100, and not %.100q", entry)
		}
		limits[strings.Trim(entry[:colon], "[] ")] = int(n)
	}
	return limits, nil
}

// brokerListenerKeys are the broker keys for encryption and authentication. Each can be set for one listener, with the
// listener's name in lower case. For example, listener.name.outside.ssl.client.auth is for the listener OUTSIDE.
//
// Kafka: most of these keys can change while the broker runs. In Troupe, only the keys of a listener's stores can, and only
// with the name of the listener. Each broker keeps these changes itself, so that the metadata log has no passwords.
var brokerListenerKeys = []Key{
	{
		Name: "ssl.keystore.location", Type: wire.TypeString, Unset: true, validate: accepted,
		Doc: "The file with the private key and the certificates of the broker, " +
			"for listeners with the protocol SSL or SASL_SSL: PEM, PKCS12 or JKS. " +
			"In PEM, several files are possible, separated by commas. The broker adopts replaced files within seconds.",
	},
	{
		Name: "ssl.keystore.password", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "The password of ssl.keystore.location.",
	},
	{
		Name: "ssl.keystore.key", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "The private key of the broker in PEM, instead of ssl.keystore.location.",
	},
	{
		Name: "ssl.keystore.certificate.chain", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "The certificates for ssl.keystore.key in PEM.",
	},
	{
		Name: "ssl.key.password", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "The password of the private key, if it differs from ssl.keystore.password.",
	},
	{
		Name: "ssl.truststore.location", Type: wire.TypeString, Unset: true, validate: accepted,
		Doc: "The file with the authorities that sign the certificates of clients: PEM, PKCS12 or JKS.",
	},
	{
		Name: "ssl.truststore.password", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "The password of ssl.truststore.location.",
	},
	{
		Name: "ssl.truststore.certificates", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "The authorities that sign the certificates of clients, as text in PEM, instead of ssl.truststore.location.",
	},
	{
		Name: "ssl.client.auth", Type: wire.TypeString, Default: "none", validate: accepted,
		Doc: "Whether clients need a certificate: required, requested or none.",
	},
	{
		Name: "ssl.principal.mapping.rules", Type: wire.TypeString, Default: "DEFAULT", validate: accepted,
		Doc: "Rules that turn the subject of a client's certificate into a user name.",
	},
	{
		Name: "ssl.enabled.protocols", Type: wire.TypeList, Default: "TLSv1.2,TLSv1.3", validate: accepted,
		Doc: "The versions of TLS that the broker accepts.",
	},
	{
		Name: "ssl.cipher.suites", Type: wire.TypeList, Default: "", validate: accepted,
		Doc: "The cipher suites that the broker accepts. Without a value, it accepts all that are safe.",
	},
	{
		// Kafka: the default is GSSAPI (Kerberos). Troupe does not support GSSAPI, and the key has no default.
		Name: "sasl.enabled.mechanisms", Type: wire.TypeList, Unset: true, validate: accepted,
		Doc: "How clients authenticate at listeners with the protocol SASL_SSL or SASL_PLAINTEXT: SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER.",
	},
	{
		Name: "sasl.jaas.config", Type: wire.TypePassword, Unset: true, Sensitive: true, validate: accepted,
		Doc: "A login module, usually after listener.name.NAME.MECHANISM. The options user_NAME of PlainLoginModule are the only " +
			"users of PLAIN at the listener. The options ssl.* of OAuthBearerLoginModule apply to sasl.oauthbearer.jwks.endpoint.url.",
	},
	{
		Name: "sasl.server.max.receive.size", Type: wire.TypeInt, Default: "524288", validate: accepted,
		Doc: "The largest size of an OAuth token or another SASL message, in bytes. Values above the default have no further effect.",
	},
	{
		// Kafka: an option of Java, and no key.
		Name: "java.security.auth.login.config", Type: wire.TypeString, Unset: true, validate: accepted,
		Doc: "A JAAS file with the section KafkaServer or NAME.KafkaServer, for listeners without sasl.jaas.config. " +
			"The Java option with this name in KAFKA_OPTS also sets it.",
	},
	{
		Name: "connections.max.reauth.ms", Type: wire.TypeLong, Default: "0",
		Doc: "The time after which a client must authenticate again, in milliseconds. With 0, it must do so only when its OAuth token expires.",
	},
	{
		Name: "connection.failed.authentication.delay.ms", Type: wire.TypeInt, Default: "100",
		Doc: "The time from a wrong password until the broker refuses the client, in milliseconds.",
	},
	{
		Name: "sasl.oauthbearer.jwks.endpoint.url", Type: wire.TypeString, Unset: true, validate: accepted,
		Doc: "The address of the keys that sign OAuth tokens, as a JSON Web Key Set: https://... or file:/path.",
	},
	{
		Name: "sasl.oauthbearer.expected.issuer", Type: wire.TypeString, Unset: true, validate: accepted,
		Doc: "The claim iss of OAuth tokens. Tokens of other issuers are refused.",
	},
	{
		Name: "sasl.oauthbearer.expected.audience", Type: wire.TypeList, Unset: true, validate: accepted,
		Doc: "The claim aud of OAuth tokens. A token needs one of these values.",
	},
	{
		Name: "sasl.oauthbearer.sub.claim.name", Type: wire.TypeString, Default: "sub", validate: accepted,
		Doc: "The claim of OAuth tokens with the name of the user.",
	},
	{
		Name: "sasl.oauthbearer.clock.skew.seconds", Type: wire.TypeInt, Default: "30",
		Doc: "How much the clock of the issuer of OAuth tokens may differ, in seconds.",
	},
	{
		Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: wire.TypeLong, Default: "3600000",
		Doc: "The time after which the broker loads the keys for OAuth tokens again, in milliseconds.",
	},
}
