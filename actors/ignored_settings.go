package actors

import (
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// warnOfIgnoredChanges logs the keys without effect that a client has set. errs has the result of each change. Kafka's
// protocol has no warnings, and a refusal would break the tools that copy configurations.
func (b *Broker) warnOfIgnoredChanges(changes []wire.AlterConfigs, errs []error) {
	for i, change := range changes {
		for _, c := range change.Changes {
			if errs[i] == nil && c.Op != wire.OpDelete {
				b.warnOfIgnored(change.Resource, c.Name)
			}
		}
	}
}

// warnOfIgnoredTopicKeys logs the keys without effect with which a client has created topics.
func (b *Broker) warnOfIgnoredTopicKeys(topics []wire.NewTopic, created []wire.CreatedTopic) {
	for i := range min(len(topics), len(created)) {
		for _, c := range topics[i].Configs {
			if created[i].Err == nil {
				b.warnOfIgnored(wire.ConfigResource{Type: wire.ConfigTopic, Name: topics[i].Name}, c.Name)
			}
		}
	}
}

// warnOfIgnored logs a key if it has no effect, at most once a minute. MirrorMaker sets the same keys for many topics.
func (b *Broker) warnOfIgnored(resource wire.ConfigResource, key string) {
	reason, ignored := settings.WhyIgnored(resource.Type, key)
	if !ignored {
		return
	}
	if skipped, ok := b.ignoredKeys.Allow(key, b.sys.Now()); ok {
		b.sys.Logger.Warn("a client has set a key without effect in troupe", "key", key, "resource", resource.Name, "reason", reason, "not_logged", skipped)
	}
}
