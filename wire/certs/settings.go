package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// The settings that this package reads. Their names and meanings are Kafka's.
const (
	keyStoreLocation    = "ssl.keystore.location"
	keyStorePassword    = "ssl.keystore.password"
	keyStoreKey         = "ssl.keystore.key"
	keyStoreChain       = "ssl.keystore.certificate.chain"
	keyPassword         = "ssl.key.password"
	trustStoreLocation  = "ssl.truststore.location"
	trustStorePassword  = "ssl.truststore.password"
	trustStoreCerts     = "ssl.truststore.certificates"
	keyClientAuth       = "ssl.client.auth"
	keyProtocols        = "ssl.enabled.protocols"
	keyCipherSuites     = "ssl.cipher.suites"
	keyPrincipalRules   = "ssl.principal.mapping.rules"
	keyEndpointIdentity = "ssl.endpoint.identification.algorithm"
	keyEngineFactory    = "ssl.engine.factory.class"
)

// Config says where the certificates of a listener or client are, and how it uses TLS.
type Config struct {
	KeyStore     Store              // private key and certificates of this side; the zero Store stands for none
	TrustStore   Store              // certificates of the authorities that the other side's certificate must come from
	Uses         []x509.ExtKeyUsage // what the certificate of this side must be valid for
	ClientAuth   tls.ClientAuthType
	MinVersion   uint16 // 0: the default of crypto/tls
	MaxVersion   uint16 // 0: the default of crypto/tls
	CipherSuites []uint16
	Principals   Rules // rules that turn the names in client certificates into users
	AnyHost      bool  // a client accepts a certificate of the server also if it is for another host
}

// Store says where private keys or certificates are: in files, or in the value of a setting.
type Store struct {
	Setting     string      // name of the setting, for error messages
	Files       []string    // PEM files that belong together, or one file of another format
	Text        wire.Secret // PEM
	Password    Password
	KeyPassword Password // password of the private key, if it differs from Password

	keyBytes int // length of the part of Text that comes from ssl.keystore.key
}

// Password decrypts a store or a private key.
type Password struct {
	Setting string // name of the setting, for error messages; "" if there is none
	Value   wire.Secret
}

// trimmed returns the password without space around it.
func (p Password) trimmed() Password {
	return Password{p.Setting, wire.NewSecret(strings.TrimSpace(p.Value.Reveal()))}
}

func (p Password) hasSpace() bool { return p.trimmed().Value.Reveal() != p.Value.Reveal() }

// explain replaces errWrongPassword by an error that says how to correct the setting. It returns other errors unchanged.
func (p Password) explain(what string, err error) error {
	switch {
	case !errors.Is(err, errWrongPassword):
		return err
	case p.Setting == "":
		return fmt.Errorf("%s is encrypted, and there is no setting for its password; store it without a password", what)
	case p.Value.Reveal() == "":
		return fmt.Errorf("%s is encrypted; set %s to its password", what, p.Setting)
	}
	return fmt.Errorf("%s cannot be decrypted: the password in %s is wrong, or the file is damaged", what, p.Setting)
}

func (s *Store) isSet() bool { return len(s.Files) > 0 || s.Text.Reveal() != "" }

// ParseListener returns the configuration of a listener with the protocol SSL or SASL_SSL. Its argument has the settings
// of this listener. The keys are those of Kafka, without the prefix listener.name.*.
func ParseListener(settings map[string]string) (Config, error) {
	cfg, err := parse(settings)
	if err != nil {
		return Config{}, err
	}
	if !cfg.KeyStore.isSet() {
		return Config{}, fmt.Errorf("a listener with TLS needs a certificate: set %s to a file with the private key and its certificates", keyStoreLocation)
	}
	cfg.Uses = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	switch auth := setting(settings, keyClientAuth); strings.ToLower(auth) {
	case "", "none":
	case "requested":
		cfg.ClientAuth = tls.VerifyClientCertIfGiven
	case "required":
		cfg.ClientAuth = tls.RequireAndVerifyClientCert
	default:
		return Config{}, fmt.Errorf("%s: %q is not supported; write none, requested or required", keyClientAuth, auth)
	}
	if cfg.Principals, err = parseRules(settings[keyPrincipalRules]); err != nil {
		return Config{}, fmt.Errorf("%s: %w", keyPrincipalRules, err)
	}
	// Kafka: without a trust store, every authority of the JVM may sign client certificates, so everybody can get such a certificate.
	// Troupe requires a trust store instead.
	if cfg.ClientAuth != tls.NoClientCert && !cfg.TrustStore.isSet() {
		return Config{}, fmt.Errorf("%s=%s needs the authorities that sign the certificates of clients: set %s",
			keyClientAuth, setting(settings, keyClientAuth), trustStoreLocation)
	}
	return cfg, nil
}

// ParseClient returns the configuration of a client. Without a trust store, the client accepts the authorities of its system.
func ParseClient(settings map[string]string) (Config, error) {
	cfg, err := parse(settings)
	if err != nil {
		return Config{}, err
	}
	cfg.Uses = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	switch algorithm, given := settings[keyEndpointIdentity]; {
	case !given || strings.EqualFold(strings.TrimSpace(algorithm), "https"):
	case strings.TrimSpace(algorithm) == "":
		cfg.AnyHost = true
	default:
		return Config{}, fmt.Errorf(
			"%s: %q is not supported; write https, or leave the value empty to accept certificates for other hosts",
			keyEndpointIdentity, algorithm)
	}
	return cfg, nil
}

// setting returns a value without space around it. It is not used for passwords, which are first tried with their space.
func setting(settings map[string]string, key string) string { return strings.TrimSpace(settings[key]) }

func parse(settings map[string]string) (Config, error) {
	if class := setting(settings, keyEngineFactory); class != "" {
		return Config{}, fmt.Errorf("%s: Troupe cannot run the Java class %s; "+
			"remove this setting, and set %s to the certificate files instead",
			keyEngineFactory, class, keyStoreLocation)
	}
	var cfg Config
	var err error
	if cfg.KeyStore, err = parseKeyStore(settings); err != nil {
		return Config{}, err
	}
	if cfg.TrustStore, err = parseTrustStore(settings); err != nil {
		return Config{}, err
	}
	if cfg.MinVersion, cfg.MaxVersion, err = parseProtocols(list(settings, keyProtocols)); err != nil {
		return Config{}, err
	}
	if err := cfg.setCipherSuites(list(settings, keyCipherSuites)); err != nil {
		return Config{}, err
	}
	return cfg, nil
}

func parseKeyStore(settings map[string]string) (Store, error) {
	location, key, chain := setting(settings, keyStoreLocation), setting(settings, keyStoreKey), setting(settings, keyStoreChain)
	store := Store{
		Password:    Password{keyStorePassword, wire.NewSecret(settings[keyStorePassword])},
		KeyPassword: Password{keyPassword, wire.NewSecret(settings[keyPassword])},
	}
	switch {
	case location != "" && key+chain != "":
		return Store{}, fmt.Errorf("%s cannot be combined with %s and %s; remove %[1]s or the other two",
			keyStoreLocation, keyStoreKey, keyStoreChain)
	case location != "":
		store.Setting, store.Files = keyStoreLocation, list(settings, keyStoreLocation)
	case key != "" && chain == "":
		return Store{}, fmt.Errorf("%s is set, but %s is not; set both", keyStoreKey, keyStoreChain)
	case key == "" && chain != "":
		return Store{}, fmt.Errorf("%s is set, but %s is not; set both", keyStoreChain, keyStoreKey)
	case key != "":
		store.Setting, store.Text = keyStoreKey+" and "+keyStoreChain, wire.NewSecret(key+"\n"+chain)
		store.keyBytes = len(key)
	case store.Password.Value.Reveal() != "":
		return Store{}, fmt.Errorf("%s is set, but %s is not", keyStorePassword, keyStoreLocation)
	default:
		return Store{}, nil
	}
	return store, nil
}

func parseTrustStore(settings map[string]string) (Store, error) {
	location, text := setting(settings, trustStoreLocation), setting(settings, trustStoreCerts)
	store := Store{Password: Password{trustStorePassword, wire.NewSecret(settings[trustStorePassword])}}
	switch {
	case location != "" && text != "":
		return Store{}, fmt.Errorf("%s cannot be combined with %s; remove one of them", trustStoreLocation, trustStoreCerts)
	case location != "":
		store.Setting, store.Files = trustStoreLocation, list(settings, trustStoreLocation)
	case text != "":
		store.Setting, store.Text = trustStoreCerts, wire.NewSecret(text)
	case store.Password.Value.Reveal() != "":
		return Store{}, fmt.Errorf("%s is set, but %s is not", trustStorePassword, trustStoreLocation)
	default:
		return Store{}, nil
	}
	return store, nil
}

// list splits the value of a setting at its commas.
//
// Kafka: a location is one file. Here it may be several PEM files, because Kubernetes keeps key and certificate apart: tls.crt,tls.key.
func list(settings map[string]string, key string) []string {
	var parts []string
	for part := range strings.SplitSeq(settings[key], ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// The map versions has the protocols that Kafka's setting can name.
var versions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// The list outdated has protocols that neither Java nor Troupe uses any more. They are ignored if the setting also names a newer protocol.
var outdated = []string{"SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1"}

func parseProtocols(names []string) (lowest, highest uint16, err error) {
	for _, name := range names {
		version, known := versions[name]
		if !known && !slices.Contains(outdated, name) {
			return 0, 0, fmt.Errorf("%s: unknown protocol %q; write TLSv1.2, TLSv1.3 or both", keyProtocols, name)
		}
		if known && (lowest == 0 || version < lowest) {
			lowest = version
		}
		highest = max(highest, version)
	}
	if len(names) > 0 && lowest == 0 {
		return 0, 0, fmt.Errorf("%s: %s is not safe and not supported; write TLSv1.2, TLSv1.3 or both", keyProtocols, strings.Join(names, ","))
	}
	return lowest, highest, nil
}

// setCipherSuites restricts the cipher suites to those in a list. It ignores suites that crypto/tls does not support or does not
// consider safe. If no suite for the enabled protocols is left, it returns an error.
//
// As in Kafka, a list without suites of TLS 1.3 excludes TLS 1.3, and a list with only suites of TLS 1.3 excludes TLS 1.2.
// With TLS 1.3, crypto/tls offers all its suites: a program cannot select among them.
func (c *Config) setCipherSuites(names []string) error {
	if len(names) == 0 {
		return nil
	}
	supports := map[uint16]bool{}
	var known []string
	for _, suite := range tls.CipherSuites() {
		known = append(known, suite.Name)
		if !slices.Contains(names, suite.Name) {
			continue
		}
		for _, version := range suite.SupportedVersions {
			supports[version] = true
		}
		if slices.Contains(suite.SupportedVersions, tls.VersionTLS12) {
			c.CipherSuites = append(c.CipherSuites, suite.ID)
		}
	}
	lowest, highest := max(c.MinVersion, tls.VersionTLS12), c.MaxVersion
	if highest == 0 {
		highest = tls.VersionTLS13
	}
	if !supports[tls.VersionTLS12] {
		lowest = tls.VersionTLS13
	}
	if !supports[tls.VersionTLS13] {
		highest = tls.VersionTLS12
	}
	if lowest > highest {
		return fmt.Errorf("%s: none of these cipher suites is supported with the protocols of %s; supported are %s",
			keyCipherSuites, keyProtocols, strings.Join(known, ", "))
	}
	c.MinVersion, c.MaxVersion = lowest, highest
	return nil
}
