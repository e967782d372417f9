package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Saved is the metadata in a backup. It has nothing about brokers, and no secrets.
type Saved struct {
	MetadataVersion uint16
	NextProducerID  wire.ProducerID
	Topics          []SavedTopic // sorted by name
	Settings        []Setting    // of all brokers, and of groups
	ACLs            []wire.ACL
	Quotas          []wire.QuotaEntry
	// Defaults has the values of restoredKeys that topics inherit, also from the brokers' files. Backups of older releases have none.
	Defaults []Setting
}

// SavedTopic is a topic in a backup.
type SavedTopic struct {
	ID          wire.TopicID
	Name        string
	Partitions  int32
	Factor      int32            // replication factor
	LeaderEpoch wire.LeaderEpoch // highest one of all partitions
	Configs     []Setting
	// Inherited has the values that the topic has taken from its defaults or from the brokers' settings. A backup has those
	// of Defaults.Kept and of inheritedKeys, and min.insync.replicas if the topic's default of 2 was in force.
	Inherited []Setting
	Owned     bool                 // the topic is _schemas, and belongs to the built-in registry
	Replaced  []mirror.Replacement // by partition; nil unless the offsets of groups may refer to records that a mirror has removed
	TwoInSync bool                 // the default of min.insync.replicas is 2, or is pending
}

// inheritedKeys are those of restoredKeys that every release saves with each topic. Their values override Saved.Defaults.
var inheritedKeys = []string{settings.KeyCleanupPolicy, settings.KeyDurability, "retention.bytes", "retention.ms"}

// Save returns the metadata for a backup, and the users. It leaves out the topics for which omit returns true.
func (l *Local) Save(omit func(topic string) bool) (*Saved, []wire.AlterCredentials) {
	s := &Saved{MetadataVersion: l.metadataVersion(), NextProducerID: l.nextProducerID, ACLs: l.acls.All(), Quotas: l.quotas.All()}
	s.Settings = slices.DeleteFunc(slices.Clone(l.clusterConfigs), func(s Setting) bool { return !isPortable(s.Key) })
	s.Defaults = defaultsIn(l.sources(), true)
	for _, name := range l.TopicNames() {
		if name != wire.TransactionsTopic && !omit(name) {
			t := l.topicByName(name)
			saved := t.save(l.sources().of(t.defaults))
			saved.Owned = l.ownsSchemas(t)
			if s.MetadataVersion >= versionReplacements {
				saved.Replaced = t.mirror.Replacements()
			}
			s.Topics = append(s.Topics, saved)
		}
	}
	var users []wire.AlterCredentials
	for _, name := range l.users.users() {
		user := wire.AlterCredentials{User: name}
		for _, m := range []wire.ScramMechanism{wire.ScramSHA256, wire.ScramSHA512} {
			if credential, has := l.users.Credential(name, m); has {
				user.Set = append(user.Set, wire.MechanismCredential{Mechanism: m, Credential: credential})
			}
		}
		users = append(users, user)
	}
	return s, users
}

// isPortable reports whether a setting of all brokers also fits another cluster. Settings of machines, listeners and backups do not.
// With the last ones, a drill would act like production.
func isPortable(key string) bool {
	if strings.HasPrefix(key, groupPrefix) {
		return true
	}
	k, known := settings.LookupBrokerKey(key)
	ofListener := strings.HasPrefix(key, "ssl.") || strings.HasPrefix(key, "sasl.") || strings.Contains(key, "listener")
	return known && !k.Sensitive && k.Type != wire.TypePassword && !ofListener &&
		key != settings.KeyVoters && !settings.IsBackupKey(key) && !settings.IsDirKey(key)
}

func (t *topic) save(src sources) SavedTopic {
	s := SavedTopic{ID: t.id, Name: t.name, Partitions: t.partitions, TwoInSync: t.defaults.MinISR != MinISROne}
	for p := range t.all {
		s.Factor, s.LeaderEpoch = max(s.Factor, int32(len(p.target()))), max(s.LeaderEpoch, p.leaderEpoch)
	}
	namesBrokers := func(s Setting) bool { return strings.HasSuffix(s.Key, ".replication.throttled.replicas") }
	s.Configs = slices.DeleteFunc(slices.Clone(t.configs), namesBrokers)
	if s.TwoInSync && !setsMinISR(t.configs, src.cluster) {
		s.Inherited = []Setting{{settings.KeyMinISR, "2"}}
	}
	s.Inherited = changedSettings(s.Inherited, t.defaults.Kept, nil)
	for _, key := range inheritedKeys {
		if _, own := setting(t.configs, key); own {
			continue
		}
		value := topicValue(key, nil, src).text()
		if key == settings.KeyDurability {
			value = t.durability()
		}
		if key == settings.KeyCleanupPolicy && t.tiered() { // no default compacts a tiered topic
			value = strings.Join(slices.DeleteFunc(settings.SplitList(value), func(p string) bool { return p == settings.PolicyCompact }), ",")
		}
		s.Inherited = changedSettings(s.Inherited, []Setting{{key, value}}, nil)
	}
	return s
}

// Tiered reports whether the topic was tiered.
func (t *SavedTopic) Tiered() bool { return isOn(t.Configs, settings.KeyTiered) }

// Encode returns the bytes for a backup. Later versions can append fields to each struct.
func (s *Saved) Encode() []byte {
	f := &codec{w: new(writer)}
	f.structure(s.fields)
	return f.w.b
}

// DecodeSaved decodes what Saved.Encode has returned, perhaps in another version of Troupe.
func DecodeSaved(b []byte) (*Saved, error) {
	s, f := new(Saved), &codec{r: &reader{b: b, left: 1}}
	f.structure(s.fields)
	if err := f.r.end("the metadata of the backup"); err != nil {
		return nil, err
	}
	if s.MetadataVersion > LatestMetadataVersion {
		return nil, fmt.Errorf("the backup has metadata version %d: %w: install a newer version of Troupe", s.MetadataVersion, ErrTooNew)
	}
	return s, nil
}

func (s *Saved) fields(f *codec) {
	number(f, &s.MetadataVersion)
	number(f, &s.NextProducerID)
	list(f, &s.Topics, (*SavedTopic).fields)
	f.settings(&s.Settings)
	list(f, &s.ACLs, aclFields)
	list(f, &s.Quotas, func(entry *wire.QuotaEntry, f *codec) { quotaFields(&entry.Entity, &entry.Values, f) })
	if f.includes(len(s.Defaults) > 0) {
		f.settings(&s.Defaults)
	}
}

func (t *SavedTopic) fields(f *codec) {
	f.topicID(&t.ID)
	text(f, &t.Name)
	number(f, &t.Partitions, &t.Factor)
	number(f, &t.LeaderEpoch)
	f.settings(&t.Configs)
	f.settings(&t.Inherited)
	if f.includes(t.Owned || len(t.Replaced) > 0 || t.TwoInSync) {
		f.bool(&t.Owned)
	}
	if f.includes(len(t.Replaced) > 0 || t.TwoInSync) {
		list(f, &t.Replaced, func(r *mirror.Replacement, f *codec) {
			f.moment(&r.At)
			number(f, &r.From)
		})
	}
	if f.includes(t.TwoInSync) {
		f.bool(&t.TwoInSync)
	}
}

// EncodeUsers returns the bytes of the users for a backup. They are secret.
func EncodeUsers(users []wire.AlterCredentials) []byte {
	f := &codec{w: new(writer)}
	list(f, &users, savedUser)
	return f.w.b
}

// DecodeUsers decodes what EncodeUsers has returned.
func DecodeUsers(b []byte) (users []wire.AlterCredentials, err error) {
	f := &codec{r: &reader{b: b, left: 1}}
	list(f, &users, savedUser)
	return users, f.r.end("the users of the backup")
}

func savedUser(u *wire.AlterCredentials, f *codec) {
	text(f, &u.User)
	list(f, &u.Set, func(c *wire.MechanismCredential, f *codec) {
		number(f, &c.Mechanism)
		credentialFields(&c.Credential, f)
	})
}
