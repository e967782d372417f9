package node_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

// stillRefused lists the keys with values that the release ea97aa85 accepted without any effect, and that are refused now.
// An operator would rely on each of them to keep out clients, requests or replicas, or to keep records.
var stillRefused = strings.Fields(`
	alter.config.policy.class.name client.quota.callback.class create.topic.policy.class.name log.message.timestamp.difference.max.ms
	principal.builder.class sasl.jaas.config sasl.oauthbearer.jwt.validator.class sasl.server.callback.handler.class
	security.providers ssl.engine.factory.class ssl.keymanager.algorithm ssl.provider ssl.trustmanager.algorithm
	cordoned.log.dirs log.cleaner.enable`)

// refusalOfNewBroker returns the error with which a setting stops a broker that belongs to no cluster yet, or nil.
func refusalOfNewBroker(key, value string) error {
	cfg, err := loadSetting(key, value)
	if refusals := slices.DeleteFunc(cfg.Objections, func(o config.Objection) bool { return !o.Refusal }); len(refusals) > 0 {
		return &config.RefusedError{Refusals: refusals}
	}
	return err
}

func TestSettingsOfReleaseAreStillAccepted(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/accepted-by-ea97aa85.tsv")
	if err != nil {
		t.Fatal(err)
	}
	p, refused := newSettingProbe(t), make(map[string]bool)
	for line := range strings.Lines(string(table)) {
		column := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		key := column[0]
		for way := range strings.FieldsSeq(column[1]) {
			for _, value := range column[2:] {
				err := p.try(way, key, value)
				stopsUpgrade := way == "start" && err != nil
				if way == "start" {
					err = refusalOfNewBroker(key, value)
				}
				refused[key] = refused[key] || err != nil
				if stopsUpgrade || err != nil && !slices.Contains(stillRefused, key) {
					t.Errorf("%s %s=%s: %v; want it accepted (stops an upgraded broker: %t)", way, key, value, err, stopsUpgrade)
				}
			}
		}
	}
	for _, key := range stillRefused {
		if !refused[key] {
			t.Errorf("%s is accepted, want it refused, or removed from stillRefused", key)
		}
	}
}
