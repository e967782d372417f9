package settings

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// UnknownBrokerKey returns the INVALID_CONFIG for a broker key that does not exist, with the key that the user probably meant.
func UnknownBrokerKey(key string) error { return unknownKey(scopeBroker, key, NearestBrokerKey(key)) }

// UnknownTopicKey returns the INVALID_CONFIG for a topic key that does not exist, with the key that the user probably meant.
func UnknownTopicKey(key string) error { return unknownKey(scopeTopic, key, NearestTopicKey(key)) }

// UnknownGroupKey returns the INVALID_CONFIG for a group key that does not exist, with the key that the user probably meant.
func UnknownGroupKey(key string) error { return unknownKey(scopeGroup, key, nearest(groupKeys, key)) }

// unknownKey returns the error for a key that does not exist. If the parameter "nearest" is not "", the error suggests it as the right key.
func unknownKey(of, key, nearest string) error {
	if nearest == "" {
		return wire.Errorf(wire.InvalidConfig, "unknown %s configuration %s", of, key)
	}
	return wire.Errorf(wire.InvalidConfig, "unknown %s configuration %s: did you mean %s?", of, key, nearest)
}

// NearestBrokerKey returns the broker key that the user of an unknown key probably meant, or "".
func NearestBrokerKey(key string) string {
	if k, known := LookupTopicKey(key); known && len(k.Synonyms) > 0 {
		return k.Synonyms[0].Name
	}
	return nearest(brokerKeys, key)
}

// NearestTopicKey returns the topic key that the user of an unknown key probably meant, or "".
func NearestTopicKey(key string) string {
	for i := range topicKeys {
		if slices.ContainsFunc(topicKeys[i].Synonyms, func(s Synonym) bool { return s.Name == key }) {
			return topicKeys[i].Name
		}
	}
	return nearest(topicKeys, key)
}

// nearest returns the name with the smallest edit distance to key. It returns "" if that distance is more than half the
// length of key, or if key has more than 128 bytes.
func nearest(keys []Key, key string) string {
	if len(key) > 128 {
		return ""
	}
	best, least := "", len(key)/2+1
	for i := range keys {
		if d := editDistance(keys[i].Name, key); d < least {
			best, least = keys[i].Name, d
		}
	}
	return best
}

// editDistance returns the number of insertions, deletions and replacements that change a into b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
