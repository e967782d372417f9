package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/input"
)

// EnvironmentPrefix is the prefix of the environment variables that configure a broker. The rest of the name is the key in upper
// case, with _ for every dot.
const EnvironmentPrefix = "TROUPE_"

// kafkaPrefix is the prefix of the variables that Kafka's container images read. The rest of the name is the key in upper case, with
// _ for a dot, __ for _ and ___ for -. Bitnami's images use kafkaPrefix followed by bitnamiPrefix.
const (
	kafkaPrefix   = "KAFKA_"
	bitnamiPrefix = "CFG_"
)

// imageSecrets is a directory in Kafka's container images. Some variables name files in it: see secretVariables.
const imageSecrets = "/etc/kafka/secrets"

// jaasOption matches the option of Java that names the file with the users of Kafka's brokers.
var jaasOption = regexp.MustCompile(`-Djava\.security\.auth\.login\.config=(\S+)`)

// secretVariables has the variables whose value is the name of a file in imageSecrets, and the key that each of them sets. The
// names of the variables lack kafkaPrefix here.
var secretVariables = map[string]struct {
	key     string
	content bool // the key gets the content of the file, not its path
}{
	"SSL_KEYSTORE_FILENAME":      {key: "ssl.keystore.location"},
	"SSL_TRUSTSTORE_FILENAME":    {key: "ssl.truststore.location"},
	"SSL_KEYSTORE_CREDENTIALS":   {"ssl.keystore.password", true},
	"SSL_KEY_CREDENTIALS":        {"ssl.key.password", true},
	"SSL_TRUSTSTORE_CREDENTIALS": {"ssl.truststore.password", true},
}

// environmentSettings returns the settings of the TROUPE_ variables.
func environmentSettings(environ []string) []Setting {
	var given []Setting
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if !strings.HasPrefix(name, EnvironmentPrefix) || isForeign(name) || isDefaultVariable(name) {
			continue
		}
		given = append(given, Setting{
			Key:    environmentKey(strings.TrimPrefix(name, EnvironmentPrefix)),
			Value:  value,
			Origin: name,
		})
	}
	return given
}

// environmentKey returns the key that a variable sets. The parameter is the name of the variable without its prefix.
//
// The name of a listener may contain a _, as in TROUPE_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH. So environmentKey looks at the end of the
// variable for the longest key that can be set for one listener. The part before this key is the listener, possibly with a SASL mechanism.
func environmentKey(name string) string {
	key := strings.ReplaceAll(strings.ToLower(name), "_", ".")
	rest, ofListener := strings.CutPrefix(key, OverridePrefix)
	for at := 0; ofListener && at < len(rest); at++ {
		if rest[at] != '.' || !settings.IsListenerKey(rest[at+1:]) {
			continue
		}
		listener, general := rest[:at], rest[at:]
		for _, mechanism := range mechanisms {
			mechanism = strings.ToLower(mechanism)
			if before, found := strings.CutSuffix(listener, "."+strings.ReplaceAll(mechanism, "-", ".")); found {
				listener, general = before, "."+mechanism+general
				break
			}
		}
		return OverridePrefix + strings.ReplaceAll(listener, ".", "_") + general
	}
	return key
}

// isForeign reports whether a TROUPE_ variable is not meant for the broker. The command line and the tests have such variables.
// Kubernetes also sets some in each pod whose namespace has a service named "troupe". No configuration key of a broker has one of
// these names, so no setting is lost. A test of package cmd/troupe checks that all variables of the command line are here.
func isForeign(name string) bool {
	switch name {
	case "TROUPE_BOOTSTRAP", "TROUPE_COMMAND_CONFIG", "TROUPE_CONFIRM", "TROUPE_LOGIN", "TROUPE_LOGIN_PASSWORD", "TROUPE_TLS_CA",
		"TROUPE_LOGHUB", "TROUPE_MUTANT", "TROUPE_PORT", "TROUPE_TEST_LOG", imageRootVariable:
		return true
	}
	return strings.HasPrefix(name, "TROUPE_PORT_") || strings.HasPrefix(name, "TROUPE_SERVICE_")
}

// kafkaVariables returns the settings that Kafka's container images would write into a server.properties. Programs of
// all kinds use variables with the prefix KAFKA_. So a variable that matches no configuration key of a broker causes no
// error: the second result lists such variables. The values of some variables are names of files in the directory that
// the second parameter gives. The error lists each of these files that cannot be read.
func kafkaVariables(environ []string, secrets string) (given []Setting, unknown []string, err error) {
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		rest, found := strings.CutPrefix(name, kafkaPrefix)
		if options := jaasOption.FindAllStringSubmatch(value, -1); options != nil && name == kafkaPrefix+"OPTS" {
			path := strings.Trim(options[len(options)-1][1], `"'`) // in Java, the last option counts
			given = append(given, Setting{Key: keyJAASFile, Value: path, Origin: name})
		}
		if !found || value == "" || configuresImage(rest) {
			continue
		}
		if secret, ok := secretVariables[rest]; ok {
			value = filepath.Join(secrets, value)
			if secret.content {
				content, problem := input.ReadFile(value, maxConfigFileBytes)
				if problem != nil {
					err = errors.Join(err, fmt.Errorf("%s: %w", name, problem))
				}
				value = content
			}
			given = append(given, Setting{Key: secret.key, Value: value, Origin: name})
			continue
		}
		key := kafkaKey.Replace(strings.ToLower(strings.TrimPrefix(rest, bitnamiPrefix)))
		if own, isBitnami := strings.CutPrefix(rest, bitnamiPrefix); isBitnami && !strings.Contains(own, "__") {
			key = environmentKey(own) // Bitnami's image needs no __ in the names of the listeners SASL_SSL and SASL_PLAINTEXT
		}
		if isKafkaKey(key) {
			given = append(given, Setting{Key: key, Value: value, Origin: name})
		} else {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return given, unknown, err
}

// kafkaKey turns the name of a variable into a key. It replaces the longest run of _ first.
var kafkaKey = strings.NewReplacer("___", "-", "__", "_", "_", ".")

// isKafkaKey reports whether Kafka has a broker configuration with this name.
func isKafkaKey(key string) bool {
	_, known := settings.LookupBrokerKey(key)
	return known || key == "broker.id" || isOfFamily(key)
}

// configuresImage reports whether a variable is not meant for the broker. Kafka's images and start scripts use some
// variables for themselves. Kubernetes sets others in each pod whose namespace has a service named "kafka".
func configuresImage(name string) bool {
	switch name {
	case "HOME", "VERSION", "DEBUG", "CLUSTER_ID", "KRAFT_CLUSTER_ID", "PORT":
		return true
	case "CONTROLLER_USER", "CONTROLLER_PASSWORD", "CONTROLLER_USER_FILE", "CONTROLLER_PASSWORD_FILE":
		return true // Bitnami's login between controllers; applyQuorum demands certificates instead
	}
	return strings.HasSuffix(name, "OPTS") || slices.ContainsFunc(
		[]string{"JMX_", "JVM_", "GC_", "LOG4J", "TOOLS_LOG4J", "PORT_", "SERVICE_"},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// lookupVariable returns the value of a variable, and whether it is set.
func lookupVariable(environ []string, name string) (value string, set bool) {
	for _, variable := range slices.Backward(environ) {
		if value, found := strings.CutPrefix(variable, name+"="); found {
			return value, true
		}
	}
	return "", false
}

// homeOf returns the home directory from the environment, or "".
func homeOf(environ []string) string {
	var home string
	for _, variable := range environ {
		if value, found := strings.CutPrefix(variable, "HOME="); found {
			home = cmp.Or(value, home)
		}
	}
	return home
}
