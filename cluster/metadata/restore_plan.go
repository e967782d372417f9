package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// restoreBatch is the largest number of topics, settings, ACLs, quotas or users in one command of a restore.
const restoreBatch = 500

// RestoreCommands returns the commands that bring the metadata of a backup into the cluster, for the running restore. Each reply is
// an error, nil, or a []error. The commands may be repeated. A user that the cluster has already keeps its password, so that the
// operator is not locked out. The parameter "secret" is for AlterCredentials.
func (img *Image) RestoreCommands(s *Saved, users []wire.AlterCredentials, secret wire.Secret) (commands []Command) {
	r := &img.restore
	if r.Topic != "" {
		topics := slices.DeleteFunc(slices.Clone(s.Topics), func(t SavedTopic) bool { return t.ID != r.Source })
		for i := range topics {
			topics[i] = s.withDefaults(topics[i])
		}
		return []Command{RestoreTopics{Number: r.Number, Topics: topics, Last: true}}
	}
	commands = append(commands, RestoreSettings{Number: r.Number, NextProducerID: s.NextProducerID})
	for batch := range slices.Chunk(s.Settings, restoreBatch) {
		commands = append(commands, RestoreSettings{Number: r.Number, Settings: batch, NextProducerID: s.NextProducerID})
	}
	for acls := range slices.Chunk(s.ACLs, restoreBatch) {
		commands = append(commands, CreateACLs{ACLs: acls})
	}
	for entries := range slices.Chunk(s.Quotas, restoreBatch) {
		commands = append(commands, setQuotas(entries))
	}
	existing := img.users.users()
	users = slices.DeleteFunc(slices.Clone(users), func(u wire.AlterCredentials) bool {
		_, exists := slices.BinarySearch(existing, u.User)
		return exists
	})
	for some := range slices.Chunk(users, restoreBatch) {
		commands = append(commands, AlterCredentials{Users: some, Secret: secret})
	}
	next, partitions := RestoreTopics{Number: r.Number}, 0
	// The internal topics come last, because their coordinators delete the progress in topics that do not exist.
	internal := func(t SavedTopic) bool { return wire.IsInternalTopic(t.Name) }
	others := func(t SavedTopic) bool { return !internal(t) }
	for _, t := range slices.Concat(slices.DeleteFunc(slices.Clone(s.Topics), internal), slices.DeleteFunc(slices.Clone(s.Topics), others)) {
		if len(next.Topics) == restoreBatch || partitions+int(t.Partitions) > settings.MaxPartitionsPerRequest {
			commands, next.Topics, partitions = append(commands, next), nil, 0
		}
		next.Topics, partitions = append(next.Topics, s.withDefaults(t)), partitions+int(t.Partitions)
	}
	next.Last = true
	return append(commands, next)
}

func setQuotas(entries []wire.QuotaEntry) (c AlterQuotas) {
	for _, entry := range entries {
		c.Changes = append(c.Changes, wire.AlterQuotas{Entity: entry.Entity, Set: entry.Values})
	}
	return c
}

// RestoreConfigs validates settings that are to replace those of restored topics.
func (img *Image) RestoreConfigs(given []wire.ConfigValue) ([]Setting, error) {
	return img.newTopicConfigs(given)
}
