package config

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// Bitnami's image has variables of its own for certificates and users. This file turns them into settings, which rank
// below the keys that the user sets directly.

const (
	bitnamiOrigin    = kafkaPrefix + bitnamiPrefix + "*"
	bitnamiUsers     = "KAFKA_CLIENT_USERS"
	bitnamiPasswords = "KAFKA_CLIENT_PASSWORDS"
	keyMechanisms    = "sasl.enabled.mechanisms"
)

// account is a user with a password.
type account struct {
	name     string
	password wire.Secret
}

// isBitnami reports whether the environment is written for Bitnami's image.
func (l *loader) isBitnami() bool {
	return slices.ContainsFunc(l.environ, func(variable string) bool { return strings.HasPrefix(variable, kafkaPrefix+bitnamiPrefix) })
}

// bitnamiFile returns the path of a file that is mounted into a configuration directory of Bitnami's image, or "".
func (l *loader) bitnamiFile(name string) string {
	mounted := cmp.Or(l.variable("KAFKA_MOUNTED_CONF_DIR"), "/bitnami/kafka/config")
	return l.findInImage(path.Join(mounted, name), path.Join("/opt/bitnami/kafka/config", name))
}

// fill adds a setting, unless its value is empty or its key is set.
func (l *loader) fill(key, value, origin string) {
	s := Setting{Key: key, Value: value, Origin: origin}
	if given, found := l.settings[key]; found && value != "" {
		l.noteOverride(s, given)
	} else if value != "" {
		l.settings[key] = s
	}
}

// advertiseAsBitnami replaces the image's default address by the name of the container. Compose files for Bitnami's
// image that set no listeners rely on that name.
func (l *loader) advertiseAsBitnami(defaults map[string]Setting) {
	d := defaults[KeyAdvertise]
	if l.variable("KAFKA_CFG_ZOOKEEPER_CONNECT")+l.variable("KAFKA_CFG_PROCESS_ROLES") != "" && d.Value != "" && !l.upgraded {
		d.Value = strings.ReplaceAll(d.Value, "://localhost:", "://"+l.hostName+":")
		defaults[KeyAdvertise] = d
	}
}

// applyBitnami adds the settings for the listeners with TLS or SASL. It returns the users that a new cluster needs for
// SCRAM.
func (l *loader) applyBitnami() []account {
	names := l.names()
	byProtocol := make(map[wire.SecurityProtocol][]string)
	for _, entry := range names.entries(l.settings[KeyListen].Value) {
		protocol, _ := names.protocol(entry.name) // readListeners reports an error
		byProtocol[protocol] = append(byProtocol[protocol], entry.name)
	}
	if allow := strings.ToLower(l.variable("ALLOW_PLAINTEXT_LISTENER")); (allow == "no" || allow == "false") && byProtocol[plaintext] != nil {
		l.refuse("ALLOW_PLAINTEXT_LISTENER", "the variable forbids listeners without encryption and login, but the broker has one",
			"secure the listener, or set the variable to yes")
	}
	if l.variable("KAFKA_OPTS_FILE") != "" {
		l.refuse("KAFKA_OPTS_FILE", "the broker does not read the file, which may name a JAAS file", "set KAFKA_OPTS instead")
	}
	if byProtocol[wire.ProtocolSSL] != nil || byProtocol[wire.ProtocolSASLSSL] != nil {
		l.applyBitnamiTLS(byProtocol[wire.ProtocolSSL], byProtocol[wire.ProtocolSASLSSL])
	}
	withLogin := slices.Concat(byProtocol[wire.ProtocolSASLPlaintext], byProtocol[wire.ProtocolSASLSSL])
	if len(withLogin) == 0 {
		return nil
	}
	return l.applyBitnamiUsers(withLogin)
}

// applyBitnamiTLS adds the stores and the demand for client certificates. Its parameters are the names of the listeners
// with the protocols SSL and SASL_SSL.
func (l *loader) applyBitnamiTLS(ssl, saslSSL []string) {
	const passwordVariable, typeVariable = "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_TYPE"
	password, isPEM := l.secretVariable(passwordVariable), strings.EqualFold(l.secretVariable(typeVariable), "PEM")
	keyStore, trustStore := l.bitnamiFile("certs/kafka.keystore.jks"), l.bitnamiFile("certs/kafka.truststore.jks")
	if isPEM {
		keyStore, trustStore = "", l.bitnamiFile("certs/kafka.truststore.pem")
		if key, chain := l.bitnamiFile("certs/kafka.keystore.key"), l.bitnamiFile("certs/kafka.keystore.pem"); key != "" && chain != "" {
			keyStore = chain + "," + key
		}
	}
	trustStore = cmp.Or(l.variable("KAFKA_TLS_TRUSTSTORE_FILE"), trustStore)
	for store, files := range map[string]string{"ssl.keystore.": keyStore, "ssl.truststore.": trustStore} {
		l.fill(store+"location", files, typeVariable)
		if _, found := l.settings[store+"location"]; found && !isPEM {
			l.fill(store+"password", password, passwordVariable)
		}
	}
	l.fill("ssl.key.password", password, passwordVariable)

	// Bitnami's image demands certificates by default. In Kafka, only a key with the listener's name applies to SASL_SSL.
	const authVariable = "KAFKA_TLS_CLIENT_AUTH"
	general := l.secretVariable(authVariable)
	switch direct, given := l.settings[keyClientAuth]; {
	case general != "" && strings.EqualFold(direct.Value, "required"): // the variable must not lift this demand
		l.noteOverride(Setting{Key: keyClientAuth, Value: general, Origin: authVariable}, direct)
		general = ""
	case general != "" || given || keyStore == "":
	case !l.upgraded:
		general = "required"
	case ssl != nil:
		l.warn(authVariable, "Bitnami's image demands client certificates by default, but this broker was created by a version that did not",
			"set the variable to required or to none")
	}
	for _, name := range slices.Concat(ssl, saslSSL) {
		key, variable := OverridePrefix+strings.ToLower(name)+"."+keyClientAuth, "KAFKA_TLS_"+name+"_CLIENT_AUTH"
		l.fill(key, l.variable(variable), variable)
		if slices.Contains(ssl, name) {
			l.fill(key, general, authVariable)
		}
	}
	for _, variable := range l.environ {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "KAFKA_TLS_") && value != "" && !slices.Contains(l.used, name) && l.isBitnami() && !l.isForOtherListener(name) {
			l.refuse(name, "no listener with TLS uses the variable", "correct its name, or remove it")
		}
	}
}

// isForOtherListener reports whether a variable demands certificates at a listener in listener.security.protocol.map.
// That listener may be for controllers, or belong to another broker.
func (l *loader) isForOtherListener(variable string) bool {
	_, mapped := l.names().mapped(strings.TrimSuffix(strings.TrimPrefix(variable, "KAFKA_TLS_"), "_CLIENT_AUTH"))
	return mapped
}

// applyBitnamiUsers gives the users to the listeners with SASL. It returns the users if a mechanism is SCRAM.
func (l *loader) applyBitnamiUsers(listeners []string) []account {
	l.fill(keyJAASFile, l.bitnamiFile("kafka_jaas.conf"), bitnamiOrigin)
	users := l.bitnamiAccounts(bitnamiUsers, bitnamiPasswords)
	if users == nil {
		users = l.bitnamiAccounts("KAFKA_BROKER_USER", "KAFKA_BROKER_PASSWORD") // the names in older images
	}
	if _, given := l.settings[keyMechanisms]; !given && (users != nil || l.isBitnami()) {
		l.fill(keyMechanisms, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", bitnamiOrigin)
	}
	hasUsers := func(key string) bool {
		return strings.HasSuffix(key, KeyJAAS) || key == keyJAASFile || key == KeyFirstUser
	}
	if users == nil && l.isBitnami() && !slices.ContainsFunc(slices.Collect(maps.Keys(l.settings)), hasUsers) {
		l.warn(bitnamiUsers, "the broker does not create the default user of Bitnami's image, whose password is public",
			"set "+bitnamiUsers+" and "+bitnamiPasswords+", or "+KeyFirstUser)
	}
	scram := false
	for _, name := range listeners {
		own := users
		if strings.EqualFold(name, cmp.Or(l.settings[keyInsideListener].Value, "INTERNAL")) {
			own = slices.Concat(users, l.bitnamiAccounts("KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD"))
		}
		offered := strings.ToUpper(settingsOf(name, "", l.settings)[keyMechanisms])
		if scram = scram || strings.Contains(offered, "SCRAM"); slices.Contains(splitList(offered), sasl.Plain) {
			l.fill(OverridePrefix+strings.ToLower(name)+".plain."+KeyJAAS, jaasWithUsers(own), bitnamiUsers)
		}
	}
	if !scram {
		return nil
	}
	return users
}

// bitnamiAccounts returns the users in a variable with names and a variable with passwords, or nil.
func (l *loader) bitnamiAccounts(usersVariable, passwordsVariable string) []account {
	split := func(variable string) []string {
		return strings.FieldsFunc(l.secretVariable(variable), func(r rune) bool { return strings.ContainsRune(",; \t\r\n", r) })
	}
	names, passwords := split(usersVariable), split(passwordsVariable)
	if len(names) == 0 && len(passwords) == 1 {
		names = []string{"user"} // Bitnami's default
	}
	if len(names) != len(passwords) {
		l.refuse(passwordsVariable, fmt.Sprintf("%s has %d users, but there are %d passwords", usersVariable, len(names), len(passwords)),
			"write one password for each user, separated by commas")
		return nil
	}
	var accounts []account
	for i, name := range names {
		accounts = append(accounts, account{name, wire.NewSecret(passwords[i])})
	}
	return accounts
}

// jaasWithUsers returns the value of sasl.jaas.config for users of PLAIN, or "" without users. If a name occurs twice,
// the last password counts.
func jaasWithUsers(users []account) string {
	if len(users) == 0 {
		return ""
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	options := make(map[string]string)
	for _, u := range users {
		options[u.name] = fmt.Sprintf(`"user_%s"="%s"`, escape.Replace(u.name), escape.Replace(u.password.Reveal()))
	}
	return "org.apache.kafka.common.security.plain.PlainLoginModule required " + strings.Join(slices.Sorted(maps.Values(options)), " ") + ";"
}

// addScramUsers adds the users of Bitnami's variables to the first entry of a new cluster. They get no ACLs.
func (c Config) addScramUsers(f *metadata.FoundCluster) error {
	for _, u := range c.scramUsers {
		if slices.ContainsFunc(f.Credentials.Users, func(other wire.AlterCredentials) bool { return other.User == u.name }) {
			continue
		}
		credentials, err := sasl.NewCredentials(u.password)
		if err != nil {
			return fmt.Errorf("%s: user %s: %s", bitnamiPasswords, u.name, wire.Sentence(err))
		}
		if len(f.Credentials.Users) == 0 {
			f.Credentials.Secret = actors.NewCredentialSecret()
		}
		f.Credentials.Users = append(f.Credentials.Users, wire.AlterCredentials{User: u.name, Set: credentials})
	}
	return nil
}
