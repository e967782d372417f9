package metadata

import (
	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// FoundCluster creates the cluster. It is the first command of a metadata log. The reply is an error or nil.
type FoundCluster struct {
	ClusterID string
	// Credentials has the first users, so that clients can authenticate from the beginning. It can be empty.
	Credentials AlterCredentials
	ACLs        []wire.ACL // what these users may do
	Random      uint64     // chooses the first producer id; with 0, the cluster counts from 0
}

// Decide implements Command.
func (c FoundCluster) Decide(img *Image, env Env) Decision {
	switch {
	case c.ClusterID == "":
		return refused(wire.Errorf(wire.InvalidRequest, "a cluster needs an id"))
	case img.clusterID == c.ClusterID:
		return Decision{}
	case img.clusterID != "":
		return refused(wire.Errorf(wire.InconsistentClusterID, "the metadata log belongs to cluster %s, not %s", img.clusterID, c.ClusterID))
	}
	records := []Record{
		&ClusterCreated{ClusterID: c.ClusterID},
		&FeatureLevelChanged{Feature: MetadataVersion, Level: LatestMetadataVersion},
	}
	// Some configuration keys have one value for all brokers. The cluster takes this value from its first broker.
	var set []Setting
	keys := settings.BrokerKeys()
	for i := range keys {
		key := &keys[i]
		v, given := env.Static[key.Name]
		if !given && key.Name == settings.KeyBalanceMode {
			v, given = balance.ModeFull.String(), true
		}
		if given && key.ClusterOnly {
			if err := key.Validate(v); err != nil {
				return refused(err)
			}
			set = append(set, Setting{key.Name, v})
		}
	}
	records = append(records, &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Set: set})
	if c.Random != 0 {
		records = append(records, img.skipProducerIDs(c.Random))
	}
	security, err := c.security()
	if err != nil {
		return refused(err)
	}
	return Decision{Records: append(records, security...)}
}

// security returns the records of the first users and their ACLs.
func (c *FoundCluster) security() (records []Record, err error) {
	empty := NewImage()
	empty.features = []Feature{{MetadataVersion, LatestMetadataVersion}}
	for _, command := range []Command{c.Credentials, CreateACLs{ACLs: c.ACLs}} {
		d := command.Decide(empty, Env{})
		for _, err := range d.Reply.([]error) {
			if err != nil {
				return nil, err
			}
		}
		records = append(records, d.Records...)
	}
	return records, nil
}
