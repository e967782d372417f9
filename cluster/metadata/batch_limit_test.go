package metadata

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
)

const hundredMiB = "104857600"

func TestBatchLimitIsAtMostWhatBrokersCanSendEachOther(t *testing.T) {
	c := newCluster(t, 1)
	c.mustCreate("t", 1, 1)
	c.mustCreate("own", 1, 1, "max.message.bytes", hundredMiB)
	expect := func(name, source string, static map[string]string) {
		t.Helper()
		if topic, _ := c.img.Local(1, static).Topic(name); topic.Limits.MaxBatchBytes != 60<<20 {
			t.Errorf("limit with 100 MiB in %s = %d, want 60 MiB", source, topic.Limits.MaxBatchBytes)
		}
	}
	if err := settings.ValidateBrokerConfig("message.max.bytes", hundredMiB); err != nil {
		t.Errorf("validation of message.max.bytes = %v, want no error", err)
	}
	expect("own", "the topic", nil)
	expect("t", "the file", map[string]string{"message.max.bytes": hundredMiB})
	c.mustSet(allBrokers, "message.max.bytes", hundredMiB)
	expect("t", "the settings of all brokers", nil)
}

// Released versions would apply any value that the metadata log has.
func TestHigherBatchLimitIsStoredOnlyAfterUpgradeIsFinished(t *testing.T) {
	for version, want := range map[uint16]string{versionBatchLimit - 1: "62914560", versionBatchLimit: hundredMiB} {
		c := upgrading(t, version)
		c.do(FinishUpgrade{})
		c.withoutBalanceMode()
		c.mustCreate("created", 1, 1, "max.message.bytes", hundredMiB)
		c.mustCreate("t", 1, 1)
		c.mustSet(topicT, "max.message.bytes", hundredMiB)
		c.mustSet(allBrokers, "message.max.bytes", hundredMiB)
		c.mustSet(brokerOne, "message.max.bytes", hundredMiB)
		for _, stored := range [][]Setting{
			c.img.topicByName("created").configs, c.img.topicByName("t").configs, c.img.clusterConfigs, c.img.ownBrokerConfigs(1),
		} {
			if len(stored) != 1 || stored[0].Value != want {
				t.Errorf("stored settings in metadata version %d = %v, want one with the value %s", version, stored, want)
			}
		}
	}
}
