package settings

import "slices"

// Travel says what mirrors and restores do with a topic key. A restore keeps the values that the topic has set itself, also of keys
// without effect. The kinds differ in what mirrors copy, and in the values that the topic has inherited from the brokers.
type Travel int8

const (
	// WithRecords is for keys that decide which records a topic accepts and keeps. A mirror copies the value in force. A restored
	// topic keeps an inherited value, even if the brokers have another default now.
	WithRecords Travel = iota + 1
	// InRestores is for keys about replicas and disks. A mirror does not copy them, because they belong to each cluster. A restored
	// topic keeps an inherited value.
	InRestores
	// OwnValueInRestores is for keys that a mirror does not copy, and of which a restored topic keeps no inherited value.
	OwnValueInRestores
	// IfEnforced is for the keys that turn schema validation on. Mirrors and restores omit them unless this cluster can enforce them.
	IfEnforced
	// OnlyChecked is like OwnValueInRestores, but a mirror reads the source's value to decide whether it can enforce another key.
	OnlyChecked
)

// TopicKeysThatTravel returns the sorted names of the topic keys that travel in one of the given ways.
func TopicKeysThatTravel(ways ...Travel) (names []string) {
	for i := range topicKeys {
		if slices.Contains(ways, topicKeys[i].Travels) {
			names = append(names, topicKeys[i].Name)
		}
	}
	return names
}
