package metadata

import (
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// This file keeps released names for programs outside this module. Most have moved to package settings.

// ConfigKey has moved.
//
// Deprecated: Use [settings.Key].
type ConfigKey = settings.Key

// Synonym has moved.
//
// Deprecated: Use [settings.Synonym].
type Synonym = settings.Synonym

// Effect has moved.
//
// Deprecated: Use [settings.Effect].
type Effect = settings.Effect

// Update has moved.
//
// Deprecated: Use [settings.Update].
type Update = settings.Update

// IgnoredKeys has moved.
//
// Deprecated: Use [settings.IgnoredKeys].
type IgnoredKeys = settings.IgnoredKeys

// These constants have moved.
//
// Deprecated: Use the constants of the same names in package settings.
const (
	KeyBackupURL                = settings.KeyBackupURL
	KeyBackupKey                = settings.KeyBackupKey
	KeyBackupEndpoint           = settings.KeyBackupEndpoint
	KeyBackupRegion             = settings.KeyBackupRegion
	KeyBackupCredentials        = settings.KeyBackupCredentials
	KeyBackupAccessKeyID        = settings.KeyBackupAccessKeyID
	KeyBackupSecretKey          = settings.KeyBackupSecretKey
	KeyBackupToken              = settings.KeyBackupToken
	KeyBackupAddressing         = settings.KeyBackupAddressing
	KeyBackupKMSKeyID           = settings.KeyBackupKMSKeyID
	KeyRestoreHold              = settings.KeyRestoreHold
	KeyCordonedDirs             = settings.KeyCordonedDirs
	RackAwareSelector           = settings.RackAwareSelector
	SelectorPackage             = settings.SelectorPackage
	HasEffect                   = settings.HasEffect
	NoEffect                    = settings.NoEffect
	ReadOnly                    = settings.ReadOnly
	PerBroker                   = settings.PerBroker
	ClusterWide                 = settings.ClusterWide
	KeyGroupSessionTimeout      = settings.KeyGroupSessionTimeout
	KeyGroupHeartbeatInterval   = settings.KeyGroupHeartbeatInterval
	KeyStreamsSessionTimeout    = settings.KeyStreamsSessionTimeout
	KeyStreamsHeartbeatInterval = settings.KeyStreamsHeartbeatInterval
	KeyStreamsStandbys          = settings.KeyStreamsStandbys
	KeyStreamsInitialDelay      = settings.KeyStreamsInitialDelay
	KeyShareSessionTimeout      = settings.KeyShareSessionTimeout
	KeyShareHeartbeatInterval   = settings.KeyShareHeartbeatInterval
	KeyShareLockDuration        = settings.KeyShareLockDuration
	KeyShareDeliveryLimit       = settings.KeyShareDeliveryLimit
	KeyShareMaxLocks            = settings.KeyShareMaxLocks
	KeyShareOffsetReset         = settings.KeyShareOffsetReset
	KeyShareIsolation           = settings.KeyShareIsolation
	KeyShareRenew               = settings.KeyShareRenew
	KeyDeadLetterTopic          = settings.KeyDeadLetterTopic
	KeyCopyDeadLetters          = settings.KeyCopyDeadLetters
	KeySharePause               = settings.KeySharePause
	KeyShareMaxPause            = settings.KeyShareMaxPause
	KeyShareDelay               = settings.KeyShareDelay
	MaxReplicas                 = settings.MaxReplicas
	MaxPartitionsPerRequest     = settings.MaxPartitionsPerRequest
	KeyTierURL                  = settings.KeyTierURL
	KeyTierEndpoint             = settings.KeyTierEndpoint
	KeyTierRegion               = settings.KeyTierRegion
	KeyTierCredentials          = settings.KeyTierCredentials
	KeyTierAccessKeyID          = settings.KeyTierAccessKeyID
	KeyTierSecretKey            = settings.KeyTierSecretKey
	KeyTierToken                = settings.KeyTierToken
	KeyTierAddressing           = settings.KeyTierAddressing
	KeyTierKMSKeyID             = settings.KeyTierKMSKeyID
	KeyTierSystem               = settings.KeyTierSystem
	KeyDeleteDelay              = settings.KeyDeleteDelay
)

// IsKafkaAuthorizer has moved.
//
// Deprecated: Use [settings.IsKafkaAuthorizer].
func IsKafkaAuthorizer(class string) bool { return settings.IsKafkaAuthorizer(class) }

// ValidateBrokerConfig has moved.
//
// Deprecated: Use [settings.ValidateBrokerConfig].
func ValidateBrokerConfig(key, value string) error { return settings.ValidateBrokerConfig(key, value) }

// LenientKeys has moved.
//
// Deprecated: Use [settings.LenientKeys].
func LenientKeys() []string { return settings.LenientKeys() }

// LookupBrokerKey has moved.
//
// Deprecated: Use [settings.LookupBrokerKey].
func LookupBrokerKey(name string) (*settings.Key, bool) { return settings.LookupBrokerKey(name) }

// BrokerKeys has moved.
//
// Deprecated: Use [settings.BrokerKeys].
func BrokerKeys() []settings.Key { return settings.BrokerKeys() }

// IsListenerKey has moved.
//
// Deprecated: Use [settings.IsListenerKey].
func IsListenerKey(name string) bool { return settings.IsListenerKey(name) }

// ParseConnectionOverrides has moved.
//
// Deprecated: Use [settings.ParseConnectionOverrides].
func ParseConnectionOverrides(value string) (map[string]int, error) {
	return settings.ParseConnectionOverrides(value)
}

// LookupGroupKey has moved.
//
// Deprecated: Use [settings.LookupGroupKey].
func LookupGroupKey(name string) (*settings.Key, bool) { return settings.LookupGroupKey(name) }

// IgnoredKeyTable has moved.
//
// Deprecated: Use [settings.IgnoredKeyTable].
func IgnoredKeyTable() []settings.IgnoredKeys { return settings.IgnoredKeyTable() }

// IgnoredBrokerKey has moved.
//
// Deprecated: Use [settings.IgnoredBrokerKey].
func IgnoredBrokerKey(name string) (*settings.IgnoredKeys, bool) {
	return settings.IgnoredBrokerKey(name)
}

// WhyIgnored has moved.
//
// Deprecated: Use [settings.WhyIgnored].
func WhyIgnored(of wire.ConfigResourceType, name string) (reason string, ignored bool) {
	return settings.WhyIgnored(of, name)
}

// ValidateTopicConfig has moved.
//
// Deprecated: Use [settings.ValidateTopicConfig].
func ValidateTopicConfig(key, value string) error { return settings.ValidateTopicConfig(key, value) }

// LookupTopicKey has moved.
//
// Deprecated: Use [settings.LookupTopicKey].
func LookupTopicKey(name string) (*settings.Key, bool) { return settings.LookupTopicKey(name) }

// TopicKeys has moved.
//
// Deprecated: Use [settings.TopicKeys].
func TopicKeys() []settings.Key { return settings.TopicKeys() }

// NearestBrokerKey has moved.
//
// Deprecated: Use [settings.NearestBrokerKey].
func NearestBrokerKey(key string) string { return settings.NearestBrokerKey(key) }

// NearestTopicKey has moved.
//
// Deprecated: Use [settings.NearestTopicKey].
func NearestTopicKey(key string) string { return settings.NearestTopicKey(key) }

// CopiesAccess calls [mirror.Mirror.CopiesAccess].
//
// Deprecated: Use [mirror.Mirror.CopiesAccess].
func (*Image) CopiesAccess(m *mirror.Mirror) bool { return m.CopiesAccess() }

// RestoresUntiered reports whether a restore has to turn off the tiering of a topic.
//
// Deprecated: The answer to a restore has a note for such a topic.
func (l *Local) RestoresUntiered(saved *SavedTopic, override []Setting) bool {
	_, _, untiered := l.restoredSettings(saved, override, l.sources())
	return untiered
}

// Value returns the value that a key had when the backup was made, or "".
//
// Deprecated: Read Configs and Inherited.
func (t *SavedTopic) Value(key string) string {
	value, own := setting(t.Configs, key)
	if !own {
		value, _ = setting(t.Inherited, key)
	}
	return value
}
