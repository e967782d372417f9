package config

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
)

func TestLoadObjectsToSettingsOfReplication(t *testing.T) {
	for _, c := range []struct {
		key, value string
		objects    bool
	}{
		{"message.max.bytes", "104857600", true},
		{"message.max.bytes", "62914560", false},
		{"auto.leader.rebalance.enable", "false", false},
		{"auto.leader.rebalance.enable", "no", true},
		{"follower.replication.throttled.rate", "10MB", false},
		{"follower.replication.throttled.rate", "-1", true},
	} {
		config, err := loadFlags(c.key + "=" + c.value)
		if err != nil {
			t.Errorf("Load with %s=%s = %v, want no error", c.key, c.value, err)
			continue
		}
		objects, refusal := false, false
		for _, o := range config.Objections {
			if o.Key == c.key {
				objects, refusal = true, o.Refusal
			}
		}
		if objects != c.objects || refusal {
			t.Errorf("objections to %s=%s = %+v, want an objection: %t, and no refusal", c.key, c.value, config.Objections, c.objects)
		}
	}
}

func TestInvalidValueOfLenientKeyIsReportedAndNotUsed(t *testing.T) {
	for _, key := range settings.LenientKeys() {
		config, err := loadFlags(key + "=text")
		if value, kept := config.Static[key]; err != nil || kept {
			t.Errorf("Load with %s=text has the value %q and the error %v, want neither", key, value, err)
		}
		wantObjection(t, config, key, "warning", "the default applies")
	}
}
