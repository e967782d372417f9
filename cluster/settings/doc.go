// Package settings describes the configuration keys of brokers, topics and groups: their types, defaults, valid values and
// documentation. It knows every key of Kafka, also those that have no effect in Troupe.
//
// The tables never change, and hold no values of a cluster. Package metadata stores these values, and decides which one is in force.
//
//	key.go             a Key, and the validation of its values; begin here
//	topic_keys.go      the keys of topics
//	travel.go          what mirrors and restores do with the keys of topics
//	broker_keys.go     the keys of brokers; broker_*_keys.go: more of them, by subject
//	group_keys.go      the keys of groups; group_share_keys.go: those of share groups
//	tier_keys.go       the keys of tiered storage, for topics and for brokers
//	schema_keys.go     the keys of schema validation, for topics
//	kafka_keys.go      completes the tables from kafka_keys.tsv, which has Kafka's own definitions
//	ignored_keys.go    why a key has no effect, and which of its values are refused; ignored.go searches this table
//	unknown_key.go     the key that a user probably meant
//	limits.go          upper bounds that several keys share
package settings
