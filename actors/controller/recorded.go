package controller

import (
	"fmt"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// maxRecordedImage is the largest snapshot of an image, in bytes, that Recordings puts into the Go test.
const maxRecordedImage = 1 << 20

// Recordings implements system.Recorded. It returns the code of a Go test that repeats the decision in which the decider
// has panicked, for "troupe chaos replay". This code must not contain the credentials of users. So Recordings
// returns nil for a command that can contain credentials.
func (d *decider) Recordings() []*recording.Recording {
	const rules = "cluster/metadata"
	m := d.working
	if m == nil {
		return nil
	}
	switch m.command.(type) {
	case metadata.AlterCredentials, metadata.FoundCluster, metadata.CreateMirror:
		return nil
	}
	snapshot := m.image.WithoutCredentials().EncodeSnapshot()
	if len(snapshot) > maxRecordedImage {
		return nil
	}
	static, silent, started := make(map[string]string), make(map[wire.BrokerID]bool), make(map[wire.BrokerID]bool)
	for name, value := range m.env.Static {
		if key, known := settings.LookupBrokerKey(name); known && !key.Sensitive {
			static[name] = value
		}
	}
	for _, b := range m.image.Brokers() {
		silent[b.ID] = m.env.Silent != nil && m.env.Silent(b.ID)
		started[b.ID] = m.env.JustStarted != nil && m.env.JustStarted(b.ID)
	}
	literal := func(value any) string { return recording.Literal(rules, value) }
	return []*recording.Recording{recording.Of(rules, []string{
		fmt.Sprintf("image, err := DecodeSnapshot([]byte(%q))", snapshot),
		"if err != nil {", "\tpanic(err)", "}",
		"command := " + literal(m.command),
		fmt.Sprintf("env := Env{Now: %s, Self: %d, Static: %s}", literal(m.env.Now), m.env.Self, literal(static)),
		"silent, topics := " + literal(silent) + ", byte(0)",
		"env.Silent = func(id wire.BrokerID) bool { return silent[id] }",
		"env.JustStarted = func(id wire.BrokerID) bool { return " + literal(started) + "[id] }",
		"env.NewTopicID = func() wire.TopicID { topics++; return wire.TopicID{topics} }",
		"decision := command.Decide(image, env)",
		"_ = Note(image, command, decision.Records, env, env.Now)",
		"_, _, _ = image.Apply(image.Index()+1, decision.Records)",
	})}
}
