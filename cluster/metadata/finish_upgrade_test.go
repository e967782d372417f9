package metadata

import (
	"errors"
	"reflect"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// upgrading returns a cluster with metadata version 1. Its broker n supports metadata versions up to the n-th of the given
// versions.
func upgrading(t *testing.T, versions ...uint16) *cluster {
	c := newCluster(t, 0)
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: 1}})
	for i, version := range versions {
		r := registration(wire.BrokerID(i+1), 1)
		r.MetadataVersion = version
		if reply := c.do(r).(RegisteredBroker); reply.Err != nil {
			t.Fatalf("register a broker that supports metadata version %d: %v", version, reply.Err)
		}
	}
	return c
}

func TestFinishUpgradeSetsHighestMetadataVersionThatEveryBrokerSupports(t *testing.T) {
	for _, c := range []struct {
		name      string
		supported []uint16
		want      wire.UpgradeProgress
	}{
		{"all brokers are new", []uint16{3, 3, 3}, wire.UpgradeProgress{From: 1, To: 3}},
		{"the registrations name no version, which stands for 2", []uint16{0, 0}, wire.UpgradeProgress{From: 1, To: 2}},
		{"a broker is old", []uint16{2, 1, 2}, wire.UpgradeProgress{From: 1, To: 1, Behind: []wire.BrokerID{2}}},
		{"broker 2 is newer than the controller", []uint16{3, 9}, wire.UpgradeProgress{From: 1, To: 3, Behind: []wire.BrokerID{1}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := upgrading(t, c.supported...)
			if got := cl.do(FinishUpgrade{DryRun: true}); !reflect.DeepEqual(got, c.want) {
				t.Errorf("dry run = %+v, want %+v", got, c.want)
			}
			if level := cl.img.metadataVersion(); level != 1 {
				t.Fatalf("metadata version after a dry run = %d, want 1", level)
			}
			if got := cl.do(FinishUpgrade{}); !reflect.DeepEqual(got, c.want) {
				t.Errorf("progress = %+v, want %+v", got, c.want)
			}
			if level := cl.img.metadataVersion(); int(level) != c.want.To {
				t.Errorf("metadata version = %d, want %d", level, c.want.To)
			}
		})
	}
}

func TestOldBrokerCannotRegisterAfterTheUpgrade(t *testing.T) {
	c := upgrading(t, 2, 2)
	c.do(FinishUpgrade{})
	old := registration(3, 1)
	old.MetadataVersion = 1
	if reply := c.do(old).(RegisteredBroker); !errors.Is(reply.Err, wire.UnsupportedVersion) {
		t.Errorf("in a cluster with metadata version 2, the registration of a broker that supports only version 1 returned %v, want UNSUPPORTED_VERSION", reply.Err)
	}
}

func TestTransactionsAreAvailableOnlyAfterTheUpgradeIsFinished(t *testing.T) {
	c := upgrading(t, 2, 3)
	c.do(FinishUpgrade{})
	if version := c.img.TransactionVersion(); version != 0 {
		t.Errorf("transaction version with an old broker = %d, want 0", version)
	}
	restarted := registration(1, 2)
	c.do(restarted)
	if version := c.img.TransactionVersion(); version != 0 {
		t.Errorf("transaction version before the upgrade is finished = %d, want 0", version)
	}
	c.do(FinishUpgrade{})
	if version := c.img.TransactionVersion(); version != wire.TransactionV2 {
		t.Errorf("transaction version after the upgrade = %d, want %d", version, wire.TransactionV2)
	}
}

func TestShareVersionIsLowerUntilTheUpgradeIsFinished(t *testing.T) {
	for supported, want := range map[uint16]int16{versionShares - 1: 0, versionShares: 1, versionDeadLetters: 2} {
		c := upgrading(t, LatestMetadataVersion, supported)
		c.do(FinishUpgrade{})
		if version := c.img.ShareVersion(); version != want {
			t.Errorf("with a broker that supports only metadata version %d: share version = %d, want %d", supported, version, want)
		}
	}
}
