package settings

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// kafkaTable has every configuration key of the Kafka version that its first line names.
//
//go:embed kafka_keys.tsv
var kafkaTable string

// The scopes of Kafka's keys: what a key configures.
const (
	scopeTopic  = "topic"
	scopeBroker = "broker"
	scopeGroup  = "group"
)

// kafkaKey is a configuration key as Kafka defines it.
type kafkaKey struct {
	scope, name  string
	typ          wire.ConfigType
	defaultValue string
	noDefault    bool
	valid        string // alternatives, each a value or a range, such as "-1|1..9"; "" if every value is valid
	update       Update
	internal     bool // whether Kafka's tools hide the key
}

var kafkaKeys = parseKafkaKeys(kafkaTable)

func parseKafkaKeys(table string) []kafkaKey {
	types := map[string]wire.ConfigType{
		"BOOLEAN": wire.TypeBoolean, "STRING": wire.TypeString, "INT": wire.TypeInt, "SHORT": wire.TypeShort, "LONG": wire.TypeLong,
		"DOUBLE": wire.TypeDouble, "LIST": wire.TypeList, "CLASS": wire.TypeClass, "PASSWORD": wire.TypePassword,
	}
	var keys []kafkaKey
	for line := range strings.Lines(table) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		column := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		key := kafkaKey{
			scope: column[0], name: column[1], typ: types[column[2]], defaultValue: column[3], noDefault: column[3] == "null",
			valid: column[4], internal: column[6] != "",
		}
		// Kafka: a key with the mode per-broker cannot be set for all brokers at the same time. In Troupe, it can.
		if mode := column[5]; mode == "per-broker" || mode == "cluster-wide" {
			key.update = PerBroker
		}
		keys = append(keys, key)
	}
	return keys
}

// withKafkaKeys completes the keys of a scope from Kafka's table. A key that exists in Kafka and has no validate function
// gets Kafka's valid values. A key that only Kafka has is added as a key without effect, unless cmd/node reads it.
func withKafkaKeys(scope string, keys []Key) []Key {
	for _, k := range kafkaKeys {
		if k.scope != scope {
			continue
		}
		at := slices.IndexFunc(keys, func(own Key) bool { return own.Name == k.name })
		switch doc, ofStart := startKeys[k.name]; {
		case at >= 0 && keys[at].validate == nil:
			keys[at].validate = oneOfAlternatives(keys[at].Type, k.valid)
		case at >= 0:
		case ofStart:
			keys = append(keys, Key{Name: k.name, Type: k.typ, Unset: true, Update: k.update, Doc: doc})
		default:
			keys = append(keys, k.withoutEffect())
		}
	}
	for i := range keys {
		if keys[i].Effect == NoEffect {
			keys[i].applyDecision(scope)
		}
	}
	return keys
}

const keyProviders = "config.providers"

// startKeys has the documentation of Kafka's broker keys that only cmd/node reads, when the broker starts.
var startKeys = map[string]string{
	keyProviders: "The names of providers for references such as ${env:NAME} in the broker's own settings. A change at run time has no effect. " +
		"config.providers.NAME.class is Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider.",
	"controller.quorum.voters": "Kafka's controllers, as id@host:port. If cluster.join is not set, a new broker joins these addresses. " +
		"The list does not decide which brokers vote.",
	"controller.quorum.bootstrap.servers": "Kafka's controllers, as host:port, if controller.quorum.voters is not set.",
	"controller.listener.names": "The names of the listeners for Kafka's controllers. They serve no clients. " +
		"A broker that uses the addresses of the controllers accepts other brokers at the first of these listeners.",
	"inter.broker.listener.name": "The listener whose host other brokers connect to, if the broker uses the addresses of Kafka's controllers. " +
		"Its protocol does not protect the cluster port: cluster.tls.cert does.",
}

// withoutEffect returns the Key for a key that Troupe does not act on. Topics and groups show the default of such a
// key, since tools that copy the configuration of a topic or group expect all of Kafka's keys. Brokers do not show it.
func (k *kafkaKey) withoutEffect() Key {
	return Key{
		Name: k.name, Type: k.typ, Default: k.defaultValue, Unset: k.noDefault || k.internal || k.scope == scopeBroker,
		Effect: NoEffect, Update: k.update, Sensitive: k.typ == wire.TypePassword, validate: oneOfAlternatives(k.typ, k.valid), Doc: docNoEffect,
	}
}

// docNoEffect is the documentation of a key without effect until applyDecision replaces it.
const docNoEffect = "No effect: Kafka has this key for a feature that Troupe lacks, or implements in another way."

// oneOfAlternatives returns the validate function for the valid values in Kafka's table. For a list, the function checks each
// item.
func oneOfAlternatives(t wire.ConfigType, valid string) func(value string) error {
	if valid == "" {
		return nil
	}
	alternatives := strings.Split(valid, "|")
	check := func(value string) error {
		if slices.ContainsFunc(alternatives, func(a string) bool { return matches(a, value) }) {
			return nil
		}
		return fmt.Errorf("it must be %s", describeAlternatives(alternatives))
	}
	if t != wire.TypeList {
		return check
	}
	return func(value string) error {
		for _, item := range SplitList(value) {
			if err := check(item); err != nil {
				return err
			}
		}
		return nil
	}
}

// matches reports whether an alternative, which is a value or a range, includes a value.
func matches(alternative, value string) bool {
	low, high, isRange := strings.Cut(alternative, "..")
	if !isRange {
		return alternative == value
	}
	n, err := strconv.ParseFloat(value, 64) // a float64 holds every limit in the table exactly
	return err == nil && (low == "" || n >= limit(low)) && (high == "" || n <= limit(high))
}

func limit(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64) // never fails, since every limit in the table is a number
	return n
}

// describeAlternatives returns the alternatives as text for an error, such as "-1 or between 1 and 9".
func describeAlternatives(alternatives []string) string {
	if len(alternatives) > 1 && !strings.Contains(strings.Join(alternatives, ""), "..") {
		return "one of " + strings.Join(alternatives, ", ")
	}
	words := make([]string, len(alternatives))
	for i, a := range alternatives {
		low, high, isRange := strings.Cut(a, "..")
		switch {
		case !isRange:
			words[i] = a
		case low == "":
			words[i] = "at most " + high
		case high == "":
			words[i] = "at least " + low
		default:
			words[i] = "between " + low + " and " + high
		}
	}
	return strings.Join(words, " or ")
}
