package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/recording/recordingtest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// After a panic of the controller, package recording generates a Go test that decides the last command again. Here, the
// generated test ends with an added panic, whose message has the decided records. FailsAgain runs the generated test and checks this message.
func TestReplayOfLastCommandMakesSameDecision(t *testing.T) {
	slow.Test(t)
	now, topics := time.Date(2026, 3, 4, 5, 6, 7, 89, time.UTC), byte(0)
	env := metadata.Env{Now: now, Self: 1, Static: map[string]string{"num.partitions": "3"}, NewTopicID: func() wire.TopicID {
		topics++
		return wire.TopicID{topics}
	}}
	env.Static["ssl.key.password"] = "hidden"
	image := metadata.NewImage()
	retention := "1000"
	command := metadata.CreateTopics{Topics: []wire.NewTopic{
		{Name: "b", Partitions: -1, ReplicationFactor: 1, Configs: []wire.ConfigValue{{Name: "retention.ms", Value: &retention}}},
		{Name: "c", Partitions: 2, ReplicationFactor: 1},
	}}
	for _, earlier := range []metadata.Command{
		metadata.FoundCluster{ClusterID: "cluster"},
		metadata.RegisterBroker{ID: 1, Incarnation: 5, Host: "localhost", Port: 9092, Directories: []metadata.DirectoryID{"d"}, MetadataVersion: metadata.LatestMetadataVersion},
		metadata.CreateTopics{Topics: []wire.NewTopic{{Name: "a", Partitions: -1, ReplicationFactor: 1}}},
	} {
		next, _, err := image.Apply(image.Index()+1, earlier.Decide(image, env).Records)
		if err != nil {
			t.Fatal(err)
		}
		image = next
	}
	topics = 0
	d := &decider{working: &decideCommand{propose: &propose{command: command}, image: image, env: env}}
	records := command.Decide(image, env).Records
	if len(records) < 2 {
		t.Fatalf("records of the decision = %v, want two new topics", records)
	}
	failure := recording.Failure{Actor: "controller", Broker: 1, At: now}
	failure.Rules, failure.Calls = d.Recordings()[0].Statements()
	if calls := strings.Join(failure.Calls, "\n"); strings.Contains(calls, "hidden") {
		t.Errorf("calls for the Go test =\n%s\nwant them without the password \"hidden\"", calls)
	}
	failure.Calls = append(failure.Calls, `panic(wire.Errorf(wire.InvalidRequest, "%x", EncodeRecords(decision.Records)))`)
	failure.Reason = wire.Errorf(wire.InvalidRequest, "%x", metadata.EncodeRecords(records)).Error()
	recordingtest.FailsAgain(t, "../..", &failure)
}
