package metadata

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// These values have every field set.
var (
	someMirror = mirror.Mirror{
		MirrorConfig: wire.MirrorConfig{
			Name: "old", Source: []string{"kafka:9092"}, Topics: []string{"t*"}, ExcludeTopics: []string{"tmp"},
			Groups: []string{"g*"}, ExcludeGroups: []string{"gone"}, ACLs: true, Quotas: true, BytesPerSecond: 1 << 33, Reverse: true,
		},
		Login: wire.MirrorLogin{
			TLS: true, Authorities: "authorities", AnyHost: true, Certificate: "certificate", Key: wire.NewSecret("secret key"),
			Mechanism: "PLAIN", User: "alice", Password: wire.NewSecret("secret password"),
		},
		ID: 1 << 63, Version: 2, ClusterID: "source", Created: time.UnixMilli(1_790_000_000_123), Paused: true,
		State: wire.MirrorHolding, Released: []string{"t1"}, OwnACLs: []wire.ACL{readOrders},
		OwnQuotas: []wire.QuotaEntity{{{Type: wire.QuotaUser, Name: "alice"}}},
	}
	someMirrored = mirror.Topic{
		Mirror: 1 << 63, MirrorName: "old", SourceID: wire.TopicID{1}, State: wire.MirrorHolding, Promoted: time.UnixMilli(1_790_000_001_123),
		Partitions: []mirror.Partition{{
			RestartEpoch: 1, RestartOffset: 2, Began: time.UnixMilli(1_790_000_002_123), Skipped: 3, OwnBelow: 4, PromotedEpoch: 5,
			CaughtUp: mirror.Mark{At: time.UnixMilli(1_790_000_003_123), End: 6}, Stop: mirror.Stop{Why: "why", Differs: true, Unreadable: true}, Overdue: true,
		}},
	}
)

func imageWithMirror(t testing.TB) *Image {
	c := &cluster{t: t, img: NewImage()}
	c.write([]Record{
		&ClusterCreated{ClusterID: "cluster"}, &BrokerRegistered{Broker: 1, Incarnation: 1, Directories: []DirectoryID{"a"}},
		&TopicCreated{Topic: 1, ID: wire.TopicID{2}, Name: "t", Partitions: []NewPartition{{Replicas: []wire.BrokerID{1}, Leader: 1, ISR: 1}}},
		&ProducerIDsSkipped{First: 1 << 50, SharedBelow: 2000}, &MirrorChanged{Mirror: someMirror}, &TopicMirrored{1, someMirrored},
	})
	return c.img
}

// mirroring is a cluster with the mirror "old".
type mirroring struct{ *cluster }

func createOld() CreateMirror {
	return CreateMirror{Config: wire.MirrorConfig{Name: "old", Source: []string{"kafka:9092"}, ACLs: true, Quotas: true}, ClusterID: "source", ID: 7}
}

// newMirroring returns a cluster that mirrors the topics "t" and "u", with two partitions each.
func newMirroring(t *testing.T) mirroring {
	c := mirroring{clusterWithStore(t)}
	c.expect(createOld(), "")
	c.expect(c.sync(atSource("t", 2), atSource("u", 2)), "")
	return c
}

// atSource returns a topic whose partitions have the leader epoch 5, and start at offset 100.
func atSource(name string, partitions int) SourceTopic {
	s := SourceTopic{Name: name, ID: wire.TopicID{name[0]}}
	for range partitions {
		s.Partitions = append(s.Partitions, SourcePartition{LeaderEpoch: 5, Start: 100})
	}
	return s
}

func action(a wire.MirrorAction, topics ...string) ChangeMirror {
	return ChangeMirror{wire.ChangeMirror{Name: "old", Action: a, Topics: topics}}
}

// expect carries out a command. With a text, the command must be refused with that text, and change nothing.
func (c mirroring) expect(command Command, refusal string) {
	c.t.Helper()
	before, reply := c.img, c.do(command)
	err, _ := reply.(error)
	if all, ok := reply.([]error); ok {
		err = errors.Join(all...)
	}
	if (err == nil) != (refusal == "") || err != nil && (!strings.Contains(err.Error(), refusal) || c.img != before) {
		c.t.Fatalf("%T = %v, changed the image = %t; want the refusal %q", command, err, c.img != before, refusal)
	}
}

// ignores checks that a command changes no topic.
func (c mirroring) ignores(what string, command Command) {
	c.t.Helper()
	for _, r := range command.Decide(c.img, c.env).Records {
		if r.kind() != KindMirrorChanged {
			c.t.Errorf("%s writes %T%+[2]v, want no change", what, r)
		}
	}
}

func (c mirroring) equal(what string, got, want any) {
	c.t.Helper()
	if !reflect.DeepEqual(got, want) {
		c.t.Errorf("%s = %+v, want %+v", what, got, want)
	}
}

func (c mirroring) old() *mirror.Mirror { return c.img.Mirror(createOld().ID) }

func (c mirroring) version() MirrorVersion { return MirrorVersion{c.old().ID, c.old().Version} }

func (c mirroring) sync(topics ...SourceTopic) SyncMirror { return SyncMirror{c.version(), topics} }

func (c mirroring) state(name string) *mirror.Topic { return c.img.topicByName(name).mirror }

func (c mirroring) epoch(name string, number int32) wire.LeaderEpoch {
	return c.partition(c.img.topicByName(name).id, number).LeaderEpoch
}

// interrupt returns the command of the present leader of a partition of "t".
func (c mirroring) interrupt(number int32, i Interruption) InterruptMirror {
	i.Topic, i.Partition, i.LeaderEpoch = c.img.topicByName("t").id, number, c.epoch("t", number)
	return InterruptMirror{[]Interruption{i}}
}

var lostRecords = Interruption{Stop: mirror.Stop{Why: "lost", Differs: true}}

func TestSnapshotKeepsMirrors(t *testing.T) {
	img, err := DecodeSnapshot(imageWithMirror(t).EncodeSnapshot())
	if err != nil {
		t.Fatal(err)
	}
	c := mirroring{&cluster{t: t, img: img}}
	c.equal("mirrors", img.Mirrors(), []*mirror.Mirror{&someMirror})
	c.equal("mirrored topic", c.state("t"), &someMirrored)
	c.equal("producer ids", img.ProducerIDs(), ProducerIDsSkipped{First: 1 << 50, SharedBelow: 2000})
}

func TestImageWithoutCredentialsHasNoLoginOfMirror(t *testing.T) {
	img := imageWithMirror(t)
	secrets := func(img *Image) int { return bytes.Count(img.EncodeSnapshot(), []byte("secret ")) }
	if public, original := secrets(img.WithoutCredentials()), secrets(img); public != 0 || original != 2 {
		t.Errorf("secrets = %d without credentials, and %d in the original; want 0 and 2", public, original)
	}
}

func TestRecoveryPausesMirrors(t *testing.T) {
	c := newMirroring(t)
	before := c.old()
	c.expect(Recover{RaftID: 1}, "")
	c.equal("paused before and after the recovery", []bool{before.Paused, c.old().Paused}, []bool{false, true})
	c.expect(c.sync(atSource("v", 1)), "has changed")
}

func TestClientsChangeMirroredTopicOnlyAfterPromotion(t *testing.T) {
	c := newMirroring(t)
	c.equal("change of a local setting", c.alter(topicT, false, set("min.insync.replicas", "1")), nil)
	for _, want := range []wire.ErrorCode{wire.PolicyViolation, wire.None} {
		c.equal("change of a copied setting", wire.Code(c.alter(topicT, false, set("retention.ms", "5"))), want)
		c.equal("tiering", wire.Code(c.alter(topicT, false, set(settings.KeyTiered, "true"))), want)
		_, err := c.img.morePartitions(wire.MorePartitions{Topic: "t", Count: 3}, 1)
		c.equal("new partition", wire.Code(err), want)
		c.expect(action(wire.MirrorForce), "")
	}
}

func TestNoTopicIsCreatedAutomaticallyWhileMirrorSelectsItsName(t *testing.T) {
	c := newMirroring(t)
	c.equal("selected name", wire.Code(c.img.CheckAutoCreation("v")), wire.UnknownTopicOrPartition)
	c.equal("existing topic", c.img.CheckAutoCreation("t"), nil)
	c.equal("other name", c.img.CheckAutoCreation("__v"), nil)
	c.expect(action(wire.MirrorForce), "")
	c.equal("after the promotion", c.img.CheckAutoCreation("v"), nil)
}

func TestProducerIDsSkipAtFoundationAndWithEachMirror(t *testing.T) {
	for random, shared := range map[uint64]wire.ProducerID{0: 10, 1: 0, 1<<64 - 1: 0} {
		c := mirroring{&cluster{t: t, img: NewImage()}}
		c.expect(FoundCluster{ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", Random: random}, "")
		c.do(registration(1, 1))
		next := func() wire.ProducerID {
			return c.do(AllocateProducerIDs{Broker: 1, Count: 10}).(AllocatedProducerIDs).First
		}
		last := next()
		c.equal("first id is at least 2^40", last >= 1<<40, random != 0)
		for i, name := range []string{"old", "older"} {
			create := createOld()
			create.Config.Name, create.ID = name, ^mirror.ID(i)
			c.expect(create, "")
			id := next()
			if id < last+1<<40 || id >= 1<<53 {
				t.Errorf("id after a new mirror = %d, want 2^40 above %d, and below 2^53", id, last)
			}
			c.expect(create, "")
			c.equal("skip after a repeated creation", c.img.ProducerIDs(), ProducerIDsSkipped{First: id, SharedBelow: shared})
			last = id
		}
	}
}
