package settings

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// IgnoredKeys is a row of the table in ignored_keys.go: keys that Troupe does not act on, and the decision for them.
type IgnoredKeys struct {
	// Brokers, Topics and Groups are names of keys, separated by white space. A * stands for any text.
	Brokers, Topics, Groups string

	Reason    string   // why the keys have no effect, as a clause
	Remedy    string   // what to do about a value that is not harmless; "" if every value is harmless
	Harmless  []string // values that are accepted although the row has a remedy, in any case; a * stands for any text
	Tolerated bool     // whether other values get a warning instead of a refusal
}

// IgnoredKeyTable returns the decisions for all keys without effect. The caller must not change them.
func IgnoredKeyTable() []IgnoredKeys { return ignoredKeys }

// IgnoredBrokerKey returns the decision for a broker key without effect. It returns false for a key with an effect, and for
// an unknown key.
func IgnoredBrokerKey(name string) (*IgnoredKeys, bool) {
	if k, known := LookupBrokerKey(name); known && k.Effect == HasEffect {
		return nil, false
	}
	return findIgnored(scopeBroker, name)
}

// WhyIgnored returns the reason why a change of a key of a topic, group or broker has no effect. It returns false for a key with
// an effect, and for an unknown key.
func WhyIgnored(of wire.ConfigResourceType, name string) (reason string, ignored bool) {
	scope, keys := scopeBroker, brokerKeys
	switch of {
	case wire.ConfigBroker:
		if name == keyProviders {
			return "a broker takes its providers only from its own configuration, when it starts", true
		}
	case wire.ConfigTopic:
		scope, keys = scopeTopic, topicKeys
	case wire.ConfigGroup:
		scope, keys = scopeGroup, groupKeys
	default:
		return "", false
	}
	if k, known := findKey(keys, name); known && k.Effect == NoEffect {
		if row, found := findIgnored(scope, name); found {
			return row.Reason, true
		}
	}
	return "", false
}

// Refuses reports whether Troupe refuses a value of one of the row's keys.
func (r *IgnoredKeys) Refuses(value string) bool { return !r.Tolerated && r.ObjectsTo(value) }

// ObjectsTo reports whether a value of one of the row's keys is not harmless. Each item of a list must be harmless.
func (r *IgnoredKeys) ObjectsTo(value string) bool {
	if r.Remedy == "" {
		return false
	}
	return slices.ContainsFunc(SplitList(strings.Trim(value, `"'`)), func(item string) bool { // docker run --env-file keeps the quotes
		return !slices.ContainsFunc(r.Harmless, func(harmless string) bool { return isLike(strings.ToLower(harmless), strings.ToLower(item)) })
	})
}

func (r *IgnoredKeys) names(scope string) []string {
	switch scope {
	case scopeTopic:
		return strings.Fields(r.Topics)
	case scopeGroup:
		return strings.Fields(r.Groups)
	}
	return strings.Fields(r.Brokers)
}

// ignoredName is a name in the table of keys without effect, with its row.
type ignoredName struct {
	scope, name string
	row         *IgnoredKeys
}

// ignoredNames has all names of the table, in the order of their precedence.
var ignoredNames = func() []ignoredName {
	var full, patterns []ignoredName
	for i := range ignoredKeys {
		for _, scope := range []string{scopeBroker, scopeTopic, scopeGroup} {
			for _, name := range ignoredKeys[i].names(scope) {
				if entry := (ignoredName{scope, name, &ignoredKeys[i]}); strings.Contains(name, "*") {
					patterns = append(patterns, entry)
				} else {
					full = append(full, entry)
				}
			}
		}
	}
	return append(full, patterns...)
}()

func findIgnored(scope, name string) (*IgnoredKeys, bool) {
	for _, n := range ignoredNames {
		if n.scope == scope && isLike(n.name, name) {
			return n.row, true
		}
	}
	return nil, false
}

// isLike reports whether a text matches a pattern, in which a * stands for any text without a slash.
func isLike(pattern, text string) bool {
	if !strings.Contains(pattern, "*") {
		return pattern == text
	}
	matched, _ := path.Match(pattern, text) // never fails, since * is the only special character in the table
	return matched
}

// applyDecision gives a key without effect the documentation and the refusals of its row. A broker checks its own
// configuration separately, so the refusals here apply to changes by clients. Records of the metadata log are never validated.
func (k *Key) applyDecision(scope string) {
	row, found := findIgnored(scope, k.Name)
	if !found {
		return
	}
	k.Doc = "No effect: " + row.Reason + "."
	if row.Remedy == "" || row.Tolerated {
		return
	}
	k.validate = func(value string) error {
		if row.Refuses(value) {
			return errors.New(row.Reason)
		}
		return nil
	}
}
