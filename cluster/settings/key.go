package settings

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// Key is a configuration key of topics (topic_keys.go), of brokers (broker_keys.go) or of groups
// (group_keys.go). Where Kafka has the same setting, the key has Kafka's name.
type Key struct {
	Name      string
	Type      wire.ConfigType
	Default   string
	Unset     bool // no default: the value comes from a synonym, or the key has no value
	Doc       string
	Effect    Effect
	Update    Update
	Sensitive bool
	// ClusterOnly marks a key whose value all brokers must agree on. The metadata log has the value. The first value comes
	// from the configuration file of the broker that founds the cluster.
	ClusterOnly bool
	// Synonyms are broker keys, in the order of precedence. A topic key takes its default from them, and a broker key takes its
	// value from them. The first synonym of a broker key is the key itself.
	Synonyms []Synonym
	// Travels says what mirrors and restores do with a topic key. Each topic key with an effect needs it.
	Travels Travel
	// Since is the first metadata version in which a topic can have the key; 0 if a topic can have it in every version.
	Since uint16

	validate func(value string) error // nil: every value of the type is valid
}

// Synonym is a broker key that gives another key its value, possibly in another unit.
type Synonym struct {
	Name   string
	Factor int64 // multiplier that converts a number into the unit of the other key; 0 means 1
}

// Effect says whether Troupe acts on a key.
type Effect int8

// Troupe accepts keys of Kafka that have no effect, so that a server.properties and Kafka's tools work unchanged. When a
// broker starts with such keys, it logs one warning that lists them.
const (
	HasEffect Effect = iota
	NoEffect
)

// Update says when a broker key may change. Topic keys may change at any time, except for the key "durability".
type Update int8

// The update modes of broker keys.
//
// Kafka: a key with the mode cluster-wide can also be set for one broker. Troupe's mode ClusterWide does not allow that, so most
// of these keys are PerBroker in Troupe. Of Kafka's keys, only min.insync.replicas and unclean.leader.election.enable are ClusterWide,
// because all brokers must agree on their values.
const (
	ReadOnly    Update = iota // only by a restart of the broker
	PerBroker                 // at any time, for one broker or for all
	ClusterWide               // at any time, but only for all brokers
)

// sortedByName sorts a table of keys by name, because findKey needs them in this order.
func sortedByName(keys []Key) []Key {
	slices.SortFunc(keys, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return keys
}

func findKey(keys []Key, name string) (*Key, bool) {
	i, found := slices.BinarySearchFunc(keys, name, func(k Key, name string) int {
		return strings.Compare(k.Name, name)
	})
	if !found {
		return nil, false
	}
	return &keys[i], true
}

// hasKey reports whether a table has a key. The table need not be sorted.
func hasKey(keys []Key, name string) bool {
	return slices.ContainsFunc(keys, func(k Key) bool { return k.Name == name })
}

// Canonical returns a value in the form that is stored and shown, without the spaces that Kafka ignores.
func (k *Key) Canonical(value string) string {
	value = strings.TrimSpace(value)
	switch k.Type {
	case wire.TypeBoolean:
		return strings.ToLower(value)
	case wire.TypeShort, wire.TypeInt, wire.TypeLong:
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case wire.TypeList:
		return strings.Join(SplitList(value), ",")
	default: // text
	}
	return value
}

// maxConfigValue is the largest size of a value in bytes. It is limited because every broker keeps all values in memory.
const maxConfigValue = 32 << 10

// Validate checks a canonical value: first its type, then the rule of the key. The error is an INVALID_CONFIG.
func (k *Key) Validate(value string) error {
	if len(value) > maxConfigValue {
		return wire.Errorf(wire.InvalidConfig, "invalid value for configuration %s: it has %d bytes, but at most %d are allowed",
			k.Name, len(value), maxConfigValue)
	}
	err := validateType(k.Type, value)
	if err == nil && k.validate != nil {
		err = k.validate(value)
	}
	if err != nil {
		if k.Sensitive {
			value = "[hidden]"
		}
		name := k.Name
		if unit := amount.UnitOf(name); unit != "" {
			name += ", in " + unit
		}
		return wire.Errorf(wire.InvalidConfig, "invalid value %s for configuration %s: %v", value, name, err)
	}
	return nil
}

func validateType(t wire.ConfigType, value string) error {
	switch t {
	case wire.TypeBoolean:
		if _, ok := ParseBool(value); !ok {
			return errors.New("expected true or false")
		}
	case wire.TypeShort:
		return validateInteger(value, 16)
	case wire.TypeInt:
		return validateInteger(value, 32)
	case wire.TypeLong:
		return validateInteger(value, 64)
	case wire.TypeDouble:
		if _, err := strconv.ParseFloat(value, 64); err != nil {
			return errors.New("expected a number")
		}
	default: // text
	}
	return nil
}

func validateInteger(value string, bits int) error {
	if _, err := strconv.ParseInt(value, 10, bits); err != nil {
		if bits == 64 {
			return errors.New("expected a whole number") // no useful value is near the limits of 64 bits
		}
		low := int64(-1) << (bits - 1)
		return fmt.Errorf("expected a whole number from %d to %d", low, -(low + 1))
	}
	return nil
}

// atLeast, between and oneOf return functions for the field Key.validate. Validate checks the type of a value before
// it calls such a function.

func atLeast(low int64) func(string) error {
	return func(value string) error {
		if n, _ := strconv.ParseInt(value, 10, 64); n < low {
			return fmt.Errorf("it must be at least %d", low)
		}
		return nil
	}
}

func between(low, high int64) func(string) error {
	return func(value string) error {
		if n, _ := strconv.ParseInt(value, 10, 64); n < low || n > high {
			return fmt.Errorf("it must be between %d and %d", low, high)
		}
		return nil
	}
}

func oneOf(values ...string) func(string) error {
	return func(value string) error {
		if !slices.Contains(values, value) {
			return fmt.Errorf("it must be one of %s", strings.Join(values, ", "))
		}
		return nil
	}
}

// ParseBool accepts true and false in upper or lower case, as Kafka does.
func ParseBool(value string) (v, ok bool) {
	switch {
	case strings.EqualFold(value, "true"):
		return true, true
	case strings.EqualFold(value, "false"):
		return false, true
	}
	return false, false
}

// SplitList splits the value of a key of TypeList.
func SplitList(value string) []string {
	if strings.TrimSpace(value) == "" {
		return nil
	}
	items := strings.Split(value, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}
